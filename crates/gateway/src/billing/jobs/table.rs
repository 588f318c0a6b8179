//! The jobs as requests see them: opening one, finding an owner's, and asking for one to be settled now.

use crate::admission::{outage_deadline, wait_with_reservation};
use crate::error::RequestError;
use crate::node_context::NodeContext;
use crate::request_caps_and_timeouts::JobLimits;
use futures_util::future::join_all;
use http::HeaderMap;
use parking_lot::Mutex;
use quorate_catalog::internal::LEVEL_OPTIONS;
use quorate_catalog::stored::LEVEL_TENANCY;
use quorate_domain::{MonoTime, Name, Span};
use quorate_gateway_funds::HeldJob;
use quorate_jobs::JobDetails;
use quorate_jobs::internal::JobLines;
use quorate_ledger::{Job, JobId};
use quorate_wallet::Reservation;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{Notify, broadcast};

/// The longest details. They must fit into one log entry.
const DETAILS_BYTES_MAX: usize = 960 << 10;
/// How long a request waits for a settlement. A large result file takes longer, and is settled anyway.
const SETTLEMENT_WAIT: Duration = Duration::from_secs(10);

/// The jobs of the cluster, from this node.
pub(crate) struct Jobs {
    node: Arc<NodeContext>,
    limits: OnceLock<JobLimits>,
    /// The jobs that requests want polled now. Dropping a sender tells them that the poll is over.
    pub(super) wanted: Mutex<BTreeMap<JobId, broadcast::Sender<()>>>,
    pub(super) wake_poller: Notify,
    /// The batches whose creation on this node has ended without an id, and when it did.
    pub(super) unanswered: Mutex<BTreeMap<JobId, MonoTime>>,
}

/// An open or recently settled job that has an id at its provider.
pub(crate) struct KnownJob {
    pub(crate) id: JobId,
    pub(crate) provider_id: String,
    pub(crate) is_open: bool,
    pub(crate) details: JobDetails,
}

/// Returns the text by which a job is found at its provider if the response to its creation is lost.
pub(crate) fn marker(owner: &str, id: JobId) -> String {
    format!("{owner}.{id}")
}

/// Moves a reservation into a job in the ledger. Waits for the end of a short outage.
///
/// # Errors
/// There is no quorum.
pub async fn hold_job(
    node: &NodeContext,
    reservation: &mut Reservation,
    owner_and_details: (String, String),
    lifetime: Span,
    headers: &HeaderMap,
) -> Result<HeldJob, RequestError> {
    let has_lease = || node.replica.lease().is_fresh(node.now());
    let check = || has_lease().ok_or(RequestError::QuotaUnavailable);
    wait_with_reservation(node, headers, check).await?;
    let deadline = outage_deadline(node, headers);
    let opened = node.funds.open_job_through_outage(reservation, owner_and_details, lifetime, deadline).await;
    opened.map_err(|_unavailable| RequestError::QuotaUnavailable)
}

impl Jobs {
    pub(crate) fn new(node: &Arc<NodeContext>) -> Self {
        let (limits, wanted, wake_poller, unanswered) = Default::default();
        Self { node: Arc::clone(node), limits, wanted, wake_poller, unanswered }
    }

    pub(crate) fn set_limits(&self, limits: JobLimits) {
        self.limits.get_or_init(|| limits);
    }

    pub(super) fn limits(&self) -> JobLimits {
        self.limits.get().copied().unwrap_or_default()
    }

    /// Returns whether the cluster can store jobs. Until its upgrade is finalized, a job is charged its bound.
    pub(crate) fn are_available(&self) -> bool {
        self.node.replica.membership().read().level() >= LEVEL_TENANCY
    }

    /// Turns the refundable parts of a reservation into a job. The provider may be called once this succeeds (I16).
    ///
    /// # Errors
    /// The owner has too many jobs, the job is too large, or there is no quorum.
    pub(crate) async fn open(
        &self,
        reservation: &mut Reservation,
        owner: String,
        details: &JobDetails,
        headers: &HeaderMap,
    ) -> Result<HeldJob, RequestError> {
        let details = details.encode();
        if details.len() > DETAILS_BYTES_MAX {
            return Err(RequestError::Unsupported(
                "this batch mixes too many models and end users; split it",
            ));
        }
        if !self.node.ledger().jobs().has_room(&owner, details.len()) {
            return Err(RequestError::TooManyJobs);
        }
        hold_job(&self.node, reservation, (owner, details), self.limits().deadline, headers).await
    }

    /// Works like [`Self::open`], and also stores the group and the end user of each line.
    pub(crate) async fn open_batch(
        &self,
        reservation: &mut Reservation,
        owner: String,
        (mut details, lines): (JobDetails, &JobLines),
        headers: &HeaderMap,
    ) -> Result<HeldJob, RequestError> {
        let (bytes, level) = (lines.stored_bytes(&details), self.node.replica.membership().read().level());
        if bytes == 0 || level < LEVEL_OPTIONS {
            lines.store_in(&mut details);
            return self.open(reservation, owner, &details, headers).await;
        }
        if !self.node.ledger().jobs().has_room(&owner, bytes) {
            return Err(RequestError::TooManyJobs);
        }
        let job = self.open(reservation, owner.clone(), &details, headers).await?;
        for part in lines.parts(job.id()) {
            let (mut nothing, part) = (Reservation::NONE, (owner.clone(), part));
            // The poller removes it after its job.
            hold_job(&self.node, &mut nothing, part, self.limits().deadline, headers).await?.mark_sent();
        }
        Ok(job)
    }

    /// Notes that this node will send no more of a batch, and does not know whether the provider has it.
    pub(crate) fn note_unanswered(&self, id: JobId) {
        self.unanswered.lock().insert(id, self.node.now());
    }

    /// Returns the jobs of these owner tags at a provider, or only the one with `provider_id`.
    pub(crate) fn of_owner(
        &self,
        tags: &[String],
        provider: &Name,
        provider_id: Option<&str>,
    ) -> Vec<KnownJob> {
        let is_wanted = |job: &Job| {
            tags.contains(&job.owner) && provider_id.is_none_or(|id| job.provider_id.as_deref() == Some(id))
        };
        let jobs: Vec<_> = {
            let ledger = self.node.ledger();
            let open = ledger.jobs().open().map(|job| (job, true));
            let all = open.chain(ledger.jobs().settled().map(|job| (job, false)));
            all.filter(|((_, job), _)| is_wanted(job))
                .map(|((id, job), is_open)| (id, Arc::clone(job), is_open))
                .collect()
        };
        let known = jobs.into_iter().filter_map(|(id, job, is_open)| {
            Some(KnownJob {
                id,
                is_open,
                provider_id: job.provider_id.clone()?,
                details: JobDetails::of(&job)?,
            })
        });
        known.filter(|job| job.details.provider == *provider).collect()
    }

    /// Polls these jobs now, and waits until those that have ended are settled, or for [`SETTLEMENT_WAIT`].
    pub(crate) async fn poll_now(&self, jobs: impl IntoIterator<Item = JobId>) {
        let subscribe =
            |id| self.wanted.lock().entry(id).or_insert_with(|| broadcast::Sender::new(1)).subscribe();
        let mut polls: Vec<_> = jobs.into_iter().map(subscribe).collect();
        self.wake_poller.notify_one();
        let (polled, stop_waiting) =
            (join_all(polls.iter_mut().map(|it| it.recv())), self.node.drain.stop_waiting());
        drop(tokio::time::timeout(SETTLEMENT_WAIT, stop_waiting.run_until_cancelled(polled)).await);
    }
}
