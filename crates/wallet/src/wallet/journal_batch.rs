//! The wallet's interface to the journal writer: the watermarks and window starts to write next.

use super::Forgettable;
use crate::reservation::Excess;
use crate::{Account, Overrun, TallyStore, Wallet, WatermarkWrite};
use quorate_domain::{Amount, BootId, BudgetId, MonoTime, WindowId};
use quorate_ledger::{TimeMark, Watermark};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The content of one journal write.
#[derive(Clone, Debug)]
pub struct JournalBatch {
    /// The watermarks, one per account.
    pub lines: Vec<WatermarkWrite>,
    /// The latest log time seen.
    pub begun: TimeMark,
    /// Whether an advance grant is waiting for that log time to be journalled.
    pub(crate) begins: bool,
}

impl JournalBatch {
    /// Returns whether there is nothing to write.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.lines.is_empty() && !self.begins
    }

    /// Returns the watermarks in the form that the journal stores.
    #[must_use]
    pub fn written(&self) -> Vec<Watermark> {
        self.lines.iter().map(|line| line.written(self.begun.session)).collect()
    }
}

impl Wallet {
    /// Returns the next journal write: raised or lowered watermarks, overrun and log time. It takes effect
    /// only with [`Wallet::journalled`].
    #[must_use]
    pub fn marks(&self, now: MonoTime) -> JournalBatch {
        let begins = self.take_pending_start() && !self.is_fenced();
        let lines = self.lines(now);
        // Read log time after the watermarks, so that it covers every window that is being spent from by now.
        JournalBatch { lines, begun: TimeMark { session: self.session(), upto: self.log_time() }, begins }
    }

    fn lines(&self, now: MonoTime) -> Vec<WatermarkWrite> {
        let mut called = BTreeMap::new();
        let mut call =
            |account: Arc<Account>| called.insert((account.budget(), account.window().id), account);
        while let Some(account) = self.low.pop() {
            account.clear_flush_claim();
            call(account);
        }
        let queue = self.queue.lock();
        queue.budgets().into_iter().flat_map(|budget| self.accounts_for_queue(budget)).for_each(|account| {
            call(account);
        });
        let mark = |account: Arc<Account>| {
            let waiting = queue.sum_at(account.budget());
            let raised = account.wanted_watermark(waiting, now);
            let bound = raised.or_else(|| account.wants_mark().then(|| account.watermark()))?;
            account.mark(bound)
        };
        called.into_values().filter_map(mark).collect()
    }

    /// Starts the session's tally, in place of the store's content. Call it before the first reservation.
    pub fn start_tally(&self, store: Arc<dyn TallyStore>, boot: BootId) {
        self.shared.tally.start(store, self.session(), boot);
    }

    /// Stamps the tally's lanes, so that an older copy of one is noticed. Call it before the journal or the
    /// ledger is told of spending. It is unstable.
    #[doc(hidden)]
    pub fn stamp_tally(&self) {
        self.shared.tally.stamp();
    }

    /// Deletes the session's tally, so that the store is free for the next session.
    pub fn discard_tally(&self) {
        self.shared.tally.discard();
    }

    /// Records that this batch is on disk, which makes the amounts below its watermarks spendable (I2).
    pub fn journalled(&self, marks: &JournalBatch, now: MonoTime) {
        for mark in &marks.lines {
            mark.account.journalled(mark, now);
            if mark.account.is_forgotten() {
                // The write was queued before the account was dropped, and has brought its record back.
                self.forget_records_of(&mark.account);
            }
        }
        self.time_journalled(marks.begun.upto, marks.begins);
    }

    /// Schedules an overrun for the next journal write.
    ///
    /// Any part that its fenced session can no longer journal or report is *owed*: it is counted as overspend
    /// instead (G1). Returns the owed amounts by budget.
    pub fn record_or_owe(&self, overrun: &mut Overrun) -> Vec<(BudgetId, Amount)> {
        let is_orphaned = |beyond: &mut Excess| beyond.account.is_overrun_orphaned(beyond.upto);
        let owed = overrun.accounts.extract_if(.., is_orphaned);
        let owed: Vec<_> = owed.map(|beyond| (beyond.account.budget(), beyond.by)).collect();
        overrun.overspent.extend(owed.iter().map(|(budget, by)| self.overdrafts().owe(*budget, *by)));
        overrun.accounts.iter().for_each(|beyond| self.low.push(Arc::clone(&beyond.account)));
        owed
    }

    /// Returns the ended or evicted windows that are fully reported, or whose budget is deleted. The journal may
    /// drop them, before its next write. Each is returned once. One that was written again, or was in use when
    /// its budget was deleted, is returned again afterwards.
    #[must_use]
    pub fn settled_windows(&self) -> Vec<(BudgetId, WindowId)> {
        let (mut windows, mut journalled) = (Vec::new(), BTreeSet::new());
        while let Some(Forgettable { budget, window, is_in_journal }) = self.forgettable.pop() {
            match self.account_of(budget, window) {
                // The account was restored, and its records may already cover new spending (I2).
                Some(account) if is_in_journal => account.set_in_journal(),
                Some(_) => {}
                None => {
                    windows.push((budget, window));
                    journalled.extend(is_in_journal.then_some((budget, window)));
                }
            }
        }
        // A finished account may yet turn out to hold a lost grant. Without its line, the tally would look outdated.
        windows.retain(|key| !self.finished.lock().contains_key(key));
        self.shared.tally.forget(&windows);
        journalled.into_iter().collect()
    }

    /// Returns whether [`Wallet::settled_windows`] has records to drop.
    #[must_use]
    pub fn has_settled_windows(&self) -> bool {
        !self.forgettable.is_empty()
    }

    /// Returns whether the journal writer has work: a watermark to check, a window start to record, or a
    /// queued request that has moved to its next budget.
    #[must_use]
    pub fn needs_flush(&self) -> bool {
        !self.low.is_empty() || self.has_pending_start() || self.has_advanced.swap(false, Ordering::AcqRel)
    }
}
