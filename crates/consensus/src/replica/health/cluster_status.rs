//! What a node can tell about the cluster, for people and for tests.

use super::node_health::Health;
use crate::raft::Types;
use crate::state_machine::Fingerprint;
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
    /// What this node does in it.
    pub role: Role,
    /// The leader it knows of.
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
    /// Index of the last entry that is gone from the log.
    pub purged: Option<u64>,
    /// The fingerprint of all that was applied and of what came of it: at the same index the same on every node (I9).
    /// `None` until something is.
    pub history: Option<Fingerprint>,
    /// Voters on which the same log had other outcomes, also those that are silent since.
    pub differs_from: BTreeSet<NodeId>,
    /// Whether it takes part: not before the others know of its start, if its directory was copied or moved.
    pub takes_part: bool,
    /// Why it should not lead while another one can.
    pub unfit: Option<Unfit>,
    /// How full its disk is; `None` until it was looked at.
    pub disk: Option<DiskUse>,
    /// By how many milliseconds its clock is ahead of most others'; `None` without a majority.
    pub clock_skew_ms: Option<i64>,
    /// All members.
    pub peers: Vec<PeerStatus>,
}

/// What a node does.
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
    /// Where it listens for its peers.
    pub address: String,
    /// Whether it votes, before and after a change of membership that is under way.
    pub votes: bool,
    /// Entries it lacks, as the leader knows; `None` elsewhere, or while nothing was heard of it.
    pub lag: Option<u64>,
    /// Up to which index its history was last found equal to this node's; `None` of this node itself, and while it never was.
    pub equal_at: Option<u64>,
    /// For how long nothing was heard of it by this node; `None` of this node itself, and while nothing ever was.
    pub silent: Option<Span>,
    /// By how many milliseconds its clock is ahead of this node's, when it was heard last.
    pub clock_ahead_ms: Option<i64>,
    /// Why it says that it should not lead.
    pub unfit: Option<Unfit>,
    /// How full it says that its disk is.
    pub disk: Option<DiskUse>,
    /// How many requests it says are under way there.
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
        // A change counts once it is committed: until then, the old voters decide whether it comes about.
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
