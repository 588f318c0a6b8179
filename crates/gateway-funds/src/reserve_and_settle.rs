//! The handle through which requests reserve and settle budget.

use crate::budget_lists::BudgetLists;
use crate::detect_new_end_user::NewEndUser;
use crate::direct_grant_queue::DirectGrantQueue;
use crate::job_command_queue::JobCommands;
use crate::journal_and_sync_task::FundsWorker;
use crate::ledger_timeouts;
use crate::outage::OutageWatch;
use crate::shared_state::Shared;
use crate::wake_queued_requests::Waiters;
use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use quorate_domain::{Clock, Subject};
use quorate_gateway_replica::{Journal, Replica};
use quorate_wallet::{Charge, Cost, Need, Overrun, Reservation, ReserveError, TallyStore, Wallet};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{Mutex as AsyncMutex, Notify, watch};

/// The maximum number of queued requests, each of which takes about 1 KiB. Further requests are rejected at
/// once with `Refusal::Unavailable`.
const MAX_QUEUED_REQUESTS: usize = 16_384;

/// A cheaply cloneable handle for reserving and settling budget on this node.
#[derive(Clone)]
pub struct Funds {
    pub(crate) shared: Arc<Shared>,
}

impl Funds {
    /// The time after a lease expires by which the node knows whether the ledger is reachable.
    pub const KNOWN_AFTER: Duration = ledger_timeouts::REACHABILITY_KNOWN_AFTER;

    /// Creates the handle and its worker. Nothing can be reserved until the worker has opened a session.
    #[must_use]
    pub fn new(
        replica: Arc<dyn Replica>,
        journal: Arc<dyn Journal>,
        clock: Arc<dyn Clock>,
    ) -> (Self, FundsWorker) {
        let shared = Arc::new(Shared {
            replica,
            journal,
            clock,
            wallet: ArcSwapOption::empty(),
            latest_wallet: ArcSwapOption::empty(),
            tally_store: OnceLock::new(),
            budget_lists: BudgetLists::default(),
            waiters: Waiters::new(MAX_QUEUED_REQUESTS),
            wake_journal_writer: Notify::new(),
            request_queued: Notify::new(),
            wake_ledger_sync: Notify::new(),
            overdrafts: Mutex::new(None),
            reachability: Mutex::default(),
            outage: OutageWatch::default(),
            is_overspending: AtomicBool::new(false),
            is_sessionless: AtomicBool::new(false),
            job_commands: JobCommands::default(),
            direct_grants: DirectGrantQueue::default(),
            flush_lock: AsyncMutex::new(()),
            journal_written: watch::Sender::new(()),
        });
        (Self { shared: Arc::clone(&shared) }, FundsWorker { shared })
    }

    /// Keeps a tally in this store, so that a process crash costs only the requests in flight. Call it before
    /// the worker runs. Later calls have no effect.
    pub fn keep_tally_in(&self, store: Arc<dyn TallyStore>) {
        self.shared.tally_store.get_or_init(|| store);
    }

    /// Returns a new worker, so that the node can serve again after the previous worker has stopped.
    #[must_use]
    pub fn worker(&self) -> FundsWorker {
        FundsWorker { shared: Arc::clone(&self.shared) }
    }

    /// Returns the budgets that currently limit `subjects`.
    ///
    /// Concurrency limits come first, so a request holds no money while it queues for a permit. This also
    /// keeps the acquisition order the same for a request that retains its permit between attempts.
    ///
    /// # Errors
    /// [`NewEndUser`] if an end user's default budgets must be created first.
    pub fn budgets_of(&self, subjects: &[Subject]) -> Result<Vec<Charge>, NewEndUser> {
        let ledger = self.shared.replica.ledger().read();
        if let Some(new_user) = subjects.iter().find_map(|subject| NewEndUser::find(&ledger, subject)) {
            return Err(new_user);
        }
        Ok(self.shared.budget_lists.of(&ledger, subjects))
    }

    /// Like [`Funds::budgets_of`], with templates in place of the budgets that a new end user lacks. The caller
    /// must never queue for a template: see [`Funds::direct_requests`] and [`Funds::overspend_for`].
    #[must_use]
    pub fn budgets_or_templates_of(&self, subjects: &[Subject]) -> Vec<Charge> {
        self.shared.budget_lists.of(&self.shared.replica.ledger().read(), subjects)
    }

    /// Returns whether any of the end user's default budgets is still missing.
    #[must_use]
    pub fn is_new_end_user(&self, new_user: &NewEndUser) -> bool {
        let ledger = self.shared.replica.ledger().read();
        ledger.missing_templates(&new_user.organisation, &new_user.end_user).next().is_some()
    }

    /// Reserves the maximum of `need` from this node's grants, without waiting.
    ///
    /// # Errors
    /// [`ReserveError`] gives the reason. [`Funds::reserve`] may still succeed.
    pub fn try_reserve(&self, budgets: &[Charge], need: &Need) -> Result<Reservation, ReserveError> {
        let wallet = self.shared.wallet.load();
        let wallet = wallet.as_ref().ok_or(ReserveError::Fenced)?;
        let reservation = wallet.reserve(budgets, *need, self.shared.clock.mono());
        if wallet.needs_flush() {
            self.shared.wake_journal_writer.notify_one();
        }
        reservation
    }

    /// Charges the actual cost and releases the rest of the reservation.
    ///
    /// Returns once a crash cannot lose the charge. That is immediate unless the cost exceeds the
    /// reservation: no watermark covers the excess, so it must be journalled first.
    pub async fn settle(&self, reservation: Reservation, spent: &Cost) {
        self.settle_with(reservation, |reservation| reservation.settle(spent)).await;
    }

    /// Charges the whole reservation, for a request whose actual cost is unknown. Returns under the same
    /// condition as [`Funds::settle`].
    pub async fn charge_in_full(&self, reservation: Reservation) {
        self.settle_with(reservation, Reservation::charge_in_full).await;
    }

    async fn settle_with(&self, reservation: Reservation, settle: impl FnOnce(Reservation) -> Overrun) {
        let is_awaited = is_awaited(&reservation);
        let mut overrun = settle(reservation);
        self.notify_released(is_awaited);
        if !overrun.is_durable() {
            self.make_durable(&mut overrun).await;
        }
    }

    /// Releases the whole reservation, for an attempt that cost nothing.
    pub fn cancel(&self, reservation: Reservation) {
        let is_awaited = is_awaited(&reservation);
        reservation.cancel();
        self.notify_released(is_awaited);
    }

    /// Lowers the reservation to `bound` and releases the difference.
    pub fn shrink(&self, reservation: &mut Reservation, bound: &Cost) {
        reservation.shrink(bound);
        self.notify_released(is_awaited(reservation));
    }

    fn notify_released(&self, is_awaited: bool) {
        let has_line = self.shared.wallet.load().as_ref().is_some_and(|wallet| wallet.has_queued());
        if is_awaited || has_line {
            // The released amount can serve queued requests, on this node or another.
            self.shared.wake_journal_writer.notify_one();
            self.shared.wake_ledger_sync.notify_one();
        }
    }

    /// Waits until the overrun is journalled. Does not wait after the session has closed, because the overrun
    /// was reported then.
    async fn make_durable(&self, overrun: &mut Overrun) {
        let (shared, wallet) = (&self.shared, self.wallet());
        let mut written = shared.journal_written.subscribe();
        let _owed = wallet.as_ref().map(|wallet| wallet.record_or_owe(overrun));
        while !overrun.is_durable() && (shared.is_sessionless() || shared.wallet.load().is_some()) {
            shared.wake_journal_writer.notify_one();
            if written.changed().await.is_err() {
                return;
            }
            if let Some(wallet) = wallet.as_ref().filter(|wallet| wallet.is_fenced()) {
                // A fenced session writes no more marks, so the overrun is recorded as overspend.
                let _owed = wallet.record_or_owe(overrun);
            }
        }
    }

    /// Returns whether a session is open. Nothing can be reserved without one.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.shared.wallet.load().as_ref().is_some_and(|wallet| wallet.is_open())
    }

    /// Returns the current session's wallet, for inspection.
    #[must_use]
    pub fn wallet(&self) -> Option<Arc<Wallet>> {
        self.shared.wallet.load_full()
    }
}

/// Returns whether a release is urgent: the ledger has recalled the grant, or a crash would charge the whole
/// bound that the journal holds.
fn is_awaited(reservation: &Reservation) -> bool {
    reservation.is_recalled() || reservation.overspends()
}
