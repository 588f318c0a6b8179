//! The wallet's state, its lock order, and the lookup and retirement of its accounts.

mod deny_queued_requests;
mod direct_grants;
mod evict_accounts;
mod journal_batch;
mod ledger_sync;
mod next_window_grants;
mod open_job;
mod reserve;
mod serve_queue;
mod standing_reserves;

pub use direct_grants::DirectMessage;
pub use journal_batch::JournalBatch;
pub use ledger_sync::SyncMessage;

use crate::ledger_sync_state::{ReportCursor, SyncState};
use crate::recent_budgets::RecentBudgets;
use crate::request_queue::RequestQueue;
use crate::session_lifecycle_state::SessionState;
use crate::{Account, Overdrafts};
use crossbeam::queue::SegQueue;
use parking_lot::{Mutex, RwLock};
use quorate_domain::{Amount, BudgetId, LogTime, SessionId, Span, Window, WindowId};
use quorate_ledger::{Holding, Ledger};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::RangeBounds;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// The number of separately locked maps of accounts, so that requests for different budgets rarely contend.
const SHARDS: usize = 16;
/// The most accounts that one batch of the scan drops, because the caller has locked the replica.
const FORGOTTEN_MAX: usize = 5_000;

/// The accounts of one session, and the queue of requests that wait for grants or for the journal.
///
/// [`Wallet::follow`], [`Wallet::settled_windows`] and the methods that build messages or apply responses must
/// not run concurrently. Two callers could create two accounts for one window (I2).
///
/// # Lock order
///
/// A thread that holds one of these locks may take only later ones:
///
/// 1. `sync_state`
/// 2. `queue`
/// 3. `report_cursor`
/// 4. `active`
/// 5. one of the `shards`
/// 6. `retired`
/// 7. `finished`
///
/// The other locks are leaves, and no lock is taken while one is held: `recalled`, `deleted`, `recent`, `reserves`,
/// `next_windows.upcoming`, an account's `balances`, and the locks of the tally, [`Overdrafts`] and a [`Receipt`](crate::Receipt). The
/// one exception is `Account::following`, which locks a new account that is not yet shared and then its
/// predecessor. The tally calls its [`TallyStore`](crate::TallyStore) under a lane's lock, so a store must not
/// call the wallet.
///
/// A successful [`Wallet::reserve`] normally takes only a shard's read lock per budget and then that of its thread's
/// lane of the tally, one at a time. It takes `queue` and a shard's write lock only to roll a window.
#[derive(Debug)]
pub struct Wallet {
    session: SessionId,
    shared: Arc<SessionState>,
    shards: Vec<RwLock<HashMap<BudgetId, Slot>>>,
    queue: Mutex<RequestQueue>,
    sync_state: Mutex<SyncState>,
    /// The accounts of ended windows, until they are fully settled and reported.
    retired: Mutex<BTreeMap<(BudgetId, WindowId), Arc<Account>>>,
    report_cursor: Mutex<ReportCursor>,
    /// The accounts that the journal may drop, because they are fully reported or their budget is deleted.
    forgettable: SegQueue<Forgettable>,
    /// The accounts of deleted budgets that were still in use. A request that ends writes their records again.
    deleted: Mutex<Vec<Arc<Account>>>,
    /// The fully reported accounts, while the replica still lists them. A lost response may have granted
    /// more.
    finished: Mutex<BTreeMap<(BudgetId, WindowId), Arc<Account>>>,
    /// The accounts that the ledger sync tracks. New ones arrive through `activated`.
    active: Mutex<BTreeMap<BudgetId, Arc<Account>>>,
    activated: SegQueue<Arc<Account>>,
    /// The budgets whose accounts are recalled, until a view ends the recall.
    recalled: Mutex<BTreeSet<BudgetId>>,
    /// The accounts whose watermark the journal writer should check.
    low: SegQueue<Arc<Account>>,
    next_windows: NextWindows,
    overdrafts: Arc<Overdrafts>,
    /// A queued request has passed a budget. The watermark of its next one may have to be raised.
    has_advanced: AtomicBool,
    /// The number of the session's next job.
    next_job: AtomicU64,
    has_direct_grants: AtomicBool,
    recent: Mutex<RecentBudgets>,
    /// The budgets with a standing reserve, and the time for which each should last.
    reserves: Mutex<BTreeMap<BudgetId, Span>>,
}

/// An account whose records the journal may drop. The tally may too, unless the account is in `finished`.
#[derive(Debug)]
struct Forgettable {
    budget: BudgetId,
    window: WindowId,
    is_in_journal: bool,
}

/// A budget's accounts for the open window and the next one.
#[derive(Debug, Default)]
struct Slot {
    open: Option<Arc<Account>>,
    next: Option<Arc<Account>>,
}

/// The state that decides when advance grants become spendable.
#[derive(Debug, Default)]
struct NextWindows {
    /// The latest log time seen, in milliseconds.
    log_time: AtomicU64,
    /// The log time in the journal. A crash charges nothing to windows that begin later (I6).
    journalled: AtomicU64,
    /// Whether a window in `upcoming` has begun and the journal must record that.
    begins: AtomicBool,
    /// The windows with advance grants, by start time.
    upcoming: Mutex<BTreeSet<(LogTime, BudgetId)>>,
    /// The budgets that have rolled to their next window. Their entries in the ledger's queue belong to the
    /// previous window.
    rolled: SegQueue<BudgetId>,
}

impl Wallet {
    /// Creates an empty wallet for a session.
    #[must_use]
    pub fn new(session: SessionId) -> Self {
        Self::overdrawing(session, Arc::default())
    }

    /// Creates an empty wallet that continues the node's overspend totals.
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
            deleted: Mutex::default(),
            finished: Mutex::default(),
            active: Mutex::default(),
            activated: SegQueue::new(),
            recalled: Mutex::default(),
            low: SegQueue::new(),
            next_windows: NextWindows::default(),
            overdrafts,
            has_advanced: AtomicBool::new(false),
            next_job: AtomicU64::new(0),
            has_direct_grants: AtomicBool::new(false),
            recent: Mutex::default(),
            reserves: Mutex::default(),
        }
    }

    /// Returns the wallet's session.
    #[must_use]
    pub const fn session(&self) -> SessionId {
        self.session
    }

    /// Returns the account of a budget's open window, if there is one.
    #[must_use]
    pub fn account(&self, budget: BudgetId) -> Option<Arc<Account>> {
        self.shard(budget).read().get(&budget)?.open.clone()
    }

    /// Records that the ledger has ended the session. Nothing more is reserved or journalled, and the ledger
    /// ignores further reports (I4). Reservations in flight still settle.
    pub fn fence(&self) {
        self.shared.fence();
    }

    /// Returns whether the ledger has ended the session.
    #[must_use]
    pub fn is_fenced(&self) -> bool {
        self.shared.is_fenced()
    }

    /// Stops new reservations, because the node is leaving. Those in flight are still settled, journalled and
    /// reported.
    pub fn drain(&self) {
        self.shared.drain();
    }

    /// Returns whether the session may still reserve.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.shared.is_open()
    }

    /// Drops a deleted budget's accounts, and lets the journal drop their watermarks.
    pub(crate) fn forget(&self, budget: BudgetId) {
        let slot = self.shard(budget).write().remove(&budget).unwrap_or_default();
        let windows =
            (budget, WindowId::LIFETIME)..=(budget, WindowId::beginning(LogTime::from_millis(u64::MAX)));
        let over: Vec<_> = self.retired.lock().extract_if(windows, |_, _| true).collect();
        let over = over.into_iter().map(|(_, account)| account);
        self.active.lock().remove(&budget);
        self.recalled.lock().remove(&budget);
        for account in slot.open.into_iter().chain(slot.next).chain(over) {
            let is_in_use = Arc::strong_count(&account) > 1;
            self.forget_records_of(&account);
            self.deleted.lock().extend(is_in_use.then_some(account));
        }
    }

    fn forget_records_of(&self, account: &Account) {
        let (budget, window) = (account.budget(), account.window().id);
        self.forgettable.push(Forgettable { budget, window, is_in_journal: account.set_forgotten() });
    }

    /// Drops the accounts of deleted budgets in one shard. No request may ever name them again, so nothing
    /// else would.
    pub(crate) fn forget_deleted_budgets(&self, part: usize, ledger: &Ledger) {
        let shard = &self.shards[part % SHARDS];
        let gone: Vec<_> = shard.read().keys().copied().filter(|it| ledger.budget(*it).is_none()).collect();
        gone.into_iter().for_each(|budget| self.forget(budget));
        let mut shard = shard.write();
        shard.retain(|_, slot| slot.open.is_some() || slot.next.is_some());
        let len = shard.len();
        shard.shrink_to(4 * len);
    }

    /// Drops the active accounts of deleted budgets in a range, which every scan of the session's holdings
    /// covers. Budgets that come and go with the traffic so need not wait for their shard's turn. Returns whether
    /// more may be left.
    pub(crate) fn forget_deleted_in(&self, range: impl RangeBounds<BudgetId>, ledger: &Ledger) -> bool {
        let unused: Vec<_> = self.deleted.lock().extract_if(.., |it| Arc::strong_count(it) == 1).collect();
        unused.iter().for_each(|account| self.forget_records_of(account));
        self.collect_activated();
        let gone: Vec<_> = {
            let active = self.active.lock();
            let budgets = active.range(range).map(|(budget, _)| *budget);
            budgets.filter(|it| ledger.budget(*it).is_none()).take(FORGOTTEN_MAX).collect()
        };
        gone.iter().for_each(|budget| self.forget(*budget));
        gone.len() == FORGOTTEN_MAX
    }

    /// Records that `window` is the budget's open window, and retires an open account for an earlier one.
    pub(crate) fn set_open_window(&self, budget: BudgetId, window: WindowId) {
        self.roll_window(budget);
        self.skip_next(budget, window);
        self.retire_from(budget, |open| open.take_if(|account| account.window().id < window));
    }

    /// Returns all unused grants, because the node is about to leave.
    pub fn give_back_all(&self) {
        self.give_back_next();
        self.collect_activated();
        let mut open = Vec::new();
        self.each_slot(|slot| open.extend(slot.open.clone()));
        for account in open {
            account.end();
            if account.wants_mark() {
                // Lower the journal's watermark too. If the return is never reported, the ledger charges up
                // to the watermark (G4).
                self.low.push(Arc::clone(&account));
            }
            if account.activate() {
                self.activated.push(account);
            }
        }
    }

    /// Returns the accounts of open windows, of next windows, and of ended windows that are not yet fully
    /// reported.
    #[must_use]
    pub fn accounts(&self) -> Vec<Arc<Account>> {
        let mut accounts = Vec::new();
        self.each_slot(|slot| accounts.extend(slot.open.iter().chain(&slot.next).cloned()));
        accounts.extend(self.retired.lock().values().cloned());
        accounts
    }

    fn each_slot(&self, mut visit: impl FnMut(&Slot)) {
        self.shards.iter().for_each(|shard| shard.read().values().for_each(&mut visit));
    }

    /// Creates the account for a budget's open window, and retires the previous one. `usual` is the size that
    /// its requests are assumed to have, unless the previous account knows better.
    pub(crate) fn open(&self, budget: BudgetId, window: Window, usual: Option<Amount>) -> Arc<Account> {
        let usual = self.account(budget).map(|earlier| earlier.usual.get()).or(usual);
        self.skip_next(budget, window.id);
        let account = Arc::new(Account::new(budget, window, &self.shared));
        usual.inspect(|usual| account.usual.set(*usual));
        account.set_waiting(self.queue.lock().count_at(budget));
        self.retire_from(budget, |open| match open {
            // Another thread has rolled the window since the caller looked.
            Some(later) if window.has_ended_at(later.window().id.start()) => Some(Arc::clone(&account)),
            Some(_) | None => open.replace(Arc::clone(&account)),
        });
        account
    }

    /// Returns the amount that requests in flight have reserved in one window of a budget.
    #[must_use]
    pub fn reserved(&self, budget: BudgetId, window: WindowId) -> Amount {
        self.account_of(budget, window).map_or(Amount::ZERO, |account| account.in_flight())
    }

    /// Returns the open, next or retired account of a window. A window must never get a second account, which
    /// would spend the same grant again (I2).
    pub(crate) fn account_of(&self, budget: BudgetId, window: WindowId) -> Option<Arc<Account>> {
        // Both are read under one lock, because a roll between two reads would hide the next account.
        let in_slot = self.shard(budget).read().get(&budget).and_then(|slot| {
            slot.open.iter().chain(&slot.next).find(|account| account.window().id == window).cloned()
        });
        in_slot.or_else(|| self.retired.lock().get(&(budget, window)).cloned())
    }

    /// Returns the account of an ended window, restoring or creating it if necessary.
    pub(crate) fn retired_account(
        &self,
        budget: BudgetId,
        window: Window,
        holding: Option<&Holding>,
    ) -> Arc<Account> {
        self.account_of(budget, window.id).unwrap_or_else(|| {
            let finished = self.finished.lock().remove(&(budget, window.id));
            let account = finished.unwrap_or_else(|| {
                let account = Account::new(budget, window, &self.shared);
                holding.inspect(|holding| account.restore(holding));
                Arc::new(account)
            });
            self.add_retired(&account);
            account
        })
    }

    /// Retires the account that `choose` returns. It sees and changes a budget's open account under the shard's
    /// lock, because any thread may roll the window.
    fn retire_from(
        &self,
        budget: BudgetId,
        choose: impl FnOnce(&mut Option<Arc<Account>>) -> Option<Arc<Account>>,
    ) {
        let mut shard = self.shard(budget).write();
        let Some(account) = choose(&mut shard.entry(budget).or_default().open) else { return };
        // Retire it under the shard's lock, so that a lookup always finds it.
        self.add_retired(&account);
        drop(shard);
        self.end_account(&account);
    }

    /// Keeps an ended window's account in `retired` until it is fully settled and reported.
    pub(crate) fn add_retired(&self, account: &Arc<Account>) {
        self.retired.lock().insert((account.budget(), account.window().id), Arc::clone(account));
    }

    /// Retires an account and returns its unused grant.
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
            if !self.is_current(&account) {
                // It may become the open account later, and is activated again then.
                account.deactivate();
                // A roll since the check has found it still active, and so has not passed it on.
                if !(self.is_current(&account) && account.activate()) {
                    continue;
                }
            }
            self.active.lock().insert(account.budget(), account);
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
