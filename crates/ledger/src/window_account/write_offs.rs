//! Writes off a silent session's grant of a rate limit, and grants it again when the session is back.

use super::{Account, Mode, Terms};
use quorate_domain::{Amount, SessionId};

impl Account {
    /// Takes the outstanding grant out of a holding, counts it as spent, and returns the amount.
    ///
    /// The holding's used and returned totals stay, because a wallet restores its account from them.
    pub(crate) fn write_off(&mut self, session: SessionId, terms: &Terms<'_>) -> Amount {
        let lapsed = self.outstanding_of(session);
        if let Some(holding) = self.holdings.get_mut(&session) {
            holding.granted = holding.granted.saturating_sub(lapsed);
            holding.served.clear();
        }
        self.closed_used = self.closed_used.saturating_add(lapsed);
        if let Mode::Central(central) = &mut self.mode {
            central.settle_session(session, lapsed);
        }
        self.drop_session(session, terms);
        lapsed
    }

    /// Grants a written-off amount again, whether or not the pool covers it, so that the holding matches the
    /// wallet's totals. [`Self::recall_uncovered`] must follow before the grant is renewed.
    pub(crate) fn grant_again(&mut self, session: SessionId, amount: Amount) {
        if let Some(holding) = self.holdings.get_mut(&session) {
            holding.granted = holding.granted.saturating_add(amount);
            self.committed = self.committed.saturating_add(amount);
        }
    }

    /// Begins a new recall if the grants exceed the limit. That also voids the grants to queued requests, so
    /// the session can spend nothing that the pool did not cover (I12).
    pub(crate) fn recall_uncovered(&mut self, terms: &Terms<'_>) {
        if !self.excess(terms.limit).is_zero() {
            self.begin_recall(terms);
        }
        self.advance(terms);
    }
}
