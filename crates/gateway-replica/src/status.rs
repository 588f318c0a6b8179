//! The status of the cluster and its members, as one node reports it.

use quorate_domain::NodeId;
use quorate_membership::{DiskUse, Membership, Presence, SILENT, Strength, Unfit};

/// How the cluster looks from one node.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct ClusterStatus {
    /// The cluster, as a hexadecimal number.
    pub cluster: String,
    /// The node that answers.
    pub node: NodeId,
    /// The leader it knows of.
    pub leader: Option<NodeId>,
    /// Its Raft term.
    pub term: u64,
    /// The last entry in its log.
    pub last_log: Option<u64>,
    /// The last entry it knows to be committed.
    pub committed: Option<u64>,
    /// The last entry it has applied.
    pub applied: Option<u64>,
    /// The last entry in its newest snapshot.
    pub snapshot: Option<u64>,
    /// The digest of all that it has applied and of what came of it; none before the first entry.
    pub history: Option<HistoryStatus>,
    /// Voters on which the same log had other outcomes, also those that are silent since.
    pub differs_from: Vec<NodeId>,
    /// Whether it takes part: not before the others know of its start, if its directory was copied or moved.
    pub takes_part: bool,
    /// Why it should not lead while another one can.
    pub unfit: Option<Unfit>,
    /// How full its disk is.
    pub disk: Option<DiskUse>,
    /// By how many milliseconds its clock is ahead of most others'. None without a majority.
    pub clock_skew_ms: Option<i64>,
    /// All members.
    pub members: Vec<MemberStatus>,
}

impl ClusterStatus {
    /// How the voters stand, as far as the node that answers hears them.
    #[must_use]
    pub fn strength(&self, table: &Membership) -> Strength {
        let is_heard = |member: &MemberStatus| {
            member.node == self.node || member.silent_ms.is_some_and(|silent| silent < SILENT.millis())
        };
        let voters = self.members.iter().filter(|member| member.is_voter);
        voters.map(|member| Presence::of(table, member.node, |_| is_heard(member))).collect()
    }
}

/// How far a node has come and what came of it: at the same index the same on every node.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct HistoryStatus {
    /// The last applied entry.
    pub applied: u64,
    /// SHA-256, hexadecimal.
    pub sha256: String,
}

/// One member of the cluster, as another sees it.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct MemberStatus {
    /// Its id.
    pub node: NodeId,
    /// Where its peers reach it.
    pub peer_address: String,
    /// Whether it votes; a learner follows without a vote.
    pub is_voter: bool,
    /// How many entries it is behind. Only the leader knows.
    pub lag: Option<u64>,
    /// Up to which entry its history was last found equal to that of the node that answers. None while it never was.
    pub equal_at: Option<u64>,
    /// For how many milliseconds the node that answers has heard nothing of it. None of itself, and while it never did.
    pub silent_ms: Option<u64>,
    /// By how many milliseconds its clock is ahead of that of the node that answers.
    pub clock_ahead_ms: Option<i64>,
    /// Why it says that it should not lead.
    pub unfit: Option<Unfit>,
    /// How full it says that its disk is.
    pub disk: Option<DiskUse>,
    /// How many requests it says are under way there.
    pub requests: Option<u64>,
}
