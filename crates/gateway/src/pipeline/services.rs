//! The services that stages and endpoints use, built once per node.

use super::deduplicate::Deduplicator;
use super::relay::RelayServices;
use crate::admission::Admission;
use crate::admission::Permit;
use crate::billing::jobs::Jobs;
use crate::billing::{Estimates, Reserver, Settler};
use crate::error::RequestError;
use crate::guardrails::{Detectors, Remembered};
use crate::learner::Learner;
use crate::mcp_servers::McpServers;
use crate::node_context::NodeContext;
use crate::request::{Payer, RequestOptions};
use crate::request_caps_and_timeouts::Limits;
use crate::targets::Targets;
use quorate_dialect::chat::Unbounded;
use quorate_domain::{KeyId, Unit};
use quorate_gateway_admin::KeyReports;
use quorate_gateway_funds::Unsent;
use quorate_spool::internal::{Spool, SpoolDisk};
use quorate_upstream::Upstream;
use quorate_wallet::{Cost, Reservation};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Semaphore;

/// The services of the request path.
pub(crate) struct Services {
    pub(crate) node: Arc<NodeContext>,
    pub(crate) limits: Limits,
    /// Whether responses carry the `x-quorate-*` headers that describe how they were served.
    pub(crate) shows_details: bool,
    pub(crate) admission: Arc<Admission>,
    pub(crate) targets: Targets,
    pub(crate) learner: Learner,
    pub(crate) mcp: McpServers,
    pub(crate) estimates: Arc<Estimates>,
    pub(crate) reserver: Reserver,
    /// How long background requests wait for capacity, and how many may. Until it is set, none does.
    pub(crate) background_waits: OnceLock<(Duration, Semaphore)>,
    pub(crate) settler: Settler,
    pub(crate) jobs: Jobs,
    pub(crate) spool_disk: OnceLock<Arc<SpoolDisk>>,
    pub(super) deduplicator: Deduplicator,
    pub(crate) detectors: Detectors,
    pub(crate) remembered: Remembered,
    pub(crate) key_reports: KeyReports,
}

impl Services {
    pub(crate) fn new(
        node: Arc<NodeContext>,
        upstream: Upstream,
        limits: Limits,
        shows_details: bool,
    ) -> Self {
        let (admission, estimates) = (Arc::new(Admission::new(&node)), Arc::default());
        let upstream = Arc::new(upstream);
        Self {
            mcp: McpServers::new(&admission.keys, &upstream),
            targets: Targets::new(&node, upstream),
            reserver: Reserver::new(&node, &admission, &estimates),
            background_waits: OnceLock::new(),
            settler: Settler::new(&node, &estimates),
            deduplicator: Deduplicator::new(&node, &admission, limits.idempotency),
            learner: Learner::default(),
            jobs: Jobs::new(&node),
            spool_disk: OnceLock::new(),
            detectors: Detectors::default(),
            remembered: Remembered::default(),
            key_reports: KeyReports::default(),
            node,
            limits,
            shows_details,
            admission,
            estimates,
        }
    }

    /// Decides a direct call and reserves its bound. The payer keeps its concurrency permits.
    ///
    /// # Errors
    /// A rule refuses the call, or a budget does not cover it.
    pub(crate) async fn admit_direct(
        &self,
        payer: &mut Payer,
    ) -> Result<(Permit, Reservation), RequestError> {
        let bound = payer.direct.as_ref().map_or(Cost::NOTHING, |call| call.bound);
        let timeout = RequestOptions::read(payer.headers.expose(), &self.limits)?.budget_wait;
        self.admission.admit(payer, "").await?;
        let unsent = Unsent::new(
            &self.node.funds,
            self.reserver.queue.reserve_cost((payer, ""), bound, timeout).await?,
        );
        if bound.tokens.get() == 0 && payer.budgets.iter().any(|charge| charge.unit == Unit::Tokens) {
            return Err(Unbounded::PassedThrough.into());
        }
        Ok((Permit::direct(&self.admission.keys, payer)?, unsent.take()))
    }

    pub(crate) fn spool(&self, owner: KeyId) -> Spool {
        Spool::new(self.spool_disk.get_or_init(|| SpoolDisk::new(std::env::temp_dir())), owner)
    }

    pub(super) fn relay(&self) -> RelayServices<'_> {
        let (settler, health) = (&self.settler, &self.targets.health);
        RelayServices { node: &self.node, settler, health, shows_details: self.shows_details }
    }
}
