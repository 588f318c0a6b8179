//! The leader's view of each node's reachability and replication lag. Plans and the autopilot decide from it.

use crate::{Membership, Presence, UNREACHABLE_AFTER, Unfit, VoterCount};
use quorate_domain::{NodeId, Span};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Within so many entries of the end of the log, a node votes without holding it up.
pub const CAUGHT_UP_LAG: u64 = 1_000;

/// What the leader sees of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeView {
    /// Entries it lacks; `None` while nothing was heard of it.
    pub lag: Option<u64>,
    /// For how long nothing was heard of it.
    pub silent: Span,
    /// For how long it has been caught up; `None` if it is not.
    pub caught_up: Option<Span>,
}

impl NodeView {
    /// Whether it can be counted on now.
    #[must_use]
    pub fn is_reachable(&self) -> bool {
        self.silent < UNREACHABLE_AFTER
    }
}

/// What the leader sees of all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderView {
    /// Who leads.
    pub leader: NodeId,
    /// The voters in force; while they change, those before and those after.
    pub voters: BTreeSet<NodeId>,
    /// The members of Raft's group, the leader too.
    pub nodes: BTreeMap<NodeId, NodeView>,
    /// Who says that it should not lead, and why.
    pub unfit: BTreeMap<NodeId, Unfit>,
}

impl LeaderView {
    /// Whether a node can be counted on now.
    #[must_use]
    pub fn reaches(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(NodeView::is_reachable)
    }

    /// Counts these voters, as the leader sees them.
    #[must_use]
    pub fn count_voters(&self, table: &Membership, voters: &BTreeSet<NodeId>) -> VoterCount {
        voters.iter().map(|voter| Presence::of(table, *voter, |node| self.reaches(node))).collect()
    }

    pub(crate) fn silent(&self, node: NodeId) -> Span {
        self.nodes.get(&node).map_or(Span::default(), |peer| peer.silent)
    }
}
