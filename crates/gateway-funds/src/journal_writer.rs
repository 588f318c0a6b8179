//! Keeps the journal's watermarks ahead of spending (I2). This needs no other node.

use crate::journal_error_type::JournalFailure;
use crate::shared_state::Shared;
use quorate_wallet::Wallet;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The delay after a write while no request is queued, so that later changes share one write.
const WRITE_INTERVAL: Duration = Duration::from_millis(5);

/// Raises watermarks whenever the wallet needs it, until the node stops.
pub(crate) async fn run(shared: &Shared, stop: &CancellationToken) -> Result<(), JournalFailure> {
    let mut applied = shared.replica.applied();
    loop {
        let wallet = shared.wallet.load_full();
        let has_windows_ahead = wallet.as_ref().is_some_and(|wallet| wallet.has_windows_ahead());
        tokio::select! {
            () = shared.wake_journal_writer.notified() => {}
            // Requests may be waiting for a window to begin. Watch log time here, so that they do not also
            // wait for the ledger sync's call in flight.
            Ok(()) = applied.changed(), if has_windows_ahead => {
                if !wallet.is_some_and(|wallet| wallet.watch_time(&shared.replica.ledger().read())) {
                    continue;
                }
            }
            () = stop.cancelled() => return Ok(()),
        }
        let Some(wallet) = shared.wallet.load_full() else {
            write_overspent(shared).await?;
            continue;
        };
        flush(shared, &wallet).await?;
        let request_queued = shared.request_queued.notified();
        if wallet.has_queued() {
            // Requests that are still queued need a higher watermark at their next budget, or a grant.
            if wallet.needs_flush() {
                shared.wake_journal_writer.notify_one();
            }
            shared.wake_ledger_sync.notify_one();
        } else {
            drop(tokio::time::timeout(WRITE_INTERVAL, request_queued).await);
        }
    }
}

/// Writes the wallet's pending marks, then serves the requests that waited for them.
pub(crate) async fn flush(shared: &Shared, wallet: &Wallet) -> Result<(), JournalFailure> {
    let flush_lock = shared.flush_lock.lock().await;
    let marks = wallet.marks(shared.clock.mono());
    if !marks.is_empty() {
        wallet.stamp_tally();
        shared.journal.write(marks.begun, marks.written()).await.map_err(JournalFailure)?;
        wallet.journalled(&marks, shared.clock.mono());
        shared.journal_written.send_replace(());
    }
    drop(flush_lock);
    write_overspent(shared).await?;
    shared.serve(wallet);
    let settled = wallet.settled_windows();
    if !settled.is_empty() {
        shared.journal.forget(wallet.session(), settled).await.map_err(JournalFailure)?;
    }
    Ok(())
}

/// Writes the pending overspend marks. Overspend is rare, so it can afford a separate write.
pub(crate) async fn write_overspent(shared: &Shared) -> Result<(), JournalFailure> {
    let Some(overdrafts) = shared.loaded_overdrafts() else { return Ok(()) };
    let marks = overdrafts.marks();
    if !marks.is_empty() {
        shared.journal.write_overspent_by_key(overdrafts.bounds(&marks)).await.map_err(JournalFailure)?;
        overdrafts.journalled(&marks);
        shared.journal_written.send_replace(());
    }
    Ok(())
}
