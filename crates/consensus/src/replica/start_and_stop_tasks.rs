//! Starts a replica's tasks, and stops them in order.

use super::components::Components;
use super::error::RunError;
use super::health::{disk_space, divergence_check, poll};
use super::leadership::candidacy;
use super::leadership::follower_progress::Leadership;
use super::lease::read_index::{self, IndexReply};
use super::lease::renewal;
use super::members::reconciler::Reconciler;
use super::members::{rediscover_through_seeds, stop_nodes_left_behind_by_recovery};
use super::peer_handler::PeerHandler;
use super::propose::batcher::{self, Group};
use super::propose::proposer::Pending;
use super::storage_handles::Storage;
use super::{best_effort_messages, raft_watcher};
use crate::host::{Socket, run_blocking};
use crate::transport::{LinkTask, Listener};
use futures_util::future::BoxFuture;
use quorate_membership::Objection;
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// The background work of a replica. Its owner spawns [`Runner::run`].
#[derive(Debug)]
pub struct Runner {
    pub(super) components: Arc<Components>,
    pub(super) socket: Box<dyn Socket>,
    pub(super) listener: Listener<PeerHandler>,
    pub(super) links: mpsc::Receiver<LinkTask>,
    pub(super) queues: Queues,
}

/// The receiving ends of the components' channels.
#[derive(Debug)]
pub(super) struct Queues {
    pub(super) pending: mpsc::Receiver<Pending>,
    pub(super) groups: mpsc::Receiver<Group>,
    pub(super) read_index: mpsc::Receiver<IndexReply>,
}

impl Runner {
    /// Runs until `stop` is cancelled. Then transfers leadership, flushes queued writes and closes the log.
    ///
    /// # Errors
    /// Returns early if the storage or Raft fails, the cluster rejects this node or its state diverges. See
    /// [`RunError`].
    pub async fn run(self, stop: CancellationToken) -> Result<(), RunError> {
        #[inline(never)]
        fn boxed(runner: Runner, stop: CancellationToken) -> BoxFuture<'static, Result<(), RunError>> {
            Box::pin(runner.run_tasks(stop))
        }
        boxed(self, stop).await
    }

    async fn run_tasks(self, stop: CancellationToken) -> Result<(), RunError> {
        let Components { local, storage, quarantine, proposer, leases, health, leadership, .. } =
            &*self.components;
        let Components { certificates, registration, gossip, .. } = &*self.components;
        let rejections = self.listener.rejections.clone();
        let reconciler =
            Reconciler { local: local.clone(), leadership: leadership.clone(), proposer: proposer.clone() };
        let mut tasks = JoinSet::new();
        tasks.spawn(batcher::run(local.clone(), self.queues.groups));
        tasks.spawn(proposer.clone().run(self.queues.pending));
        tasks.spawn(reconciler.run());
        tasks.spawn(certificates.clone().run());
        tasks.spawn(stop_nodes_left_behind_by_recovery::run(local.clone()));
        tasks.spawn(read_index::run(local.clone(), leases.bound, self.queues.read_index));
        tasks.spawn(renewal::run(local.clone(), leases.clone(), storage.log.clone()));
        tasks.spawn(best_effort_messages::run(local.clone(), gossip.clone()));
        tasks.spawn(candidacy::run(leadership.clone(), quarantine.clone(), leases.clone()));
        tasks.spawn(poll::run(health.clone(), leases.clone()));
        tasks.spawn(rediscover_through_seeds::run(
            health.clone(),
            quarantine.clone(),
            registration.seeds.clone(),
        ));
        tasks.spawn(disk_space::run(health.clone(), storage.clone()));
        tasks.spawn(quarantine.clone().warn_if_prolonged());
        tasks.spawn(run_links(self.links));
        tasks.spawn(self.listener.run(self.socket));
        let result = tokio::select! {
            failure = raft_watcher::run(local.clone(), storage.clone()) => Err(failure),
            (at, from) = divergence_check::run(health.clone()) => Err(RunError::Diverged { applied: at.applied, from }),
            committed = storage.overruled() => Err(RunError::Overruled { committed }),
            refusal = rejections.refused() => Err(RunError::Expelled(refusal)),
            refusal = quarantine.watch_for_lost_entries(&rejections) => Err(RunError::Expelled(refusal)),
            end = registration.clone().run() => Err(end),
            () = stop.cancelled() => Ok(()),
        };
        if result.is_ok() {
            step_down_before_stop(leadership, storage).await;
        }
        // Stop Raft first. It uses the links, and its last write needs the writer thread.
        let _ = local.raft.shutdown().await;
        tasks.shutdown().await;
        let log = storage.log.clone();
        let _ = run_blocking(&*storage.disk, move || log.close()).await;
        result
    }
}

async fn run_links(mut started: mpsc::Receiver<LinkTask>) {
    let mut links = JoinSet::new();
    while let Some(link) = started.recv().await {
        links.spawn(link.run());
    }
}

/// Transfers leadership before a shutdown. Any reachable voter is better than no leader.
async fn step_down_before_stop(leadership: &Leadership, storage: &Arc<Storage>) {
    if !leadership.local.is_leader() {
        return;
    }
    let watcher = raft_watcher::run(leadership.local.clone(), storage.clone());
    tokio::select! {
        _ = watcher => {}
        transferred = leadership.step_down(Objection::Gone) => {
            if let Err(error) = transferred {
                tracing::info!(%error, "leadership transfer failed");
            }
        }
    }
}
