//! The wallet: the accounts of one session, and the line of requests that wait for money.

mod deny_requests;
mod journal_batch;
mod ledger_sync;
mod next_window;
mod reserve;
mod serve_queue;

pub use journal_batch::JournalBatch;
pub use ledger_sync::SyncMessage;

use crate::ledger_sync_state::{ReportCursor, SyncState};
use crate::request_queue::RequestQueue;
use crate::session_state::SessionState;
use crate::{Account, Overdrafts};
use crossbeam::queue::SegQueue;
use parking_lot::{Mutex, RwLock};
use quorate_domain::{Amount, BudgetId, LogTime, SessionId, Window, WindowId};
use quorate_ledger::Ledger;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// So many maps are kept, each behind its own lock, so that requests for different budgets do not meet.
const SHARDS: usize = 16;

/// The accounts of one session of one node, and the line of requests that wait for grants or for the journal.
#[derive(Debug)]
pub struct Wallet {
    session: SessionId,
    shared: Arc<SessionState>,
    shards: Vec<RwLock<HashMap<BudgetId, Slot>>>,
    queue: Mutex<RequestQueue>,
    sync_state: Mutex<SyncState>,
    /// Accounts of windows that are over, until everything about them is settled and reported.
    retired: Mutex<BTreeMap<(BudgetId, WindowId), Arc<Account>>>,
    /// How far the latest report has come.
    report_cursor: Mutex<ReportCursor>,
    /// Retired accounts of which the ledger knows all: the journal need not hold them any longer.
    forgettable: SegQueue<(BudgetId, WindowId)>,
    /// The same accounts, as long as a replica shows them: an answer that never came may have granted more.
    finished: Mutex<BTreeMap<(BudgetId, WindowId), Arc<Account>>>,
    /// Accounts the syncer looks at; `activated` brings new ones.
    active: Mutex<BTreeMap<BudgetId, Arc<Account>>>,
    activated: SegQueue<Arc<Account>>,
    /// Budgets whose accounts are closed here, until a view opens them.
    recalled: Mutex<BTreeSet<BudgetId>>,
    /// Accounts whose watermark should be raised.
    low: SegQueue<Arc<Account>>,
    next_windows: NextWindows,
    overdrafts: Arc<Overdrafts>,
    /// A queued request has passed a budget. The watermark of its next one may have to be raised.
    has_advanced: AtomicBool,
}

/// The accounts of a budget from which requests take: now, and when the next window has begun.
#[derive(Debug, Default)]
struct Slot {
    open: Option<Arc<Account>>,
    next: Option<Arc<Account>>,
}

/// What is known of windows to come.
#[derive(Debug, Default)]
struct NextWindows {
    /// Log time has come so far, in milliseconds.
    log_time: AtomicU64,
    /// The journal says that it has come so far: a crash is charged nothing of windows that begin later.
    journalled: AtomicU64,
    /// A window in `upcoming` has begun, and the journal is to say so.
    begins: AtomicBool,
    /// Next windows of which something was granted, by their beginning.
    upcoming: Mutex<BTreeSet<(LogTime, BudgetId)>>,
    /// Budgets whose next window is the open one now: what the ledger was told of places is of the one before.
    rolled: SegQueue<BudgetId>,
}

impl Wallet {
    /// An empty wallet for a session.
    #[must_use]
    pub fn new(session: SessionId) -> Self {
        Self::overdrawing(session, Arc::default())
    }

    /// The same for a node that may have overspent.
    #[must_use]
    pub fn overdrawing(session: SessionId, overdrafts: Arc<Overdrafts>) -> Self {
        Self {
            session,
            shared: Arc::default(),
            shards: (0..SHARDS).map(|_| RwLock::default()).collect(),
            queue: Mutex::default(),
            sync_state: Mutex::default(),
            retired: Mutex::default(),
            report_cursor: Mutex::default(),
            forgettable: SegQueue::new(),
            finished: Mutex::default(),
            active: Mutex::default(),
            activated: SegQueue::new(),
            recalled: Mutex::default(),
            low: SegQueue::new(),
            next_windows: NextWindows::default(),
            overdrafts,
            has_advanced: AtomicBool::new(false),
        }
    }

    /// The session in whose name it spends.
    #[must_use]
    pub const fn session(&self) -> SessionId {
        self.session
    }

    /// The account of a budget's open window, if there is one.
    #[must_use]
    pub fn account(&self, budget: BudgetId) -> Option<Arc<Account>> {
        self.shard(budget).read().get(&budget)?.open.clone()
    }

    /// The session is over for the ledger: nothing more is reserved, reported or journalled in its name. Reservations under way
    /// still settle.
    pub fn fence(&self) {
        self.shared.fence();
    }

    /// Whether the session is over for the ledger.
    #[must_use]
    pub fn is_fenced(&self) -> bool {
        self.shared.is_fenced()
    }

    /// The node leaves: nothing more is reserved. What is under way settles, and is journalled and reported.
    pub fn drain(&self) {
        self.shared.drain();
    }

    /// Whether anything can be reserved in the session's name.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.shared.is_open()
    }

    /// The budget is gone: nothing more can be reserved of it, and what the journal holds of it proves nothing more.
    pub(crate) fn forget(&self, budget: BudgetId) {
        let slot = self.shard(budget).write().remove(&budget).unwrap_or_default();
        let over: Vec<_> = self.retired.lock().extract_if(.., |(of, _), _| *of == budget).collect();
        let over = over.into_iter().map(|(_, account)| account);
        for account in slot.open.into_iter().chain(slot.next).chain(over) {
            self.forgettable.push((budget, account.window().id));
        }
        self.active.lock().remove(&budget);
        self.recalled.lock().remove(&budget);
    }

    /// Forgets accounts of budgets that are gone, a part of them each time: nobody may ever ask for them again.
    pub(crate) fn forget_deleted_budgets(&self, part: usize, ledger: &Ledger) {
        let shard = &self.shards[part % SHARDS];
        let gone: Vec<_> = shard.read().keys().copied().filter(|it| ledger.budget(*it).is_none()).collect();
        gone.into_iter().for_each(|budget| self.forget(budget));
    }

    /// This window of a budget is open. An account of another one is over.
    pub(crate) fn set_open_window(&self, budget: BudgetId, window: WindowId) {
        self.roll_window(budget);
        self.skip_next(budget, window);
        if self.account(budget).is_some_and(|account| account.window().id != window) {
            self.retire(budget);
        }
    }

    /// Gives back everything that is free, everywhere: the node is about to leave.
    pub fn give_back_all(&self) {
        self.give_back_next();
        self.collect_activated();
        for account in self.open_accounts() {
            account.end();
            if account.wants_mark() {
                // The journal is to hold no more than what is spent or runs: if this is not reported, it goes by that.
                self.low.push(Arc::clone(&account));
            }
            if account.activate() {
                self.activated.push(account);
            }
        }
    }

    /// Every account at hand, of open windows, of those that come next, and of those that are over but not settled.
    #[must_use]
    pub fn accounts(&self) -> Vec<Arc<Account>> {
        let mut accounts = Vec::new();
        self.each_slot(|slot| accounts.extend(slot.open.iter().chain(&slot.next).cloned()));
        accounts.extend(self.retired.lock().values().cloned());
        accounts
    }

    fn open_accounts(&self) -> Vec<Arc<Account>> {
        let mut accounts = Vec::new();
        self.each_slot(|slot| accounts.extend(slot.open.clone()));
        accounts
    }

    fn each_slot(&self, mut visit: impl FnMut(&Slot)) {
        self.shards.iter().for_each(|shard| shard.read().values().for_each(&mut visit));
    }

    /// A new account for the open window of a budget, in place of one that is over.
    pub(crate) fn open(&self, budget: BudgetId, window: Window) -> Arc<Account> {
        self.retire(budget);
        self.skip_next(budget, window.id);
        let account = Arc::new(Account::new(budget, window, &self.shared));
        account.set_waiting(self.queue.lock().count_at(budget));
        self.shard(budget).write().entry(budget).or_default().open = Some(Arc::clone(&account));
        account
    }

    /// What requests under way have reserved of one window of a budget.
    #[must_use]
    pub fn reserved(&self, budget: BudgetId, window: WindowId) -> Amount {
        self.account_of(budget, window).map_or(Amount::ZERO, |account| account.in_flight())
    }

    /// The account of one window of a budget, open or over. There is never a second one: it would spend what the first
    /// has spent.
    pub(crate) fn account_of(&self, budget: BudgetId, window: WindowId) -> Option<Arc<Account>> {
        let is_match = |account: &Arc<Account>| account.budget() == budget && account.window().id == window;
        let in_slot = self.account(budget).filter(is_match).or_else(|| self.next(budget).filter(is_match));
        in_slot.or_else(|| self.retired.lock().get(&(budget, window)).cloned())
    }

    /// The account of a window that is over.
    pub(crate) fn retired_account(&self, budget: BudgetId, window: Window) -> Arc<Account> {
        self.account_of(budget, window.id).unwrap_or_else(|| {
            let finished = self.finished.lock().remove(&(budget, window.id));
            let account = finished.unwrap_or_else(|| Arc::new(Account::new(budget, window, &self.shared)));
            self.add_retired(&account);
            account
        })
    }

    fn retire(&self, budget: BudgetId) {
        let mut shard = self.shard(budget).write();
        let Some(account) = shard.get_mut(&budget).and_then(|slot| slot.open.take()) else { return };
        // At every instant it is found here or there.
        self.add_retired(&account);
        drop(shard);
        self.end_account(&account);
    }

    /// Its window is over. It is found there until everything about it is settled and reported.
    pub(crate) fn add_retired(&self, account: &Arc<Account>) {
        self.retired.lock().insert((account.budget(), account.window().id), Arc::clone(account));
    }

    /// Nothing of this account is spent any more; it is reported until the ledger knows all of it.
    pub(crate) fn retire_and_end(&self, account: &Arc<Account>) {
        self.add_retired(account);
        self.end_account(account);
    }

    fn end_account(&self, account: &Arc<Account>) {
        account.end();
        let mut active = self.active.lock();
        if active.get(&account.budget()).is_some_and(|known| Arc::ptr_eq(known, account)) {
            active.remove(&account.budget());
        }
    }

    pub(crate) fn collect_activated(&self) {
        while let Some(account) = self.activated.pop() {
            if self.is_current(&account) {
                self.active.lock().insert(account.budget(), account);
            } else {
                // It may become current later, and wakes the syncer anew then.
                account.deactivate();
            }
        }
    }

    pub(crate) fn is_current(&self, account: &Arc<Account>) -> bool {
        self.account(account.budget()).is_some_and(|current| Arc::ptr_eq(&current, account))
    }

    fn shard(&self, budget: BudgetId) -> &RwLock<HashMap<BudgetId, Slot>> {
        let index = usize::try_from(budget.get() % SHARDS as u64).unwrap_or_default();
        &self.shards[index]
    }
}
