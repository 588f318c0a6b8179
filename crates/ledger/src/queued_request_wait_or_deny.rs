//! Decides whether a queued request can still be served, or may be denied (G2).
//!
//! This reads one replica and writes nothing to the log.

use crate::{Account, Budget, Ledger, RoundEvidence};
use quorate_domain::{Amount, BudgetId, PlaceId, Round, SessionId, Span, WindowId};

/// The availability of an amount of a budget to a queued request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Availability {
    /// The amount exceeds the whole budget.
    TooBig,
    /// The budget is spent. Even the return of all grants would not cover the amount.
    Spent,
    /// The amount could be covered only with the grants of dead sessions.
    InDoubt,
    /// Other requests hold the amount. A recall round showed that too little was unreserved at one instant,
    /// apart from these grants.
    Held {
        /// The grants of sessions about which the round proves nothing.
        doubtful: Amount,
        /// The grants of other dead sessions.
        lost: Amount,
    },
    /// Enough may be unreserved, now or later.
    Open,
}

/// The identity of a queued request, for looking it up in the evidence of recall rounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueuePosition {
    /// The window it waits for.
    pub window: WindowId,
    /// The first round that can justify denying it.
    pub proves_from: Round,
    /// Its session.
    pub session: SessionId,
    /// Its id within the session.
    pub id: PlaceId,
}

/// The time that a request may wait, and the demand ahead of it. It matters only for rate limits, which
/// refill meanwhile.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WaitLimit {
    /// The time that the request may wait, counted from any instant after its arrival.
    pub within: Span,
    /// The amount needed by the requests that are served before it.
    pub ahead: Amount,
}

/// The balances of a window that explain a denial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shortage {
    /// The limit of the budget.
    pub limit: Amount,
    /// The amount in the pool.
    pub free: Amount,
    /// The outstanding grants of live sessions, which may yet be returned.
    pub held: Amount,
    /// The outstanding grants of dead sessions. They count as spent until they are resolved.
    pub in_doubt: Amount,
    /// The amount granted or spent above the limit. It must be returned or refill before anything is
    /// available.
    pub owed: Amount,
    /// A rate limit's refill within the request's wait. If other requests are ahead, this is the largest
    /// possible refill, because their spending refills too.
    pub coming: Amount,
    /// The time until a rate limit has refilled enough, if no grant is returned.
    pub refills_in: Option<Span>,
}

impl Ledger {
    /// Returns the availability of `need`, as of this replica's log index. Returns `None` if the budget does
    /// not exist.
    ///
    /// Without a `position`, recall rounds are ignored, and only a shortage that no return can cure is
    /// reported.
    #[must_use]
    pub fn availability(
        &self,
        budget: BudgetId,
        need: Amount,
        wait: WaitLimit,
        position: Option<QueuePosition>,
    ) -> Option<(Availability, Shortage)> {
        let found = self.budget(budget)?;
        let account = found.account_at(self.time(), self.zones());
        let shortage = self.shortage(found, &account, need, wait);
        let denial = self.certain_denial(need, wait.ahead, &shortage);
        Some((denial.unwrap_or_else(|| self.denial_by_round(&account, need, position)), shortage))
    }

    /// Returns a denial that no return by a live session could prevent. A rate limit does not deny a request
    /// that could be served now, or in queue order within its wait (G2).
    fn certain_denial(&self, need: Amount, ahead: Amount, shortage: &Shortage) -> Option<Availability> {
        if need > shortage.limit {
            return Some(Availability::TooBig);
        }
        let all = shortage.free.saturating_add(shortage.held);
        let now = all.saturating_sub(shortage.owed);
        let then = all.saturating_add(shortage.coming).saturating_sub(shortage.owed);
        let in_turn = if shortage.coming.is_zero() { need } else { need.saturating_add(ahead) };
        let is_denied = need > now && in_turn > then;
        // The cause is doubt if the grants of dead sessions would cover the request, now or in queue order.
        let with_doubt = all.saturating_add(shortage.in_doubt);
        let is_in_doubt = need <= with_doubt.saturating_sub(shortage.owed)
            || in_turn <= with_doubt.saturating_add(shortage.coming).saturating_sub(shortage.owed);
        is_denied.then_some(if is_in_doubt { Availability::InDoubt } else { Availability::Spent })
    }

    fn denial_by_round(
        &self,
        account: &Account,
        need: Amount,
        position: Option<QueuePosition>,
    ) -> Availability {
        let proof = position.filter(|position| position.window == account.window().id).and_then(|position| {
            let QueuePosition { proves_from, session, id, .. } = position;
            let denies = |evidence: &RoundEvidence<'_>| need > evidence.left_for(session, id);
            account
                .evidence_from(proves_from)
                .filter(denies)
                .min_by_key(|evidence| evidence.doubtful().count())
        });
        let Some(evidence) = proof else { return Availability::Open };
        let lost = self.dead_holdings(account).filter(|(session, _)| !evidence.is_doubtful(*session));
        Availability::Held {
            doubtful: sum(evidence.doubtful().map(|(_, held)| held)),
            lost: sum(lost.map(|(_, held)| held)),
        }
    }

    fn shortage(&self, budget: &Budget, account: &Account, need: Amount, wait: WaitLimit) -> Shortage {
        let now = self.time();
        let is_first = wait.ahead.is_zero();
        let limit_then = if is_first {
            budget.limit_at(now.plus(wait.within))
        } else {
            budget.limit_at_most(now, wait.within)
        };
        let in_doubt = sum(self.dead_holdings(account).map(|(_, held)| held));
        let limit = budget.limit_at(now);
        let (free, owed) = (account.free(limit), account.excess(limit));
        Shortage {
            limit: budget.spec().limit,
            free,
            held: account.outstanding().saturating_sub(in_doubt),
            in_doubt,
            owed,
            coming: limit_then.saturating_sub(limit),
            refills_in: budget.refills_in(need.saturating_add(owed).saturating_sub(free), now),
        }
    }

    /// Returns the outstanding grants of dead sessions.
    fn dead_holdings(&self, account: &Account) -> impl Iterator<Item = (SessionId, Amount)> {
        let held = account.holdings().map(|(session, holding)| (session, holding.outstanding()));
        held.filter(|(session, _)| !self.is_live(*session))
    }
}

fn sum(amounts: impl Iterator<Item = Amount>) -> Amount {
    amounts.fold(Amount::ZERO, Amount::saturating_add)
}
