//! Lines of the journal: how far accounts may be spent before the next ones, and which windows have begun. The flusher's part
//! of the wallet.

use crate::reservation::Excess;
use crate::{Account, Overrun, TallyStore, Wallet, WatermarkWrite};
use quorate_domain::{Amount, BootId, BudgetId, MonoTime, WindowId};
use quorate_ledger::{Begun, Mark};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// What is written to the journal at once.
#[derive(Clone, Debug)]
pub struct JournalBatch {
    /// Account by account.
    pub lines: Vec<WatermarkWrite>,
    /// How far log time is known to have come.
    pub begun: Begun,
    /// A window of which something was granted waits for nothing but this to begin.
    pub(crate) begins: bool,
}

impl JournalBatch {
    /// Whether there is no need to write anything.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.lines.is_empty() && !self.begins
    }

    /// The lines as the journal holds them.
    #[must_use]
    pub fn written(&self) -> Vec<Mark> {
        self.lines.iter().map(|line| line.written(self.begun.session)).collect()
    }
}

impl Wallet {
    /// What to write to the journal now: watermarks, raised or lowered, overrun, and which windows have begun.
    /// [`Wallet::journalled`] makes it count.
    #[must_use]
    pub fn marks(&self, now: MonoTime) -> JournalBatch {
        let begins = self.take_pending_start() && !self.is_fenced();
        let lines = self.lines(now);
        // After the marks: what is spent from by now is of windows that have begun.
        JournalBatch { lines, begun: Begun { session: self.session(), upto: self.log_time() }, begins }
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

    /// Deletes the session's tally, so that the store is free for the next session.
    pub fn discard_tally(&self) {
        self.shared.tally.discard();
    }

    /// The journal holds these marks now.
    pub fn journalled(&self, marks: &JournalBatch, now: MonoTime) {
        for mark in &marks.lines {
            mark.account.journalled(mark, now);
        }
        self.time_journalled(marks.begun.upto, marks.begins);
    }

    /// Has the next marks hold an overrun. What can be told in the name of a session no more that is over is owed: told as overspent. How
    /// much of which budgets that is.
    pub fn record_or_owe(&self, overrun: &mut Overrun) -> Vec<(BudgetId, Amount)> {
        let is_orphaned = |beyond: &mut Excess| beyond.account.is_overrun_orphaned(beyond.upto);
        let owed = overrun.accounts.extract_if(.., is_orphaned);
        let owed: Vec<_> = owed.map(|beyond| (beyond.account.budget(), beyond.by)).collect();
        overrun.overspent.extend(owed.iter().map(|(budget, by)| self.overdrafts().owe(*budget, *by)));
        overrun.accounts.iter().for_each(|beyond| self.low.push(Arc::clone(&beyond.account)));
        owed
    }

    /// Windows that are over and of which the ledger knows all: what the journal holds of them proves nothing more.
    /// Each is told once.
    #[must_use]
    pub fn settled_windows(&self) -> Vec<(BudgetId, WindowId)> {
        let windows: Vec<_> = std::iter::from_fn(|| self.forgettable.pop()).collect();
        self.shared.tally.forget(&windows);
        windows
    }

    /// Whether a watermark should be looked at, or a queued request has passed a budget.
    #[must_use]
    pub fn needs_flush(&self) -> bool {
        !self.low.is_empty() || self.has_pending_start() || self.has_advanced.swap(false, Ordering::AcqRel)
    }
}
