//! A node's view of the cluster, for operators and tests.

use super::disk_and_clock_health_of_nodes::Health;
use crate::raft_types::Types;
use crate::replicated_state::Fingerprint;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::{RaftMetrics, ServerState};
use quorate_domain::{ClusterId, NodeId, Span};
use quorate_membership::{DiskUse, Unfit};
use serde::Serialize;
use std::collections::BTreeSet;

/// A node's view of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub struct Status {
    /// This node.
    pub node: NodeId,
    /// The cluster.
    pub cluster: ClusterId,
    /// This node's role in Raft.
    pub role: Role,
    /// The leader that this node knows of.
    pub leader: Option<NodeId>,
    /// The current term.
    pub term: u64,
    /// Index of the last entry in the log.
    pub last_log: u64,
    /// Index of the last entry known to be committed.
    pub committed: u64,
    /// Index of the last applied entry.
    pub applied: u64,
    /// Index of the last entry in the newest snapshot.
    pub snapshot: Option<u64>,
    /// Index of the last entry purged from the log.
    pub purged: Option<u64>,
    /// The digest of all applied entries and their outcomes. It is equal on all nodes at the same index (I9).
    /// `None` before the first entry.
    pub history: Option<Fingerprint>,
    /// The voters whose digest last differed from this node's, including those that are now silent.
    pub differs_from: BTreeSet<NodeId>,
    /// The ledger invariant that was broken in the last snapshot which this node wrote or loaded.
    pub broken_invariant: Option<String>,
    /// Whether this node votes and stores entries. After its directory was copied or moved, it does so only
    /// once its start is recorded.
    pub takes_part: bool,
    /// The reason why this node should not lead while another can.
    pub unfit: Option<Unfit>,
    /// This node's disk use. `None` before the first measurement.
    pub disk: Option<DiskUse>,
    /// How far this node's clock is ahead of the median, in milliseconds. `None` without a majority of at
    /// least three clocks.
    pub clock_skew_ms: Option<i64>,
    /// All members.
    pub peers: Vec<PeerStatus>,
}

/// A node's role in Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Decides the order of the log.
    Leader,
    /// Votes and follows.
    Follower,
    /// Stands for election.
    Candidate,
    /// Follows without a vote.
    Learner,
    /// Is stopping.
    Stopped,
}

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub struct PeerStatus {
    /// The node.
    pub node: NodeId,
    /// Its peer address.
    pub address: String,
    /// Whether it is a committed voter. During a change of voters, it must be in both the old and the new
    /// set.
    pub votes: bool,
    /// The number of entries that it lacks. `None` except on the leader, and before its first response.
    pub lag: Option<u64>,
    /// The index at which its digest last equalled this node's. `None` for this node, and if it never did.
    pub equal_at: Option<u64>,
    /// The time since it last responded to this node's poll. `None` for this node, and if it never did.
    pub silent: Option<Span>,
    /// How far its clock was ahead of this node's at the last poll, in milliseconds.
    pub clock_ahead_ms: Option<i64>,
    /// The reason that it gives for not leading.
    pub unfit: Option<Unfit>,
    /// The disk use that it reports.
    pub disk: Option<DiskUse>,
    /// The number of requests in flight that it reports.
    pub requests: Option<u64>,
}

impl From<ServerState> for Role {
    fn from(state: ServerState) -> Self {
        match state {
            ServerState::Learner => Self::Learner,
            ServerState::Follower => Self::Follower,
            ServerState::Candidate => Self::Candidate,
            ServerState::Leader => Self::Leader,
            ServerState::Shutdown => Self::Stopped,
        }
    }
}

impl Health {
    /// Returns this node's view of the cluster.
    pub(crate) fn status(&self, takes_part: bool) -> Status {
        let metrics = self.local.raft.metrics();
        let raft = metrics.borrow_watched();
        let (peers, differs_from) = (self.peers_in(&raft), self.digests.borrow().differing());
        let (now, stats) = (self.local.clock.mono(), self.stats.lock());
        Status {
            node: self.local.id,
            cluster: self.local.cluster,
            role: raft.state.into(),
            leader: raft.current_leader.map(NodeId::new),
            term: raft.current_term,
            last_log: raft.last_log_index.unwrap_or(0),
            committed: raft.local_committed.map_or(0, |id| id.index),
            applied: raft.last_applied.map_or(0, |id| id.index),
            snapshot: raft.snapshot.map(|id| id.index),
            purged: raft.purged.map(|id| id.index),
            history: self.local.state.log_digest(),
            differs_from,
            broken_invariant: self.local.state.broken_invariant(),
            takes_part,
            unfit: stats.unfit(now, &self.limits),
            disk: stats.disk,
            clock_skew_ms: stats.skew_ms,
            peers,
        }
    }

    /// Returns the status of each member, including this node.
    pub(crate) fn peers(&self) -> Vec<PeerStatus> {
        self.peers_in(&self.local.raft.metrics().borrow_watched())
    }

    /// Returns the status of each member as of `raft`.
    pub(crate) fn peers_in(&self, raft: &RaftMetrics<Types>) -> Vec<PeerStatus> {
        let last_log = raft.last_log_index.unwrap_or(0);
        let membership = &raft.membership_config;
        // Use the committed membership. Until a change is committed, the old voters decide whether it
        // happens.
        let committed = raft.committed_membership_config.get_joint_config();
        let votes = |id: &u64| !committed.is_empty() && committed.iter().all(|voters| voters.contains(id));
        let lag = |id: &u64| {
            let matching = raft.replication.as_ref()?.get(id)?.as_ref()?;
            Some(last_log.saturating_sub(matching.index))
        };
        let digests = self.digests.borrow().clone();
        let (now, stats) = (self.local.clock.mono(), self.stats.lock());
        let peers = membership.nodes().map(|(id, peer)| {
            let sample = stats.last(NodeId::new(*id));
            PeerStatus {
                node: NodeId::new(*id),
                address: peer.address.clone(),
                votes: votes(id),
                lag: lag(id),
                equal_at: digests.equal_at(NodeId::new(*id)),
                silent: sample.map(|sample| Span::of(now.since(sample.at))),
                clock_ahead_ms: sample.map(|sample| sample.ahead_ms),
                unfit: sample.and_then(|sample| sample.pulse.unfit),
                disk: sample.and_then(|sample| sample.pulse.disk),
                requests: match sample {
                    Some(sample) => sample.pulse.requests,
                    None => stats.requests().filter(|_| *id == self.local.id.get()),
                },
            }
        });
        peers.collect()
    }
}
