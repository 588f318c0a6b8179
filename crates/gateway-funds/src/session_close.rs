//! Closes the session after reporting all spending and returning all grants.

use crate::journal_error_type::JournalFailure;
use crate::ledger_sync::{self, ReportProgress};
use crate::ledger_timeouts::{SESSION_CALL_TIMEOUT, SESSION_RETRY_DELAY};
use crate::shared_state::Shared;
use crate::{journal_writer, pending_copies};
use quorate_gateway_replica::Unavailable;
use quorate_ledger::{Command, Outcome, Rejection};
use std::time::Duration;

/// Returns every grant, reports all spending and closes the session, as far as `grace` allows. The next start
/// settles anything unreported from the journal.
///
/// # Errors
/// [`JournalFailure`] if the journal cannot be written.
pub(crate) async fn close(shared: &Shared, grace: Duration) -> Result<(), JournalFailure> {
    shared.end_sessionless();
    let Some(wallet) = shared.wallet.swap(None) else { return journal_writer::write_overspent(shared).await };
    shared.drain(&wallet);
    wallet.give_back_all();
    let started = shared.clock.mono();
    drop(tokio::time::timeout(grace / 2, pending_copies::create_all(shared)).await);
    let grace = grace.saturating_sub(shared.clock.mono().since(started));
    // Flush first: if there is no time to report, the journal is enough to settle the session.
    journal_writer::flush(shared, &wallet).await?;
    let closing = async {
        shared.job_commands.flush(&*shared.replica).await;
        loop {
            match ledger_sync::report(shared, &wallet).await {
                ReportProgress::All => {}
                ReportProgress::Some => continue,
                ReportProgress::Nothing => {
                    tokio::time::sleep(SESSION_RETRY_DELAY).await;
                    continue;
                }
            }
            // A drained node must owe nothing, so the next session goes on with these.
            if !wallet.overdrafts().pending_copies(1).is_empty() {
                break Err(Unavailable::TimedOut);
            }
            let close = Command::CloseSession { session: wallet.session() };
            match shared.replica.propose_ledger(close, SESSION_CALL_TIMEOUT).await {
                // The ledger made a grant whose response never arrived.
                Ok(Outcome::Rejected(Rejection::StillHolding(_))) => {
                    wallet.scan_at_once();
                    ledger_sync::follow(shared, &wallet);
                    wallet.give_back_all();
                }
                ended => break ended,
            }
        }
    };
    match tokio::time::timeout(grace, closing).await {
        Ok(Ok(Outcome::Done)) => {
            wallet.discard_tally();
            tracing::info!(session = wallet.session().get(), "session closed, all grants returned");
        }
        Ok(ended) => tracing::warn!(?ended, "session left open; the journal settles it at the next start"),
        Err(_elapsed) => {
            tracing::warn!("timed out returning grants; the journal settles them at the next start");
        }
    }
    Ok(())
}
