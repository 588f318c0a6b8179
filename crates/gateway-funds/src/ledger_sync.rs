//! Syncs the wallet with the ledger: reports spending, requests grants and rejects queued requests.
//!
//! This module only does the I/O. The wallet decides what to send and which requests to reject.

use crate::journal_error_type::JournalFailure;
use crate::ledger_timeouts::{SYNC_RETRY_DELAY, SYNC_TIMEOUT};
use crate::session_open;
use crate::shared_state::Shared;
use quorate_domain::MonoTime;
use quorate_ledger::{Command, Outcome, Sync};
use quorate_wallet::{Refusal, SyncMessage, Wallet};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The interval between routine spending reports. It bounds how stale other nodes' figures are.
const REPORT_INTERVAL: Duration = Duration::from_millis(250);
/// The interval at which the queue is checked when nothing wakes the loop.
const QUEUE_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Reports spending and requests grants until the node stops. Opens a new session if the current one is
/// fenced.
pub(crate) async fn run(shared: &Shared, stop: &CancellationToken) -> Result<(), JournalFailure> {
    let mut applied = shared.replica.applied();
    loop {
        let Some(wallet) = shared.wallet.load_full() else { return Ok(()) };
        tokio::select! {
            () = shared.wake_ledger_sync.notified() => {}
            () = tokio::time::sleep(next_check_in(shared, &wallet)) => {}
            // A new entry may have started a round or granted what a queued request needs.
            Ok(()) = applied.changed(), if wallet.has_queued() || wallet.is_active() => {}
            () = stop.cancelled() => return Ok(()),
        }
        applied.borrow_and_update();
        if wallet.is_fenced() {
            session_open::open(shared, stop).await?;
            continue;
        }
        sync_once(shared, &wallet).await;
    }
}

/// Returns the time until the next queued request's deadline or the next periodic check, whichever is first.
fn next_check_in(shared: &Shared, wallet: &Wallet) -> Duration {
    let now = shared.clock.mono();
    match wallet.next_deadline() {
        Some(deadline) if deadline > now => deadline.since(now).min(QUEUE_CHECK_INTERVAL),
        Some(_overdue) => QUEUE_CHECK_INTERVAL,
        None => REPORT_INTERVAL,
    }
}

/// Updates the wallet from the replica, rejects queued requests that cannot be served, then sends the
/// wallet's sync message, if any, and applies the response.
async fn sync_once(shared: &Shared, wallet: &Wallet) {
    let is_urgent = follow(shared, wallet);
    let has_overdue = reject_queued(shared, wallet, None);
    let now = shared.clock.mono();
    let is_due = is_urgent || wallet.is_report_due(now, REPORT_INTERVAL);
    let message = wallet.next_sync(&shared.replica.ledger().read(), is_due, now);
    let result = {
        let call = async {
            let (result, ()) = tokio::join!(
                send_if_any(shared, wallet, message.as_ref()),
                read_barrier_if_needed(shared, wallet, has_overdue)
            );
            result
        };
        with_queue_checks(shared, wallet, call).await
    };
    if result == SyncResult::Unreachable {
        tokio::time::sleep(SYNC_RETRY_DELAY).await;
    }
}

/// Awaits `call` while still rejecting queued requests on time, so that an unresponsive ledger does not
/// prolong their wait.
async fn with_queue_checks<T>(shared: &Shared, wallet: &Wallet, call: impl Future<Output = T>) -> T {
    tokio::pin!(call);
    loop {
        let check = async {
            tokio::time::sleep(next_check_in(shared, wallet)).await;
            let has_overdue = reject_queued(shared, wallet, None);
            read_barrier_if_needed(shared, wallet, has_overdue).await;
        };
        tokio::select! {
            result = &mut call => return result,
            () = check => {}
        }
    }
}

/// Updates the wallet from the replica. Returns whether a sync message is due at once.
pub(crate) fn follow(shared: &Shared, wallet: &Wallet) -> bool {
    shared.follow_level(wallet);
    let is_urgent = wallet.follow(&shared.replica.ledger().read(), shared.clock.mono());
    if wallet.has_releases() {
        shared.direct_grants.is_due.notify_one();
    }
    if wallet.needs_flush() || wallet.has_settled_windows() {
        shared.wake_journal_writer.notify_one();
    }
    is_urgent
}

/// Rejects the queued requests that the wallet has decided against (G2, L2). Returns whether any request stays
/// queued only to wait for the ledger.
///
/// If `as_of` is given, the replica contains everything that was committed before that instant.
fn reject_queued(shared: &Shared, wallet: &Wallet, as_of: Option<MonoTime>) -> bool {
    if !wallet.has_queued() {
        return false;
    }
    let (now, mut has_overdue) = (shared.clock.mono(), false);
    let rejected = wallet.reject_queued(&shared.replica.ledger().read(), as_of, now);
    for (id, refusal) in rejected {
        if refusal == Refusal::Unavailable && shared.waiters.waits_for_ledger(wallet, id, now) {
            has_overdue = true;
        } else {
            shared.waiters.reject(wallet, id, refusal);
        }
    }
    has_overdue
}

/// Runs a read barrier if a queued request depends on one.
///
/// If a budget looks spent, the barrier confirms that this replica is up to date. It adds no log entry,
/// and one barrier serves the whole queue.
async fn read_barrier_if_needed(shared: &Shared, wallet: &Wallet, has_overdue: bool) {
    let since = shared.clock.mono();
    if !has_overdue && !wallet.needs_barrier(&shared.replica.ledger().read(), since) {
        return;
    }
    let mut barrier = shared.replica.read_barrier(SYNC_TIMEOUT);
    let result = loop {
        match tokio::time::timeout(next_check_in(shared, wallet), &mut barrier).await {
            Ok(result) => break result,
            Err(_elapsed) => _ = reject_queued(shared, wallet, None),
        }
    };
    match result {
        Ok(()) => {
            shared.record_ledger_response();
            reject_queued(shared, wallet, Some(since));
        }
        Err(unavailable) => {
            shared.record_ledger_failure(since, SYNC_TIMEOUT);
            tracing::debug!(%unavailable, "read barrier failed");
        }
    }
}

/// The result of sending a sync message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SyncResult {
    Accepted,
    SessionEnded,
    Unreachable,
}

async fn send_if_any(shared: &Shared, wallet: &Wallet, message: Option<&SyncMessage>) -> SyncResult {
    let Some(message) = message else { return SyncResult::Accepted };
    let result = send(shared, wallet, message).await;
    shared.wake_journal_writer.notify_one();
    result
}

/// Sends one sync message and applies the ledger's response to the wallet.
async fn send(shared: &Shared, wallet: &Wallet, message: &SyncMessage) -> SyncResult {
    let sent = shared.clock.mono();
    let sync = Sync { generation: shared.journal.generation(), ..message.sync.clone() };
    if !sync.reports.is_empty() {
        wallet.stamp_tally();
    }
    let response = shared.replica.propose_ledger(Command::Sync(sync), SYNC_TIMEOUT).await;
    shared.outage.record_call(sent, shared.clock.mono());
    match &response {
        Ok(_) => shared.record_ledger_response(),
        Err(_) => shared.record_ledger_failure(sent, SYNC_TIMEOUT),
    }
    match response {
        Ok(Outcome::Synced { answers }) => {
            wallet.apply_response(
                &shared.replica.ledger().read(),
                message,
                &answers,
                (sent, shared.clock.mono()),
            );
            SyncResult::Accepted
        }
        Ok(other) => {
            tracing::error!(session = wallet.session().get(), ?other, "the ledger has ended this session");
            shared.fence(wallet);
            SyncResult::SessionEnded
        }
        Err(unavailable) => {
            tracing::debug!(%unavailable, "the ledger is unreachable");
            wallet.sync_failed(message);
            SyncResult::Unreachable
        }
    }
}

/// The progress of the final report before a session closes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReportProgress {
    /// Nothing is left to report.
    All,
    /// One message was accepted, and more is left to report.
    Some,
    /// Nothing could be reported this time.
    Nothing,
}

/// Reports as much of the unreported state as fits into one message.
pub(crate) async fn report(shared: &Shared, wallet: &Wallet) -> ReportProgress {
    follow(shared, wallet);
    let message = wallet.next_sync(&shared.replica.ledger().read(), true, shared.clock.mono());
    match send_if_any(shared, wallet, message.as_ref()).await {
        SyncResult::SessionEnded => ReportProgress::All,
        SyncResult::Accepted if wallet.is_at_rest() => ReportProgress::All,
        SyncResult::Accepted if message.is_some() => ReportProgress::Some,
        SyncResult::Accepted | SyncResult::Unreachable => ReportProgress::Nothing,
    }
}
