//! Closes the session after reporting all spending and returning all grants.

use crate::error::JournalFailure;
use crate::journal_writer;
use crate::ledger_sync::{self, Reported};
use crate::state::Shared;
use crate::timeouts::{ATTEMPT_LIMIT, SESSION_RETRY_DELAY};
use quorate_ledger::{Command, Outcome, Rejection};
use std::time::Duration;

/// Returns every grant, reports what was spent and closes the session, as far as that is possible within `grace`.
/// What is not reported by then is settled by the journal at the next start.
///
/// # Errors
/// When the journal cannot be written.
pub(crate) async fn close(shared: &Shared, grace: Duration) -> Result<(), JournalFailure> {
    let Some(wallet) = shared.wallet.swap(None) else { return Ok(()) };
    shared.drain(&wallet);
    wallet.give_back_all();
    // In case there is no time to report: what the journal holds is enough.
    journal_writer::flush(shared, &wallet).await?;
    let closing = async {
        loop {
            match ledger_sync::report(shared, &wallet).await {
                Reported::All => {}
                Reported::Some => continue,
                Reported::Nothing => {
                    tokio::time::sleep(SESSION_RETRY_DELAY).await;
                    continue;
                }
            }
            let close = Command::CloseSession { session: wallet.session() };
            match shared.replica.propose_ledger(close, ATTEMPT_LIMIT).await {
                // Something was granted in an answer that never came.
                Ok(Outcome::Rejected(Rejection::StillHolding(_))) => {
                    wallet.search_at_once();
                    ledger_sync::follow(shared, &wallet);
                    wallet.give_back_all();
                }
                ended => break ended,
            }
        }
    };
    match tokio::time::timeout(grace, closing).await {
        Ok(Ok(Outcome::Done)) => {
            tracing::info!(session = wallet.session().get(), "session closed, all grants returned");
        }
        Ok(ended) => tracing::warn!(?ended, "session left open; the journal settles it at the next start"),
        Err(_elapsed) => {
            tracing::warn!("no time to return all grants; the journal settles them at the next start");
        }
    }
    Ok(())
}
