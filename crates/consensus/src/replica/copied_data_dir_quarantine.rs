//! Keeps two copies of a data directory from voting as the same node (M2).
//!
//! The original of a copied directory may only be paused, and could vote again later. The copy therefore
//! stays out of Raft until a majority that excludes it has recorded its start. After that, the original can
//! no longer find a majority. Viewstamped Replication readmits a node that has lost its latest entries in the
//! same way (Liskov and Cowling, *Viewstamped Replication Revisited*, 2012, §4.3).
//!
//! # States
//!
//! [`Quarantine`] owns the two flags that define a node's state.
//!
//! | State | `takes_part` | `start_recorded` | Votes and stores entries |
//! |---|---|---|---|
//! | Quarantined | no | no | no |
//! | Unconfirmed | yes | no | yes |
//! | Confirmed | yes | yes | yes |
//! | Stopped | | | no: the runner has returned `RunError::Expelled` |
//!
//! # Transitions
//!
//! 1. **At start.** The `node` crate detects a copied or moved directory and sets `Settings::from_elsewhere`.
//!    Such a node starts quarantined. It also adds `MOVED` to its start count, so that the original's count
//!    never catches up. Any other node starts unconfirmed.
//! 2. **Unconfirmed to confirmed.** `members/register_start.rs` proposes the start. The node is confirmed
//!    when the proposal succeeds or its own node table shows the start.
//! 3. **Quarantined to confirmed.** The node sends `Request::Recognise` to the leader. The leader records the
//!    start only if the original does not respond ([`original_responds`]) and a majority is reachable without
//!    the node ([`has_quorum_without`]).
//! 4. **Quarantined to unconfirmed.** The node is the only voter in its own log, and neither a seed nor its
//!    original responds. There is then no other node to ask.
//! 5. **Unconfirmed to quarantined.** A leader reports in a handshake that this disk has lost entries
//!    ([`Quarantine::watch_for_lost_entries`]). The node stops unless its start is recorded within
//!    [`RECORD_START_TIMEOUT`]. A node that itself leads keeps taking part while it waits, and a sole voter
//!    stops at once.
//! 6. **To stopped.** The original responds, the node table rejects the start, or a peer rejects the node's
//!    identity in a handshake (`transport/handshake_rejections.rs`). If it was rejected as a copy or as an
//!    outdated directory, the `node` crate marks the directory, so that it stays rejected after a restart.
//!
//! If the other nodes can never return, an operator runs `quorate recover moved`
//! (`recovery/confirm_moved_data_dir.rs`), and the node then starts unconfirmed.
//!
//! # Enforcement
//!
//! - A quarantined node stands for no election, ignores the votes that it receives
//!   (`transport/raft_network.rs`) and rejects Raft's requests (`transport/server.rs`).
//! - Peers drop their connections to the original as soon as their log holds the copy's start, even
//!   uncommitted (`store/track_node_restarts_in_log.rs` and `PeerRegistry::is_superseded`).

use super::shared_raft_handles::LocalNode;
use crate::transport::{Lane, Refusal, Rejections, Request};
use futures_util::future::join_all;
use openraft::async_runtime::watch::WatchReceiver as _;
use quorate_domain::NodeId;
use quorate_membership::NodeStarted;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How long a node waits for its start to be recorded. A leader records or rejects it within a few rounds.
/// This is longer than two requests to a silent peer.
const RECORD_START_TIMEOUT: Duration = Duration::from_secs(6);

/// The delay before warning the operator. Running peers record a start within a second.
const WARN_AFTER: Duration = Duration::from_secs(10);
/// A running node responds within a few heartbeats.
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

    /// Logs advice for the operator if the node is still quarantined after [`WARN_AFTER`].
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

    /// Lets this node vote and store entries.
    pub(super) fn take_part(&self) {
        if !self.takes_part.send_replace(true) {
            self.local.raft.runtime_config().elect(true);
            tracing::info!("this node now votes and stores entries: no other copy can act in its place");
        }
    }

    /// Stops voting and storing entries until the cluster has recorded this start. A leader carries on,
    /// because a majority has accepted it by electing it.
    fn suspend(&self) {
        if !self.local.is_leader() && self.takes_part.send_replace(false) {
            self.local.raft.runtime_config().elect(false);
            tracing::warn!(
                "this node has stopped voting and storing entries: a leader reports that its disk lost entries"
            );
        }
    }

    /// Returns whether this node is the only voter according to its own log, which may be outdated.
    pub(super) fn votes_alone(&self) -> bool {
        let metrics = self.local.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.voter_ids().eq([self.local.id.get()])
    }

    /// Returns a leader's report that this node's disk has lost entries, unless the cluster records this
    /// start.
    ///
    /// A recorded start makes the report obsolete: it comes from a partitioned leader that knows neither of
    /// the start nor that it was deposed. The node does not take part while it waits, because a majority that
    /// includes it could overwrite committed entries.
    pub(super) async fn watch_for_lost_entries(&self, rejections: &Rejections) -> Refusal {
        let mut start_recorded = self.start_recorded.subscribe();
        loop {
            let refusal = rejections.lost_entries().await;
            if self.votes_alone() {
                // Only this node can have recorded its start, and yet there is another leader.
                return refusal;
            }
            if !*start_recorded.borrow() {
                self.suspend();
                let recorded = start_recorded.wait_for(|recorded| *recorded);
                if !matches!(tokio::time::timeout(RECORD_START_TIMEOUT, recorded).await, Ok(Ok(_))) {
                    return refusal;
                }
                self.take_part();
            }
            rejections.clear_lost_entries();
        }
    }
}

/// Returns whether the recorded start of the node differs from `start` and still responds at its address.
///
/// The copy checks this too. However, it may be unable to reach its original, or may have checked while the
/// original was paused.
pub(super) async fn original_responds(local: &LocalNode, start: &NodeStarted) -> bool {
    let known = {
        let members = local.state.membership.read();
        let other = members.get(start.node).filter(|known| known.boot != start.boot);
        other.map(|known| (known.boot, known.address().to_owned()))
    };
    let Some((boot, address)) = known else { return false };
    let probed = tokio::time::timeout(PROBE_TIMEOUT, local.links.probe(&address, Some(start.node))).await;
    matches!(probed, Ok(Ok(Some(peer))) if peer.boot == boot)
}

/// Returns whether a majority of the voters responds without `node`.
///
/// Once the copy's start is in the log, peers ignore the previous start. That one may still be running, and a
/// quorum may depend on it.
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
