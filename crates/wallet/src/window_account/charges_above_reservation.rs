//! Overrun: charges above reservations, which no watermark covers.
//!
//! Each overrun reaches the ledger exactly once (G1). It goes through the session's journal and reports or,
//! if the session ends first, counts as overspend.

use super::Account;
use quorate_domain::Amount;
use std::sync::atomic::Ordering;

impl Account {
    /// Adds overrun and returns the new total. The total saturates instead of wrapping.
    pub(super) fn add_overrun(&self, by: Amount) -> Amount {
        let sum = |known: u64| known.saturating_add(by.get());
        let known = self.overrun.update(Ordering::AcqRel, Ordering::Acquire, sum);
        Amount::new(known).saturating_add(by)
    }

    /// Returns whether the journal or the ledger has the overrun total `upto`, so that no crash can lose it.
    pub(crate) fn is_overrun_durable(&self, upto: Amount) -> bool {
        let balances = self.balances.lock();
        balances.durable_overrun.max(balances.reported.overrun) >= upto
    }

    /// Returns whether the session was fenced before a journal write or a report included the overrun total
    /// `upto`.
    ///
    /// This and [`Account::mark`] both check the fence with `balances` locked, so an overrun is either
    /// written or orphaned, never both.
    pub(crate) fn is_overrun_orphaned(&self, upto: Amount) -> bool {
        let balances = self.balances.lock();
        self.shared.is_fenced() && balances.marked_overrun.max(balances.reported.overrun) < upto
    }

    pub(super) fn overrun(&self) -> Amount {
        Amount::new(self.overrun.load(Ordering::Acquire))
    }
}
