//! Grants of windows that have not begun: asked for shortly before, so that nobody waits for one when the window begins, and
//! spent only once the log says that it has, and the journal that the log says so (docs/adr/0017-next-windows.md).

use crate::{Account, Wallet};
use quorate_domain::{BudgetId, LogTime, MonoTime, Window, WindowId};
use quorate_ledger::{Ledger, View};
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// So many windows are turned at a time by who has other things to do as well. Requests turn theirs themselves.
const ROLL_BATCH: usize = 1_000;

impl Wallet {
    /// Log time has come at least so far.
    pub(crate) fn observe_log_time(&self, at: LogTime) {
        self.next_windows.log_time.fetch_max(at.millis(), Ordering::AcqRel);
        self.check_window_starts();
    }

    /// Takes note of how far log time has come; whether a window waits for nothing but the journal to begin.
    #[must_use]
    pub fn watch_time(&self, ledger: &Ledger) -> bool {
        self.observe_log_time(ledger.time());
        self.has_pending_start()
    }

    /// Whether there are windows to come, for which log time should be watched.
    #[must_use]
    pub fn has_windows_ahead(&self) -> bool {
        !self.next_windows.upcoming.lock().is_empty()
    }

    /// How far it has come, as far as is known here.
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

    /// Whether a window waits for nothing but the journal to begin.
    pub(crate) fn has_pending_start(&self) -> bool {
        self.next_windows.begins.load(Ordering::Acquire)
    }

    /// The same, told once.
    pub(crate) fn take_pending_start(&self) -> bool {
        self.next_windows.begins.swap(false, Ordering::AcqRel)
    }

    /// The journal says so: windows up to there may be spent from.
    pub(crate) fn time_journalled(&self, upto: LogTime, begins: bool) {
        // Another session may have been opened by what the journal said before.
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

    /// The accounts from which requests in line at a budget take: now, or as soon as the journal says that the window has begun.
    pub(crate) fn accounts_for_queue(&self, budget: BudgetId) -> impl Iterator<Item = Arc<Account>> {
        self.account(budget).into_iter().chain(self.beginning(budget))
    }

    /// The account of a budget's next window, if it has begun and the journal is yet to know.
    pub(crate) fn beginning(&self, budget: BudgetId) -> Option<Arc<Account>> {
        self.next(budget).filter(|next| next.window().id.start() <= self.log_time())
    }

    /// The account of a budget's next window, if anything of it was granted.
    pub(crate) fn next(&self, budget: BudgetId) -> Option<Arc<Account>> {
        self.shard(budget).read().get(&budget)?.next.clone()
    }

    /// Takes note of what was granted of a window that has not begun.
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

    /// A later window of the budget is open: the next one that is known was not turned to in time.
    pub(crate) fn skip_next(&self, budget: BudgetId, open: WindowId) {
        let is_earlier = |next: &mut Arc<Account>| next.window().id < open;
        let skipped =
            self.shard(budget).write().get_mut(&budget).and_then(|slot| slot.next.take_if(is_earlier));
        if let Some(account) = skipped {
            self.next_windows.upcoming.lock().remove(&(account.window().id.start(), budget));
            self.retire_and_end(&account);
        }
    }

    /// The open account of a budget, if its window has just begun: it is another one than `before`.
    pub(crate) fn roll_and_get(
        &self,
        budget: BudgetId,
        before: Option<&Arc<Account>>,
    ) -> Option<Arc<Account>> {
        self.roll_window(budget);
        self.account(budget).filter(|open| before.is_none_or(|before| !Arc::ptr_eq(before, open)))
    }

    /// Lets requests take from a budget's next window, once it has begun.
    pub(crate) fn roll_window(&self, budget: BudgetId) {
        if !self.next(budget).is_some_and(|next| self.has_begun(&next)) {
            return;
        }
        // In this order everywhere: the line, then a shard.
        let queue = self.queue.lock();
        let mut shard = self.shard(budget).write();
        let Some(slot) = shard.get_mut(&budget) else { return };
        let Some(next) = slot.next.take_if(|next| self.has_begun(next)) else { return };
        next.set_waiting(queue.count_at(budget));
        if let Some(open) = &slot.open {
            next.inherit_activity(open);
        }
        let over = slot.open.replace(Arc::clone(&next));
        // At every instant it is found here or there: a second account of its window would spend what this one has spent.
        over.iter().for_each(|account| self.add_retired(account));
        drop((shard, queue));
        // Where the syncer looks, the next one takes its place when it wakes.
        over.inspect(|account| account.end());
        self.next_windows.upcoming.lock().remove(&(next.window().id.start(), budget));
        self.next_windows.rolled.push(budget);
        if next.activate() {
            self.activated.push(next);
        }
    }

    /// Whether a window that was open when the ledger answered is over here by now.
    pub(crate) fn has_rolled_past(&self, budget: BudgetId, acknowledged: Window) -> bool {
        self.observe_log_time(acknowledged.id.start());
        self.roll_window(budget);
        self.account(budget).is_some_and(|open| open.window().id > acknowledged.id)
    }

    /// Turns windows that have begun; first those in which somebody waits for this node's answer.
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

    /// Budgets whose window is another one now than when this was asked last.
    pub(crate) fn take_rolled(&self) -> impl Iterator<Item = BudgetId> {
        std::iter::from_fn(|| self.next_windows.rolled.pop())
    }

    /// The node is about to leave: it will spend nothing of what comes next.
    pub(crate) fn give_back_next(&self) {
        for shard in &self.shards {
            let next: Vec<_> = shard.write().values_mut().filter_map(|slot| slot.next.take()).collect();
            next.iter().for_each(|account| self.retire_and_end(account));
        }
        self.next_windows.upcoming.lock().clear();
    }
}
