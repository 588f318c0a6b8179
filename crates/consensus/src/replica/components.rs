//! The components of a replica, one per mechanism. The runner gives each task only those that it uses.

use super::application_rpc::CallHandler;
use super::best_effort_messages::Gossip;
use super::copied_data_dir_quarantine::Quarantine;
use super::health::disk_and_clock_health_of_nodes::Health;
use super::leadership::follower_progress::Leadership;
use super::lease::own_lease_and_peer_lease_bounds::LeaseState;
use super::members::register_start::Registration;
use super::members::sync_roots_renew_and_sign_certs::Certificates;
use super::propose::proposer::Proposer;
use super::shared_raft_handles::LocalNode;
use super::storage_handles::Storage;
use crate::discovery::Responder;
use std::fmt;
use std::sync::{Arc, OnceLock};

/// All components. Only the entry points hold this: the handle, the runner and the handler of peer requests.
pub(super) struct Components {
    pub(super) local: Arc<LocalNode>,
    pub(super) storage: Arc<Storage>,
    pub(super) quarantine: Arc<Quarantine>,
    pub(super) proposer: Arc<Proposer>,
    pub(super) leases: Arc<LeaseState>,
    pub(super) health: Arc<Health>,
    pub(super) leadership: Arc<Leadership>,
    pub(super) certificates: Arc<Certificates>,
    pub(super) registration: Arc<Registration>,
    pub(super) gossip: Arc<Gossip>,
    pub(super) call_handler: OnceLock<CallHandler>,
    pub(super) discovery: OnceLock<Box<dyn Responder>>,
}

impl fmt::Debug for Components {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Components").field("registry", &self.local.registry).finish_non_exhaustive()
    }
}
