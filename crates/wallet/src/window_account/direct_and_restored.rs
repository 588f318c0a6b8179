//! Accounts that exist for one direct grant, and accounts that return after an eviction.

use super::{Account, Statement};
use quorate_domain::{Amount, MonoTime, Span};
use quorate_ledger::Holding;
use std::sync::atomic::Ordering;

/// The time for which a direct grant is kept if its request does not reserve.
const KEPT_UNUSED: Span = Span::from_millis(1_000);

impl Account {
    /// Returns whether the account has had only direct grants. It then prefetches nothing, and is soon idle.
    pub(crate) fn is_direct(&self) -> bool {
        self.is_direct.load(Ordering::Relaxed)
    }

    pub(crate) fn make_direct(&self) {
        self.is_direct.store(true, Ordering::Relaxed);
        // Its request takes all of the headroom, which is no reason to wake the journal writer.
        self.is_flush_claimed.store(true, Ordering::Release);
    }

    pub(crate) fn make_ordinary(&self) {
        self.is_direct.store(false, Ordering::Relaxed);
    }

    /// Raises the watermark to one that the replica shows beside a total of `granted` (I2).
    ///
    /// It covers no later grant, because the ledger may have dropped it by then.
    pub(crate) fn raise_to_logged(&self, logged: Amount, granted: Amount, now: MonoTime) {
        self.touched.store(now.plus(KEPT_UNUSED).micros(), Ordering::Relaxed);
        let mut balances = self.balances.lock();
        let watermark = logged.min(granted.saturating_sub(balances.returned));
        if balances.recall.is_none() && watermark > balances.watermark {
            let raised = watermark.saturating_sub(balances.watermark);
            balances.watermark = watermark;
            self.headroom.fetch_add(raised.get(), Ordering::AcqRel);
        }
    }

    /// Continues a new account from the totals of its holding. Any outstanding grant arrives with the next view.
    pub(crate) fn restore(&self, &Holding { used, returned, overrun, .. }: &Holding) {
        self.used.store(used.get(), Ordering::Release);
        self.overrun.store(overrun.get(), Ordering::Release);
        let mut balances = self.balances.lock();
        (balances.granted, balances.returned, balances.watermark) =
            (used.saturating_add(returned), returned, used);
        (balances.durable_overrun, balances.marked_overrun) = (overrun, overrun);
        balances.reported = Statement { used, returned, overrun, heard: None };
        drop(balances);
        // A tally that shows less than the ledger counts as outdated.
        self.shared.tally.update(std::iter::once_with(|| self.tally_line()));
    }

    /// Records that the journal may drop its record of this window, and returns whether it may have one.
    pub(crate) fn set_forgotten(&self) -> bool {
        let mut balances = self.balances.lock();
        balances.is_forgotten = true;
        balances.is_in_journal
    }

    pub(crate) fn is_forgotten(&self) -> bool {
        self.balances.lock().is_forgotten
    }

    pub(crate) fn set_in_journal(&self) {
        self.balances.lock().is_in_journal = true;
    }
}
