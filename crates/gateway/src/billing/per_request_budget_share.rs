//! Decides how much of a budget one request may reserve, so that parallel requests do not lock each other
//! out.
//!
//! Coding agents allow 128,000 output tokens and use a few hundred. Reserving that limit takes most of a
//! small budget, so the limit is lowered to a share of what is left. This module is pure; `fit_attempt_to_budgets`
//! applies it.

use quorate_domain::Tokens;
use quorate_wallet::Cost;

/// Sharing never lowers an output limit below this. Only a budget that is nearly spent does.
pub(crate) const SHARED_OUTPUT_MIN: Tokens = Tokens::new(4_096);

/// The remainder of a request's budgets, by unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Room {
    /// The smallest remainder of its token budgets; `u64::MAX` if it has none.
    pub(crate) tokens: u64,
    /// The smallest remainder of its money budgets, in nano-USD.
    pub(crate) money: u64,
}

impl Room {
    pub(crate) const UNLIMITED: Self = Self { tokens: u64::MAX, money: u64::MAX };

    /// Checks whether `requests` requests of this cost fit at the same time.
    pub(crate) const fn fits(self, cost: Cost, requests: u64) -> bool {
        cost.tokens.get() <= self.tokens / requests && cost.money.get() <= self.money / requests
    }

    /// Returns the output limit, from `floor` to `limit`, that leaves room for `parallel` requests like this
    /// one.
    ///
    /// If fewer fit even at the floor, the room is divided among those. A request that fits only once takes
    /// half of what its prompt leaves. `bound` gives the cost at an output limit, and must not fall as that
    /// rises.
    pub(crate) fn output_share(
        self,
        parallel: u64,
        (floor, limit): (Tokens, Tokens),
        bound: impl Fn(Tokens) -> Cost,
    ) -> Tokens {
        if limit <= floor || parallel == 1 {
            return limit;
        }
        let (prompt, least) = (bound(Tokens::ZERO), bound(floor));
        let share = |left: u64, prompt: u64, least: u64| match (left / least.max(1)).min(parallel) {
            0 | 1 => prompt + left.saturating_sub(prompt) / 2,
            requests => left / requests,
        };
        let share = Self {
            tokens: share(self.tokens, prompt.tokens.get(), least.tokens.get()),
            money: share(self.money, prompt.money.get(), least.money.get()),
        };
        Tokens::new(largest(floor.get(), limit.get(), |limit| share.fits(bound(Tokens::new(limit)), 1)))
    }
}

/// Finds the largest value up to `most` that `fits`, or `least` if no larger one does.
///
/// `fits` must hold for all values below one for which it holds.
pub(crate) fn largest(least: u64, most: u64, mut fits: impl FnMut(u64) -> bool) -> u64 {
    if most <= least || fits(most) {
        return most;
    }
    let (mut fitting, mut beyond) = (least, most);
    while beyond - fitting > 1 {
        let middle = fitting + (beyond - fitting) / 2;
        *(if fits(middle) { &mut fitting } else { &mut beyond }) = middle;
    }
    fitting
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::NanoUsd;

    const DOLLAR: u64 = 1_000_000_000;
    const LIMITS: (Tokens, Tokens) = (SHARED_OUTPUT_MIN, Tokens::new(128_000));

    /// Prices a request at USD 5 per million input tokens and USD 25 per million output tokens.
    fn bound(prompt: u64) -> impl Fn(Tokens) -> Cost {
        move |limit| Cost {
            tokens: Tokens::new(prompt + limit.get()),
            money: NanoUsd::new(prompt * 5_000 + limit.get() * 25_000),
        }
    }

    fn dollars(usd: u64) -> Room {
        Room { money: usd * DOLLAR, ..Room::UNLIMITED }
    }

    #[test]
    fn a_budget_with_room_for_all_requests_lowers_no_limit() {
        assert_eq!(dollars(40).output_share(10, LIMITS, bound(12_000)), LIMITS.1);
        assert_eq!(Room::UNLIMITED.output_share(10, LIMITS, bound(12_000)), LIMITS.1);
        assert_eq!(dollars(5).output_share(1, LIMITS, bound(12_000)), LIMITS.1);
    }

    #[test]
    fn a_request_takes_a_tenth_of_a_small_budget() {
        // USD 0.50, of which the prompt takes 0.06.
        assert_eq!(dollars(5).output_share(10, LIMITS, bound(12_000)), Tokens::new(17_600));
    }

    #[test]
    fn a_conversation_that_fits_once_takes_half_of_the_rest() {
        let room = Room { tokens: 200_000, ..Room::UNLIMITED };
        assert_eq!(room.output_share(10, LIMITS, bound(150_000)), Tokens::new(25_000));
        assert_eq!(room.output_share(10, LIMITS, bound(199_000)), SHARED_OUTPUT_MIN);
    }

    #[test]
    fn as_many_requests_fit_as_would_at_the_floor_whether_or_not_they_see_each_other() {
        for prompt in (0..400_000).step_by(997) {
            let cost = |room: Room| bound(prompt)(room.output_share(10, LIMITS, bound(prompt))).money.get();
            let fitting = (5 * DOLLAR / bound(prompt)(SHARED_OUTPUT_MIN).money.get()).min(10);
            assert!(cost(dollars(5)) * fitting <= 5 * DOLLAR, "at once, with {prompt} tokens");
            let in_turn = (0..fitting).try_fold(dollars(5), |room, _| {
                Some(Room { money: room.money.checked_sub(cost(room))?, ..room })
            });
            assert!(in_turn.is_some(), "one after the other, with {prompt} tokens");
        }
    }
}
