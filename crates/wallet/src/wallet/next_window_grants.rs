//! Advance grants for the next window (docs/adr/0017-next-windows.md).
//!
//! The wallet requests them shortly before the window begins, so that no request has to wait then. It spends
//! them only once log time has reached the window and the journal records that (I15).

use crate::{Account, Wallet};
use quorate_domain::{BudgetId, LogTime, MonoTime, Window, WindowId};
use quorate_ledger::{Ledger, View};
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The maximum number of windows that the ledger sync rolls in one call, since it has other work. Requests
/// roll their own windows.
const ROLL_BATCH: usize = 1_000;

impl Wallet {
    /// Records that log time has reached `at`.
    pub(crate) fn observe_log_time(&self, at: LogTime) {
        self.next_windows.log_time.fetch_max(at.millis(), Ordering::AcqRel);
        self.check_window_starts();
    }

    /// Records the replica's log time. Returns whether a window now waits only for a journal write.
    #[must_use]
    pub fn watch_time(&self, ledger: &Ledger) -> bool {
        self.observe_log_time(ledger.time());
        self.has_pending_start()
    }

    /// Returns whether there are advance grants, so that the caller should watch log time.
    #[must_use]
    pub fn has_windows_ahead(&self) -> bool {
        !self.next_windows.upcoming.lock().is_empty()
    }

    /// Returns the latest log time seen.
    pub(crate) fn log_time(&self) -> LogTime {
        LogTime::from_millis(self.next_windows.log_time.load(Ordering::Acquire))
    }

    fn journalled_log_time(&self) -> LogTime {
        LogTime::from_millis(self.next_windows.journalled.load(Ordering::Acquire))
    }

    fn check_window_starts(&self) {
        let (after, upto) = (self.journalled_log_time(), self.log_time());
        let last = (after, BudgetId::new(u64::MAX));
        let upcoming = self.next_windows.upcoming.lock();
        let first = upcoming.range((Bound::Excluded(last), Bound::Unbounded)).next();
        if first.is_some_and(|(start, _)| *start <= upto) {
            self.next_windows.begins.store(true, Ordering::Release);
        }
    }

    /// Returns whether a window has begun and waits only for a journal write.
    pub(crate) fn has_pending_start(&self) -> bool {
        self.next_windows.begins.load(Ordering::Acquire)
    }

    /// Like `has_pending_start`, but clears the flag.
    pub(crate) fn take_pending_start(&self) -> bool {
        self.next_windows.begins.swap(false, Ordering::AcqRel)
    }

    /// Records that the journal holds log time `upto`, which makes the windows up to then spendable (I15).
    pub(crate) fn time_journalled(&self, upto: LogTime, begins: bool) {
        // Another session may already have been opened with the journal's earlier content.
        if self.is_fenced() {
            return;
        }
        self.next_windows.journalled.fetch_max(upto.millis(), Ordering::AcqRel);
        if !begins {
            return;
        }
        let queued_budgets = self.queue.lock().budgets();
        queued_budgets.into_iter().for_each(|budget| self.roll_window(budget));
    }

    fn has_begun(&self, account: &Arc<Account>) -> bool {
        account.window().id.start() <= self.journalled_log_time()
    }

    /// Returns the accounts that can serve a budget's queue: the open one, and one that only awaits the
    /// journal.
    pub(crate) fn accounts_for_queue(&self, budget: BudgetId) -> impl Iterator<Item = Arc<Account>> {
        self.account(budget).into_iter().chain(self.beginning(budget))
    }

    /// Returns the account of a budget's next window, if log time has reached it but the wallet has not
    /// rolled to it.
    pub(crate) fn beginning(&self, budget: BudgetId) -> Option<Arc<Account>> {
        self.next(budget).filter(|next| next.window().id.start() <= self.log_time())
    }

    /// Returns the account of a budget's next window, if it has an advance grant.
    pub(crate) fn next(&self, budget: BudgetId) -> Option<Arc<Account>> {
        self.shard(budget).read().get(&budget)?.next.clone()
    }

    /// Applies a grant for a window that has not begun.
    pub(crate) fn apply_advance_grant(&self, budget: BudgetId, view: &View, now: MonoTime) -> Arc<Account> {
        let account = self.account_of(budget, view.window.id).unwrap_or_else(|| self.open_next(budget, view));
        let _mode = account.follow(view, &|_| false, now);
        self.low.push(Arc::clone(&account));
        account
    }

    fn open_next(&self, budget: BudgetId, view: &View) -> Arc<Account> {
        let mut shard = self.shard(budget).write();
        let slot = shard.entry(budget).or_default();
        let account = Arc::new(match &slot.open {
            Some(open) => Account::following(open, view.window),
            None => Account::new(budget, view.window, &self.shared),
        });
        let earlier = slot.next.replace(Arc::clone(&account));
        drop(shard);
        earlier.inspect(|account| self.retire_and_end(account));
        self.next_windows.upcoming.lock().insert((view.window.id.start(), budget));
        self.check_window_starts();
        account
    }

    /// Retires a budget's next account if a later window is already open.
    pub(crate) fn skip_next(&self, budget: BudgetId, open: WindowId) {
        let is_earlier = |next: &mut Arc<Account>| next.window().id < open;
        let skipped =
            self.shard(budget).write().get_mut(&budget).and_then(|slot| slot.next.take_if(is_earlier));
        if let Some(account) = skipped {
            self.next_windows.upcoming.lock().remove(&(account.window().id.start(), budget));
            self.retire_and_end(&account);
        }
    }

    /// Rolls the budget's window if that is due. Returns the open account if it differs from `before`.
    pub(crate) fn roll_and_get(
        &self,
        budget: BudgetId,
        before: Option<&Arc<Account>>,
    ) -> Option<Arc<Account>> {
        self.roll_window(budget);
        self.account(budget).filter(|open| before.is_none_or(|before| !Arc::ptr_eq(before, open)))
    }

    /// Makes a budget's next account the open one, once the journal records that its window has begun.
    pub(crate) fn roll_window(&self, budget: BudgetId) {
        if !self.next(budget).is_some_and(|next| self.has_begun(&next)) {
            return;
        }
        // Lock the queue before the shard. See the lock order on `Wallet`.
        let queue = self.queue.lock();
        let mut shard = self.shard(budget).write();
        let Some(slot) = shard.get_mut(&budget) else { return };
        let Some(next) = slot.next.take_if(|next| self.has_begun(next)) else { return };
        next.set_waiting(queue.count_at(budget));
        if let Some(open) = &slot.open {
            next.inherit_activity(open);
        }
        let over = slot.open.replace(Arc::clone(&next));
        // Retire it under the shard's lock, so that a lookup always finds it. A second account for its window
        // would spend the same grant again.
        over.iter().for_each(|account| self.add_retired(account));
        drop((shard, queue));
        // The new account replaces this one in `active` when it is collected.
        over.inspect(|account| account.end());
        self.next_windows.upcoming.lock().remove(&(next.window().id.start(), budget));
        self.next_windows.rolled.push(budget);
        if next.activate() {
            self.activated.push(next);
        }
    }

    /// Returns whether the wallet has moved past the window of a response.
    pub(crate) fn has_rolled_past(&self, budget: BudgetId, granted: Window) -> bool {
        self.observe_log_time(granted.id.start());
        self.roll_window(budget);
        self.account(budget).is_some_and(|open| open.window().id > granted.id)
    }

    /// Rolls a batch of the windows that have begun. If the batch is full, budgets in central mode go first,
    /// because a recall round may be waiting for this node.
    pub(crate) fn roll_due_windows(&self, ledger: &Ledger) {
        self.observe_log_time(ledger.time());
        let due: Vec<BudgetId> = self.take_due(self.journalled_log_time()).take(ROLL_BATCH).collect();
        if due.len() == ROLL_BATCH {
            ledger.central().iter().for_each(|budget| self.roll_window(*budget));
        }
        due.into_iter().for_each(|budget| self.roll_window(budget));
    }

    fn take_due(&self, now: LogTime) -> impl Iterator<Item = BudgetId> {
        let mut upcoming = self.next_windows.upcoming.lock();
        std::iter::from_fn(move || {
            let first = upcoming.first().is_some_and(|(start, _)| *start <= now);
            first.then(|| upcoming.pop_first()).flatten().map(|(_, budget)| budget)
        })
    }

    /// Returns the budgets that have rolled since the last call.
    pub(crate) fn take_rolled(&self) -> impl Iterator<Item = BudgetId> {
        std::iter::from_fn(|| self.next_windows.rolled.pop())
    }

    /// Returns all advance grants, because the node is about to leave.
    pub(crate) fn give_back_next(&self) {
        for shard in &self.shards {
            let next: Vec<_> = shard.write().values_mut().filter_map(|slot| slot.next.take()).collect();
            next.iter().for_each(|account| self.retire_and_end(account));
        }
        self.next_windows.upcoming.lock().clear();
    }
}
