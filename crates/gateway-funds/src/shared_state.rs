//! The state that request handlers and the funds worker share.

use crate::budget_lists::BudgetLists;
use crate::direct_grant_queue::DirectGrantQueue;
use crate::job_command_queue::JobCommands;
use crate::journal_error_type::JournalFailure;
use crate::ledger_reachability::{FailureStreak, Reachability, STALL_THRESHOLD};
use crate::outage::OutageWatch;
use crate::wake_queued_requests::Waiters;
use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use quorate_domain::{Clock, MonoTime};
use quorate_gateway_replica::{Journal, Replica};
use quorate_wallet::{Overdrafts, Refusal, TallyStore, Wallet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{Mutex as AsyncMutex, Notify, watch};

const LEVEL_DIRECT_GRANTS: u32 = 4;

/// The state behind [`Funds`](crate::Funds) and its worker.
pub(crate) struct Shared {
    pub(crate) replica: Arc<dyn Replica>,
    pub(crate) journal: Arc<dyn Journal>,
    pub(crate) clock: Arc<dyn Clock>,
    /// The current session's wallet. `None` before the first session opens and after the last one closes.
    pub(crate) wallet: ArcSwapOption<Wallet>,
    /// The wallet of this process's latest session, even if that has ended. It owns the tally.
    pub(crate) latest_wallet: ArcSwapOption<Wallet>,
    pub(crate) tally_store: OnceLock<Arc<dyn TallyStore>>,
    pub(crate) budget_lists: BudgetLists,
    pub(crate) waiters: Waiters,
    pub(crate) wake_journal_writer: Notify,
    /// Ends the journal writer's delay between two writes.
    pub(crate) request_queued: Notify,
    pub(crate) wake_ledger_sync: Notify,
    /// This node's overspend, which outlives sessions. `None` until it is first needed.
    pub(crate) overdrafts: Mutex<Option<Arc<Overdrafts>>>,
    pub(crate) reachability: Mutex<Reachability>,
    pub(crate) outage: OutageWatch,
    /// Whether a request has overspent since the ledger last responded.
    pub(crate) is_overspending: AtomicBool,
    /// Whether the node started without a quorum, and overspends until its first session opens.
    pub(crate) is_sessionless: AtomicBool,
    pub(crate) job_commands: JobCommands,
    pub(crate) direct_grants: DirectGrantQueue,
    /// Held while a wallet's marks are being written. A journal read under this lock therefore cannot miss a
    /// pending write of an earlier session.
    pub(crate) flush_lock: AsyncMutex<()>,
    /// Signalled after each write of marks, and when a session ends.
    pub(crate) journal_written: watch::Sender<()>,
}

impl Shared {
    /// Turns on direct grants once the cluster's level allows them.
    pub(crate) fn follow_level(&self, wallet: &Wallet) {
        if !wallet.has_direct_grants() && self.replica.membership().read().level() >= LEVEL_DIRECT_GRANTS {
            wallet.enable_direct_grants();
        }
    }

    /// Returns the node's overspend, merged from its journal and its copy of the ledger.
    pub(crate) fn load_overdrafts(&self) -> Result<Arc<Overdrafts>, JournalFailure> {
        let overdrafts = match self.loaded_overdrafts() {
            Some(loaded) => loaded,
            None => Arc::new(Overdrafts::restored_by_key(
                self.journal.load_overspent_by_key().map_err(JournalFailure)?,
            )),
        };
        overdrafts.known(self.replica.ledger().read().overspent_by(self.replica.node()));
        *self.overdrafts.lock() = Some(Arc::clone(&overdrafts));
        Ok(overdrafts)
    }

    pub(crate) fn loaded_overdrafts(&self) -> Option<Arc<Overdrafts>> {
        self.overdrafts.lock().clone()
    }

    pub(crate) fn is_sessionless(&self) -> bool {
        self.is_sessionless.load(Ordering::Acquire)
    }

    /// Stops overspending without a session, and wakes the requests that wait for the journal.
    pub(crate) fn end_sessionless(&self) {
        self.is_sessionless.store(false, Ordering::Release);
        self.journal_written.send_replace(());
    }

    pub(crate) fn is_ledger_unreachable(&self) -> bool {
        let (now, lease) = (self.clock.mono(), self.replica.lease());
        self.reachability.lock().failures.is_some_and(|it| it.is_current(now, lease) && it.is_conclusive())
    }

    /// Records a response from the ledger, which ends any failure streak.
    pub(crate) fn record_ledger_response(&self) {
        *self.reachability.lock() = Reachability { last_response: self.clock.mono(), failures: None };
        if self.is_overspending.swap(false, Ordering::AcqRel) {
            tracing::info!("quorum restored: overspending has stopped");
        }
    }

    /// Records that a call sent at `sent` got no response within `timeout`.
    ///
    /// The failure is ignored if the node had a working log at `sent`, if another call has succeeded since, or if
    /// the timeout was noticed late because the process was stalled.
    pub(crate) fn record_ledger_failure(&self, sent: MonoTime, timeout: Duration) {
        let (now, lease) = (self.clock.mono(), self.replica.lease());
        let mut reachability = self.reachability.lock();
        if lease.has_working_log(sent)
            || sent <= reachability.last_response
            || now.since(sent) > timeout + STALL_THRESHOLD
        {
            return;
        }
        let streak = reachability.failures.filter(|streak| streak.is_current(now, lease));
        let (since, calls) = streak.map_or((sent, 0), |streak| (streak.since, streak.calls));
        reachability.failures = Some(FailureStreak { since, until: now, calls: calls.saturating_add(1) });
    }

    /// Ends the local side of a session that the ledger has already ended.
    pub(crate) fn fence(&self, wallet: &Wallet) {
        wallet.fence();
        self.end_waits(wallet);
    }

    /// Stops new reservations because the node is draining.
    pub(crate) fn drain(&self, wallet: &Wallet) {
        wallet.drain();
        self.end_waits(wallet);
    }

    /// Rejects the queued requests of an ended session, and wakes requests that wait for a journal write.
    fn end_waits(&self, wallet: &Wallet) {
        self.waiters.reject_all(wallet, Refusal::Unavailable);
        self.journal_written.send_replace(());
    }

    /// Wakes each queued request that the wallet can now serve.
    pub(crate) fn serve(&self, wallet: &Wallet) {
        self.waiters.serve(wallet, self.clock.mono());
    }
}
