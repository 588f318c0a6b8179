//! The background task that runs the journal writer and the ledger sync for each session.

use crate::journal_error_type::JournalFailure;
use crate::shared_state::Shared;
use crate::{direct_grants, journal_writer, ledger_sync, pending_copies, probe, session_close, session_open};
use futures_util::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The background task behind [`Funds`](crate::Funds). It opens the session, raises watermarks, reports
/// spending, and requests and returns grants.
pub struct FundsWorker {
    pub(crate) shared: Arc<Shared>,
}

impl FundsWorker {
    /// Runs until `stop` is cancelled, then tries for up to `grace` to return all grants and close the
    /// session.
    ///
    /// # Errors
    /// [`JournalFailure`] if the journal cannot be read or written. Nothing more may be spent then, and the
    /// node must stop.
    pub async fn run(self, stop: CancellationToken, grace: Duration) -> Result<(), JournalFailure> {
        #[inline(never)]
        fn boxed(
            worker: FundsWorker,
            stop: CancellationToken,
            grace: Duration,
        ) -> BoxFuture<'static, Result<(), JournalFailure>> {
            Box::pin(async move {
                let shared = Arc::clone(&worker.shared);
                tokio::select! {
                    biased;
                    never = shared.outage.run(shared.replica.lease(), &*shared.clock) => match never {},
                    result = worker.run_loops(stop, grace) => result,
                }
            })
        }
        boxed(self, stop, grace).await
    }

    async fn run_loops(self, stop: CancellationToken, grace: Duration) -> Result<(), JournalFailure> {
        let shared = self.shared;
        let sessions = async {
            if session_open::open(&shared, &stop).await?.is_none() {
                return Ok(());
            }
            tokio::select! {
                result = ledger_sync::run(&shared, &stop) => result,
                never = direct_grants::run(&shared) => match never {},
                never = shared.job_commands.run(&*shared.replica) => match never {},
                never = pending_copies::run(&shared) => match never {},
            }
        };
        tokio::select! {
            result = journal_writer::run(&shared, &stop) => result?,
            result = sessions => result?,
            Err(failure) = probe::run(&shared) => return Err(failure),
        }
        session_close::close(&shared, grace).await
    }
}
