//! The leader's view of each node's reachability and replication lag. Plans and the autopilot decide from it.

use crate::{Membership, Presence, UNREACHABLE_AFTER, Unfit, VoterCount};
use quorate_domain::{NodeId, Span};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A node that lags by fewer entries than this is caught up: it can vote without delaying commits.
pub const CAUGHT_UP_LAG: u64 = 1_000;

/// The leader's view of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeView {
    /// The number of entries that the node lacks, or `None` if it has not responded yet.
    pub lag: Option<u64>,
    /// The time since the leader's last contact with the node.
    pub silent: Span,
    /// How long the node has been caught up, or `None` if it is not.
    pub caught_up: Option<Span>,
}

impl NodeView {
    /// Returns whether the last contact was within [`UNREACHABLE_AFTER`].
    #[must_use]
    pub fn is_reachable(&self) -> bool {
        self.silent < UNREACHABLE_AFTER
    }
}

/// The leader's view of the whole cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderView {
    /// The leader's own id.
    pub leader: NodeId,
    /// The voters of Raft's configuration. During a change, these are both the old and the new voters.
    pub voters: BTreeSet<NodeId>,
    /// All members of Raft's group, including the leader.
    pub nodes: BTreeMap<NodeId, NodeView>,
    /// The nodes that report being unfit to lead, with their reasons.
    pub unfit: BTreeMap<NodeId, Unfit>,
}

impl LeaderView {
    /// Returns whether a node is in Raft's group and reachable.
    #[must_use]
    pub fn reaches(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(NodeView::is_reachable)
    }

    /// Counts how many of `voters` are reachable, and how many of those are staying.
    #[must_use]
    pub fn count_voters(&self, table: &Membership, voters: &BTreeSet<NodeId>) -> VoterCount {
        voters.iter().map(|voter| Presence::of(table, *voter, |node| self.reaches(node))).collect()
    }

    pub(crate) fn silent(&self, node: NodeId) -> Span {
        self.nodes.get(&node).map_or(Span::default(), |peer| peer.silent)
    }
}
