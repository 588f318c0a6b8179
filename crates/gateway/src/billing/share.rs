//! Decides how much of a budget one request may reserve, so that parallel requests do not lock each other
//! out.
//!
//! Coding agents allow 128,000 output tokens and use a few hundred. Reserving that limit takes most of a
//! small budget, so the limit is lowered to a share of what is left, but not below the length of a whole answer.
//! This module is pure; `sizer` applies it.

use quorate_domain::{BudgetId, Tokens, Unit};
use quorate_wallet::Cost;

/// An output limit that ordinary answers do not reach. Sharing never goes below it.
pub(crate) const WHOLE_ANSWER: Tokens = Tokens::new(16_384);
/// A request is alone on a budget if others hold at most one part in this many, as an agent's side requests do.
const ALONE_ONE_IN: u64 = 20;

/// One of a request's budgets of tokens or money, as this node sees it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Balance {
    pub(crate) budget: BudgetId,
    pub(crate) unit: Unit,
    /// What is not spent.
    pub(crate) left: u64,
    /// The part of that which this node's requests have reserved.
    pub(crate) reserved: u64,
    pub(crate) is_rate_limit: bool,
    /// The most that a request can get by waiting. Only a rate limit has more than is left.
    pub(crate) attainable: u64,
}

impl Balance {
    pub(crate) const fn unreserved(&self) -> u64 {
        self.left.saturating_sub(self.reserved)
    }

    /// Checks whether `requests` requests of this cost fit at the same time.
    pub(crate) const fn fits(&self, cost: Cost, requests: u64) -> bool {
        cost.to_reserve(self.unit).get() <= self.unreserved() / requests
    }

    /// Checks whether a request of this cost is alone, and leaves at least half of the budget.
    pub(crate) const fn fits_alone(&self, cost: Cost) -> bool {
        self.reserved <= self.left / ALONE_ONE_IN && self.fits(cost, 2)
    }
}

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

    /// Takes the smallest `amount` in each unit.
    pub(crate) fn of(balances: &[Balance], amount: impl Fn(&Balance) -> u64) -> Self {
        balances.iter().fold(Self::UNLIMITED, |mut room, balance| {
            let least = if balance.unit == Unit::Tokens { &mut room.tokens } else { &mut room.money };
            *least = amount(balance).min(*least);
            room
        })
    }

    /// Returns the lowest output limit that a request should accept instead of waiting for others to end.
    ///
    /// That is `whole` as long as the room covers it. The last of a budget goes to one request at a time.
    pub(crate) fn output_floor(self, whole: Tokens, bound: impl Fn(Tokens) -> Cost) -> Tokens {
        let covered = largest(0, whole.get(), |limit| self.fits(bound(Tokens::new(limit)), 1));
        if covered == whole.get() { whole } else { Tokens::new(covered - covered / 4) }
    }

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
    const LIMITS: (Tokens, Tokens) = (WHOLE_ANSWER, Tokens::new(128_000));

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
    fn a_request_waits_for_a_whole_answer_or_for_most_of_what_is_left() {
        let floor =
            |tokens| Room { tokens, ..Room::UNLIMITED }.output_floor(WHOLE_ANSWER, bound(1_000)).get();
        assert_eq!([100_000, 17_384, 9_000, 500].map(floor), [16_384, 16_384, 6_000, 0]);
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
        assert_eq!(room.output_share(10, LIMITS, bound(199_000)), WHOLE_ANSWER);
    }

    #[test]
    fn as_many_requests_fit_as_would_at_the_floor_whether_or_not_they_see_each_other() {
        for prompt in (0..400_000).step_by(997) {
            let cost = |room: Room| bound(prompt)(room.output_share(10, LIMITS, bound(prompt))).money.get();
            let fitting = (5 * DOLLAR / bound(prompt)(WHOLE_ANSWER).money.get()).min(10);
            assert!(cost(dollars(5)) * fitting <= 5 * DOLLAR, "at once, with {prompt} tokens");
            let in_turn = (0..fitting).try_fold(dollars(5), |room, _| {
                Some(Room { money: room.money.checked_sub(cost(room))?, ..room })
            });
            assert!(in_turn.is_some(), "one after the other, with {prompt} tokens");
        }
    }
}
