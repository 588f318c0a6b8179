//! A node whose directory was copied or moved takes no part at first: what it was copied from may only stand still, and vote again tomorrow.
//!
//! It takes part once a majority without it has written down its start; the other one finds none from then on. A node that has lost its disk's last
//! entries is let in the same way by Viewstamped Replication (Liskov and Cowling, *Viewstamped Replication Revisited*, 2012, §4.3).

use super::local_node::LocalNode;
use crate::transport::{Lane, Refusal, Rejections, Request};
use futures_util::future::join_all;
use openraft::async_runtime::watch::WatchReceiver as _;
use quorate_domain::NodeId;
use quorate_membership::Introduction;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Whoever leads lets a node in within a few rounds, or refuses it itself. Longer than two questions to a peer that is silent.
const RECORD_START_TIMEOUT: Duration = Duration::from_secs(6);

/// Others that run write it down within a second.
const WARN_AFTER: Duration = Duration::from_secs(10);
/// A node that runs answers within a few heartbeats.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// The two flags that keep a copied data directory from voting (M2). Only this type writes them.
pub(super) struct Quarantine {
    local: Arc<LocalNode>,
    /// Whether this node may vote and store entries.
    takes_part: watch::Sender<bool>,
    /// Whether the cluster has recorded this start of the node.
    start_recorded: watch::Sender<bool>,
}

impl Quarantine {
    /// Takes ownership of `takes_part`, whose receiver the Raft network reads.
    pub(super) fn new(local: Arc<LocalNode>, takes_part: watch::Sender<bool>) -> Self {
        Self { local, takes_part, start_recorded: watch::Sender::new(false) }
    }

    /// Returns whether this node may vote and store entries.
    pub(super) fn takes_part(&self) -> bool {
        *self.takes_part.borrow()
    }

    /// Waits until this node may vote and store entries.
    pub(super) async fn until_taking_part(&self) {
        // The wait cannot fail, because `self` owns the sender.
        let _ = self.takes_part.subscribe().wait_for(|takes_part| *takes_part).await;
    }

    /// Returns whether the cluster has recorded this start of the node.
    pub(super) fn is_start_recorded(&self) -> bool {
        *self.start_recorded.borrow()
    }

    /// Notes that the cluster has recorded this start of the node.
    pub(super) fn mark_start_recorded(&self) {
        self.start_recorded.send_replace(true);
    }

    /// Says what can be done about it, should it take long.
    pub(super) async fn warn_if_prolonged(self: Arc<Self>) {
        if tokio::time::timeout(WARN_AFTER, self.until_taking_part()).await.is_err() {
            tracing::warn!(
                "this node's data directory was copied or moved; it will not vote or store entries until a \
                 majority of the other nodes has recorded its start. If they cannot return, this is the latest \
                 copy and no other copy is running, run `quorate recover moved --data-dir DIR` and restart this \
                 node"
            );
        }
    }

    /// From now on this node votes and keeps entries for others.
    pub(super) fn take_part(&self) {
        if !self.takes_part.send_replace(true) {
            self.local.raft.runtime_config().elect(true);
            tracing::info!("this node now votes and stores entries: no other copy can act in its place");
        }
    }

    /// Until the others have let this node in it neither votes nor keeps entries for them. If it leads, a majority has done so.
    fn suspend(&self) {
        if !self.local.is_leader() && self.takes_part.send_replace(false) {
            self.local.raft.runtime_config().elect(false);
            tracing::warn!(
                "this node has stopped voting and storing entries: a leader reports that its disk lost entries"
            );
        }
    }

    /// Whether this node is a majority by itself, by its own log, which may be old.
    pub(super) fn votes_alone(&self) -> bool {
        let metrics = self.local.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.voter_ids().eq([self.local.id.get()])
    }

    /// Resolves once a leader says that this node's disk lacks what was on it, unless the others have let this start of the node in: a leader that was out of
    /// reach then does not know that, nor that it leads no more. Until they have, the node takes no part: with it, a majority could decide otherwise what was decided.
    pub(super) async fn watch_for_lost_entries(&self, rejections: &Rejections) -> Refusal {
        let mut start_recorded = self.start_recorded.subscribe();
        loop {
            let refusal = rejections.lost_entries().await;
            if self.votes_alone() {
                // Nobody let it in but itself, and there is a leader.
                return refusal;
            }
            if !*start_recorded.borrow() {
                self.suspend();
                let recorded = tokio::time::timeout(
                    RECORD_START_TIMEOUT,
                    start_recorded.wait_for(|start_recorded| *start_recorded),
                )
                .await;
                if !matches!(recorded, Ok(Ok(_))) {
                    return refusal;
                }
                self.take_part();
            }
            rejections.clear_lost_entries();
        }
    }
}

/// Whether the start that the cluster knows of a node still answers at its address, and is another than this one. A copy asks that itself, but it may not
/// reach its original, or have asked while that stood still.
pub(super) async fn original_responds(local: &LocalNode, start: &Introduction) -> bool {
    let known = {
        let members = local.state.membership.read();
        let other = members.get(start.node).filter(|known| known.boot != start.boot);
        other.map(|known| (known.boot, known.address().to_owned()))
    };
    let Some((boot, address)) = known else { return false };
    let probed = tokio::time::timeout(PROBE_TIMEOUT, local.links.probe(&address, Some(start.node))).await;
    matches!(probed, Ok(Ok(Some(peer))) if peer.boot == boot)
}

/// Whether a majority answers without a node. Once it is written that it was started elsewhere nobody heeds the start before that, which may run and be needed.
pub(super) async fn has_quorum_without(local: &LocalNode, node: NodeId) -> bool {
    let voters: Vec<NodeId> = {
        let metrics = local.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.voter_ids().map(NodeId::new).collect()
    };
    let responds = async |voter: NodeId| {
        let Some(link) = local.link(voter) else { return false };
        voter == local.id
            || link.request(Lane::Control, &Request::Applied { index: 0 }, PROBE_TIMEOUT).await.is_ok()
    };
    let others = voters.iter().filter(|voter| **voter != node).map(|voter| responds(*voter));
    2 * join_all(others).await.into_iter().filter(|responds| *responds).count() > voters.len()
}
