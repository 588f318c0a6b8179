//! The tasks behind the handle, and how they end.

use super::error::{ChangeError, RunError};
use super::health::{disk_space, divergence_check};
use super::leadership::{health_poll, leader_view};
use super::lease::read_index::{self, Asker};
use super::lease::renewal;
use super::members::{certificate_renewal, fencing, reconciler, rediscovery, register_start};
use super::propose::batcher::{self, Group};
use super::propose::proposer::{self, Pending};
use super::shared::Core;
use super::{copy_quarantine, gossip, raft_watcher};
use crate::host::{Socket, run_blocking};
use crate::transport::{LinkTask, Listener, Refusal, Told};
use quorate_domain::NodeId;
use quorate_membership::{self as membership, Objection};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Whoever leads lets a node in within a few rounds, or refuses it itself. Longer than two questions to a peer that is silent.
const LET_IN_PATIENCE: Duration = Duration::from_secs(6);

/// The work of a replica. Its owner spawns [`Runner::run`].
#[derive(Debug)]
pub struct Runner {
    pub(super) core: Arc<Core>,
    pub(super) socket: Box<dyn Socket>,
    pub(super) listener: Listener,
    pub(super) told: Told,
    pub(super) links: mpsc::Receiver<LinkTask>,
    pub(super) pending: mpsc::Receiver<Pending>,
    pub(super) groups: mpsc::Receiver<Group>,
    pub(super) rounds: mpsc::Receiver<Asker>,
}

impl Runner {
    /// Runs until `stop`, then hands leadership over, writes what waits and closes the files.
    ///
    /// # Errors
    /// When the storage or Raft fails: then it returns without being asked to stop.
    pub async fn run(self, stop: CancellationToken) -> Result<(), RunError> {
        let core = self.core.clone();
        let mut tasks = JoinSet::new();
        tasks.spawn(batcher::run(core.clone(), self.groups));
        tasks.spawn(proposer::run(core.clone(), self.pending));
        tasks.spawn(reconciler::run(core.clone()));
        tasks.spawn(certificate_renewal::run(core.clone()));
        tasks.spawn(fencing::run(core.clone()));
        tasks.spawn(read_index::run(core.clone(), self.rounds));
        tasks.spawn(renewal::run(core.clone()));
        tasks.spawn(gossip::run(core.clone()));
        tasks.spawn(health_poll::run(core.clone()));
        tasks.spawn(rediscovery::run(core.clone()));
        tasks.spawn(disk_space::run(core.clone()));
        tasks.spawn(copy_quarantine::run(core.clone()));
        tasks.spawn(run_links(self.links));
        tasks.spawn(self.listener.run(self.socket));
        let result = tokio::select! {
            failure = raft_watcher::run(core.clone()) => Err(failure),
            (at, from) = divergence_check::run(core.clone()) => Err(RunError::Diverged { applied: at.applied, from }),
            committed = overruled(&core) => Err(RunError::Overruled { committed }),
            refusal = self.told.refused() => Err(RunError::Expelled(refusal)),
            refusal = old_disk(&core, &self.told) => Err(RunError::Expelled(refusal)),
            end = register_start::run(core.clone()) => Err(end),
            () = stop.cancelled() => Ok(()),
        };
        if result.is_ok() {
            retire(&core).await;
        }
        // Raft first: it uses the links, and its last write must find the storage thread.
        let _ = core.raft.shutdown().await;
        tasks.shutdown().await;
        let log = core.log.clone();
        let _ = run_blocking(&*core.disk, move || log.close()).await;
        result
    }
}

/// Resolves once a leader says that this node's disk lacks what was on it, unless the others have let this start of the node in: a leader that was out of
/// reach then does not know that, nor that it leads no more. Until they have, the node takes no part: with it, a majority could decide otherwise what was decided.
async fn old_disk(core: &Core, told: &Told) -> Refusal {
    let mut let_in = core.let_in.subscribe();
    loop {
        let refusal = told.has_old_disk().await;
        if copy_quarantine::votes_alone(core) {
            // Nobody let it in but itself, and there is a leader.
            return refusal;
        }
        if !*let_in.borrow() {
            copy_quarantine::stand_back(core);
            let soon = tokio::time::timeout(LET_IN_PATIENCE, let_in.wait_for(|let_in| *let_in)).await;
            if !matches!(soon, Ok(Ok(_))) {
                return refusal;
            }
            copy_quarantine::take_part(core);
        }
        told.has_good_disk();
    }
}

/// Resolves once a leader has other entries than a majority had agreed on.
async fn overruled(core: &Core) -> u64 {
    let mut overruled = core.overruled.subscribe();
    let committed = overruled.wait_for(Option::is_some).await.ok().and_then(|committed| *committed);
    match committed {
        Some(committed) => committed,
        None => std::future::pending().await,
    }
}

async fn run_links(mut started: mpsc::Receiver<LinkTask>) {
    let mut links = JoinSet::new();
    while let Some(link) = started.recv().await {
        links.spawn(link.run());
    }
}

/// Leaves the lead before going, to the best there is: any that can be reached is better than nobody.
async fn retire(core: &Arc<Core>) {
    if !core.leads() {
        return;
    }
    let watching = raft_watcher::run(core.clone());
    tokio::select! {
        _ = watching => {}
        handed = hand_over(core, Objection::Gone) => {
            if let Err(error) = handed {
                tracing::info!(%error, "leadership transfer failed");
            }
        }
    }
}

/// Hands leadership to this node and to no other; or, if it is not said to whom, to one against which less speaks than against this
/// one. Says who leads then.
pub(super) async fn hand_over_as_told(core: &Core, to: Option<NodeId>) -> Result<NodeId, ChangeError> {
    let view = leader_view::view(core);
    let objection = membership::objection(&core.state.membership.read(), &view, to.unwrap_or(core.node));
    match (to, objection) {
        (None, reason) => hand_over(core, reason.unwrap_or(Objection::Unwanted)).await,
        (Some(node), Some(objection)) => Err(ChangeError::Unsuited(node, objection)),
        (Some(node), None) => match hand_over_to(core, node).await? {
            leader if leader == node => Ok(leader),
            other => Err(ChangeError::OtherLeader(other)),
        },
    }
}

/// Leaves the lead, for this reason, to the node that should have it instead. Says who leads then.
pub(super) async fn hand_over(core: &Core, reason: Objection) -> Result<NodeId, ChangeError> {
    let heir = leader_view::heir(core, reason).ok_or(ChangeError::NoHeir(core.node))?;
    hand_over_to(core, heir).await
}

/// How long a hand-over may take: if the other one does not take the lead, somebody is elected within two elections.
pub(super) fn patience(core: &Core) -> Duration {
    core.timings.election_max * 3
}

/// Hands leadership to a node and waits until another one than this leads. Says which: it may have been elected instead.
async fn hand_over_to(core: &Core, node: NodeId) -> Result<NodeId, ChangeError> {
    let _one_at_a_time = core.handing_over.lock().await;
    if !core.leads() {
        return Err(ChangeError::NotLeader(core.leader()));
    }
    if node == core.node {
        return Ok(node);
    }
    tracing::info!(to = node.get(), "transferring leadership to another node");
    let mut leader = core.leader.subscribe();
    core.raft.trigger().transfer_leader(node.get()).await.map_err(|_| ChangeError::TimedOut)?;
    let handed = leader.wait_for(|leader| leader.is_some_and(|leader| leader != core.node));
    match tokio::time::timeout(patience(core), handed).await {
        Ok(Ok(leader)) => leader.ok_or(ChangeError::TimedOut),
        Ok(Err(_)) | Err(_) => Err(ChangeError::TimedOut),
    }
}
