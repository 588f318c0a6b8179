//! The status of the cluster and its members, as one node reports it.

use quorate_domain::NodeId;
use quorate_membership::{DiskUse, Membership, Presence, UNREACHABLE_AFTER, Unfit, VoterCount};

/// The cluster's status as seen by one node.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct ClusterStatus {
    /// The cluster id, in hexadecimal.
    pub cluster: String,
    /// The reporting node.
    pub node: NodeId,
    /// The leader, if the node knows one.
    pub leader: Option<NodeId>,
    /// The node's Raft term.
    pub term: u64,
    /// The index of the last entry in the node's log.
    pub last_log: Option<u64>,
    /// The index of the last entry that the node knows to be committed.
    pub committed: Option<u64>,
    /// The index of the last entry that the node has applied.
    pub applied: Option<u64>,
    /// The index of the last entry in the node's newest snapshot.
    pub snapshot: Option<u64>,
    /// The digest of the applied entries and their outcomes. `None` before the first entry.
    pub history: Option<HistoryStatus>,
    /// The voters that got different outcomes from the same log, including any that have since gone silent.
    pub differs_from: Vec<NodeId>,
    /// The ledger invariant that was broken in the last snapshot which this node wrote or loaded.
    pub broken_invariant: Option<String>,
    /// Whether the node participates in consensus. If its data directory was copied or moved, it waits until
    /// the other nodes know that it has started.
    pub takes_part: bool,
    /// The reason why the node should not lead while another node can.
    pub unfit: Option<Unfit>,
    /// The node's disk usage.
    pub disk: Option<DiskUse>,
    /// How far the node's clock is ahead of most other nodes' clocks, in milliseconds. `None` without a
    /// majority.
    pub clock_skew_ms: Option<i64>,
    /// All members.
    pub members: Vec<MemberStatus>,
}

impl ClusterStatus {
    /// Counts the voters by presence, judged by whether the reporting node has heard from them recently.
    #[must_use]
    pub fn strength(&self, table: &Membership) -> VoterCount {
        let is_reachable = |member: &MemberStatus| {
            member.node == self.node
                || member.silent_ms.is_some_and(|silent| silent < UNREACHABLE_AFTER.millis())
        };
        let voters = self.members.iter().filter(|member| member.is_voter);
        voters.map(|member| Presence::of(table, member.node, |_| is_reachable(member))).collect()
    }
}

/// The digest of a node's applied log. It is the same on every node at the same index (I9).
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct HistoryStatus {
    /// The index of the last applied entry.
    pub applied: u64,
    /// The SHA-256 digest, in hexadecimal.
    pub sha256: String,
}

/// One member's status as seen by the reporting node.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct MemberStatus {
    /// The member's node id.
    pub node: NodeId,
    /// The address at which peers reach the member.
    pub peer_address: String,
    /// Whether the member votes. A learner replicates the log without voting.
    pub is_voter: bool,
    /// The number of entries by which the member lags. Only the leader knows this.
    pub lag: Option<u64>,
    /// The index at which the member's applied-log digest last matched the reporting node's. `None` if it has
    /// never matched.
    pub equal_at: Option<u64>,
    /// Milliseconds since the reporting node last heard from the member. `None` for the reporting node
    /// itself, and for a member that it has never heard from.
    pub silent_ms: Option<u64>,
    /// How far the member's clock is ahead of the reporting node's, in milliseconds.
    pub clock_ahead_ms: Option<i64>,
    /// The reason that the member gives why it should not lead.
    pub unfit: Option<Unfit>,
    /// The disk usage that the member reports.
    pub disk: Option<DiskUse>,
    /// The number of requests in flight that the member reports.
    pub requests: Option<u64>,
}
