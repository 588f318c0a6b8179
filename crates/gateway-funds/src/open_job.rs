//! Opens a job in the ledger, and releases it again unless it is sent to its provider.

use crate::Funds;
use crate::ledger_timeouts::SESSION_CALL_TIMEOUT;
use crate::shared_state::Shared;
use quorate_domain::{MonoTime, Span};
use quorate_ledger::{Command, JobId, OpenJob, Outcome, SettleJob};
use quorate_wallet::{Refusal, Reservation};
use std::sync::Arc;

/// A job whose holds are in the ledger. Dropping it refunds them, unless [`HeldJob::mark_sent`] was called.
#[must_use = "a job that is dropped before it is sent is refunded"]
pub struct HeldJob {
    id: JobId,
    shared: Arc<Shared>,
    /// The opening, for as long as the ledger may not have it.
    unconfirmed: Option<Box<OpenJob>>,
    is_sent: bool,
}

impl Funds {
    /// Moves the parts of a reservation that can be refunded into a new job, and waits until the ledger has
    /// it. Rate limits and permits stay in `reservation`.
    ///
    /// # Errors
    /// [`Refusal::Unavailable`] without a quorum. The provider must not be called then (I16). Anything that was
    /// charged is refunded once the quorum is back.
    pub async fn open_job(
        &self,
        reservation: &mut Reservation,
        owner_and_details: (String, String),
        lifetime: Span,
    ) -> Result<HeldJob, Refusal> {
        self.open_job_through_outage(reservation, owner_and_details, lifetime, MonoTime::default()).await
    }

    /// Works like [`Funds::open_job`], but waits for the commit until `outage_deadline`.
    ///
    /// # Errors
    /// The same as [`Funds::open_job`].
    pub async fn open_job_through_outage(
        &self,
        reservation: &mut Reservation,
        owner_and_details: (String, String),
        lifetime: Span,
        outage_deadline: MonoTime,
    ) -> Result<HeldJob, Refusal> {
        let shared = &self.shared;
        let has_lease = shared.replica.lease().is_fresh(shared.clock.mono());
        let timeout = outage_deadline.since(shared.clock.mono()).max(SESSION_CALL_TIMEOUT);
        let wallet = shared.wallet.load_full().filter(|_| has_lease && !reservation.overspends());
        let wallet = wallet.ok_or(Refusal::Unavailable)?;
        let held = {
            let ledger = shared.replica.ledger().read();
            reservation.split_budgets(|budget| ledger.budget(budget).is_some_and(|it| it.is_refundable()))
        };
        let mut open = Box::new(wallet.open_job(held, owner_and_details, lifetime).map_err(|held| {
            self.cancel(held);
            Refusal::Unavailable
        })?);
        open.report.generation = shared.journal.generation();
        wallet.stamp_tally();
        let (id, unconfirmed) = (open.id(), Some(open.clone()));
        let mut job = HeldJob { id, shared: Arc::clone(shared), unconfirmed, is_sent: false };
        let outcome = shared.replica.propose_ledger(Command::OpenJob(open), timeout).await;
        if outcome != Ok(Outcome::Done) {
            return Err(Refusal::Unavailable);
        }
        job.unconfirmed = None;
        Ok(job)
    }

    /// Stores the provider's id for a job. It is sent in the background until the ledger has it.
    pub fn attach_job_later(&self, job: JobId, provider_id: String) {
        self.shared.job_commands.push([Command::AttachJob { job, provider_id }]);
    }
}

impl HeldJob {
    /// Returns the job's id.
    #[must_use]
    pub const fn id(&self) -> JobId {
        self.id
    }

    /// Records that the provider may have the job from now on. Only its results can refund it then (G1).
    pub const fn mark_sent(&mut self) {
        self.is_sent = true;
    }

    /// Refunds the job in the background, because the provider certainly does not have it.
    pub fn release_later(mut self) {
        self.is_sent = false;
    }

    /// Does the same, but waits for the refund if there is a quorum.
    pub async fn release(mut self) {
        self.is_sent = false;
        let settle = Command::SettleJob(SettleJob::unsent(self.id));
        self.is_sent = self.shared.replica.propose_ledger(settle, SESSION_CALL_TIMEOUT).await.is_ok();
    }

    /// Stores the provider's id for the job, and waits for that if there is a quorum.
    pub async fn attach(self, provider_id: String) {
        let attach = Command::AttachJob { job: self.id, provider_id };
        if self.shared.replica.propose_ledger(attach.clone(), SESSION_CALL_TIMEOUT).await.is_err() {
            self.shared.job_commands.push([attach]);
        }
    }
}

impl Drop for HeldJob {
    fn drop(&mut self) {
        if !self.is_sent {
            // The opening is repeated first. Otherwise a late copy of it could follow the settlement.
            let open = self.unconfirmed.take().map(Command::OpenJob);
            let settle = Command::SettleJob(SettleJob::unsent(self.id));
            self.shared.job_commands.push(open.into_iter().chain([settle]));
        }
    }
}
