//! Sends the requests for direct grants. Unlike sync messages, several messages may be in flight.

use crate::direct_grant_queue::Caller;
use crate::ledger_timeouts::DIRECT_GRANT_TIMEOUT;
use crate::shared_state::Shared;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate_ledger::{Command, DirectResponse, DirectSync, Outcome};
use quorate_wallet::Wallet;
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::timeout;

/// How long requests wait for the messages in flight. On a LAN they so share an entry, and across regions they
/// do not wait for another request's commit.
const BATCH_DELAY: Duration = Duration::from_millis(10);
/// After a message with this many callers, the next one waits a little longer. A log entry costs as much CPU as
/// many requests do, so a busy node trades some latency for fewer entries.
const BUSY_CALLERS: usize = 4;
const BUSY_DELAY: Duration = Duration::from_millis(3);

/// Sends requests as they arrive, until the future is dropped. It must share a task with the ledger sync.
pub(crate) async fn run(shared: &Shared) -> Infallible {
    let mut in_flight = FuturesUnordered::new();
    loop {
        tokio::select! {
            Some(_) = in_flight.next() => continue,
            () = shared.direct_grants.is_due.notified() => {}
        }
        let batches = shared.direct_grants.take();
        let is_busy = batches.iter().any(|callers| callers.len() >= BUSY_CALLERS);
        in_flight
            .extend(batches.into_iter().map(|callers| timeout(DIRECT_GRANT_TIMEOUT, send(shared, callers))));
        let pause = async {
            in_flight.by_ref().count().await;
            if is_busy {
                tokio::time::sleep(BUSY_DELAY).await;
            }
        };
        drop(timeout(BATCH_DELAY, pause).await);
    }
}

/// After a failure the callers' channels close, and the wallet's scan finds any grant that was made.
async fn send(shared: &Shared, callers: Vec<Caller>) -> Option<()> {
    let wallet = shared.wallet.load_full()?;
    let requests = callers.iter().flat_map(|(requests, _)| requests.iter().cloned()).collect();
    let message = wallet.direct_message(requests, shared.clock.mono())?;
    if !message.sync.report.reports.is_empty() {
        wallet.stamp_tally();
    }
    let responses = commit(shared, &wallet, message.sync.clone()).await?;
    wallet.apply_direct_response(&shared.replica.ledger().read(), &message, &responses, shared.clock.mono());
    if wallet.has_queued() || wallet.needs_flush() {
        shared.wake_journal_writer.notify_one();
    }
    let mut responses = responses.into_iter();
    for (requests, sender) in callers {
        drop(sender.send(responses.by_ref().take(requests.len()).collect()));
    }
    Some(())
}

/// Returns the responses once the local replica has the entry, so that a recovery from this node knows the grants.
async fn commit(shared: &Shared, wallet: &Wallet, mut sync: DirectSync) -> Option<Vec<DirectResponse>> {
    let mut applied = shared.replica.applied();
    sync.report.generation = shared.journal.generation();
    let command = Command::SyncDirectly(Box::new(sync));
    let outcome = shared.replica.propose_ledger(command, DIRECT_GRANT_TIMEOUT).await.ok()?;
    shared.record_ledger_response();
    let Outcome::SyncedDirectly { number, responses } = outcome else {
        tracing::error!(session = wallet.session().get(), ?outcome, "the ledger has ended this session");
        shared.fence(wallet);
        shared.wake_ledger_sync.notify_one();
        return None;
    };
    while shared.replica.ledger().read().direct_grants().n_applied() < number {
        applied.changed().await.ok()?;
    }
    Some(responses)
}
