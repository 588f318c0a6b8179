//! Overrun: what was charged beyond reservations, which no watermark covers. It is told once, by the session's journal and reports or, if the
//! session ends before, in another way.

use super::Account;
use quorate_domain::Amount;
use std::sync::atomic::Ordering;

impl Account {
    /// Never wraps: an overrun beyond all bounds stays one. How much there is now.
    pub(super) fn add_overrun(&self, by: Amount) -> Amount {
        let sum = |known: u64| Some(known.saturating_add(by.get()));
        // The update is never refused.
        let (Ok(known) | Err(known)) = self.overrun.fetch_update(Ordering::AcqRel, Ordering::Acquire, sum);
        Amount::new(known).saturating_add(by)
    }

    /// Whether the journal holds so much overrun, or the ledger knows of it, so that no crash can lose it.
    pub(crate) fn is_overrun_durable(&self, upto: Amount) -> bool {
        let balances = self.balances.lock();
        balances.durable_overrun.max(balances.reported.overrun) >= upto
    }

    /// Whether so much overrun can be told in the name of its session no more: that is over, and neither its journal nor a report
    /// says it. With the book at hand, as [`Account::mark`]: it is the one or the other.
    pub(crate) fn is_overrun_orphaned(&self, upto: Amount) -> bool {
        let balances = self.balances.lock();
        self.shared.is_fenced() && balances.marked_overrun.max(balances.reported.overrun) < upto
    }

    pub(super) fn overrun(&self) -> Amount {
        Amount::new(self.overrun.load(Ordering::Acquire))
    }
}
