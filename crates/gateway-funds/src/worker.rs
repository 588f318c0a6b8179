//! The background task that runs the journal writer and the ledger sync for each session.

use crate::error::JournalFailure;
use crate::state::Shared;
use crate::{journal_writer, ledger_sync, session_close, session_open};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The tasks that keep money flowing: opens the session, raises watermarks, reports, asks for grants, gives back.
pub struct Treasurer {
    pub(crate) shared: Arc<Shared>,
}

impl Treasurer {
    /// Runs until `stop`, then returns all grants and closes the session if it can within `grace`.
    ///
    /// # Errors
    /// When the journal cannot be written: nothing may be spent any more, and the node must stop.
    pub async fn run(self, stop: CancellationToken, grace: Duration) -> Result<(), JournalFailure> {
        let shared = self.shared;
        if session_open::open(&shared, &stop).await?.is_none() {
            return Ok(());
        }
        let ended = {
            let (flusher, syncer) = (journal_writer::run(&shared, &stop), ledger_sync::run(&shared, &stop));
            tokio::select! {
                ended = flusher => ended,
                ended = syncer => ended,
            }
        };
        ended?;
        session_close::close(&shared, grace).await
    }
}
