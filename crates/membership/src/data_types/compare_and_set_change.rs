//! The changes that operators and the autopilot make. They use compare-and-set, so that exactly the planned
//! change is applied (M4).
//!
//! The order of variants and fields is a stored format: add at the end, never reorder.

use crate::{AutopilotSettings, Requester};
use quorate_domain::{NodeId, Span};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A change that applies only if the membership is still at the revision for which it was planned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConditionalChange {
    /// The revision at which it was planned.
    pub expected: u64,
    /// The actor that requested it, with the reason.
    pub by: Requester,
    /// The change to make.
    pub change: Change,
}

/// A change to the nodes, the voters or the autopilot's settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Asks a node to finish its requests and stop serving.
    Drain {
        /// The node to drain.
        node: NodeId,
        /// How long its requests may continue.
        within: Option<Span>,
    },
    /// Returns a draining or drained node to service.
    Undrain {
        /// The node to undrain.
        node: NodeId,
    },
    /// Removes a node permanently, and sets the voters in the same step.
    Remove {
        /// The node to remove.
        node: NodeId,
        /// All voters after the change.
        voters: BTreeSet<NodeId>,
    },
    /// Marks a node to be replaced by one that joins later.
    Replace {
        /// The node to replace.
        node: NodeId,
        /// Which joining node may replace it.
        successor: Successor,
    },
    /// Sets the voters.
    Seat {
        /// All voters after the change.
        voters: BTreeSet<NodeId>,
    },
    /// Makes a node eligible to vote, and sets the voters.
    Promote {
        /// The node to promote.
        node: NodeId,
        /// All voters after the change.
        voters: BTreeSet<NodeId>,
    },
    /// Bars a node from voting until it is promoted, and sets the voters.
    Demote {
        /// The node to demote.
        node: NodeId,
        /// All voters after the change.
        voters: BTreeSet<NodeId>,
    },
    /// Replaces the autopilot's settings.
    Autopilot(AutopilotSettings),
    /// Records a request for a leadership transfer. The leader performs the transfer itself.
    HandOver(HandOver),
    /// Cancels a node's replacement.
    Stay {
        /// The node that was marked for replacement.
        node: NodeId,
    },
    /// Records an operator's confirmation that a removed node is no longer running.
    ConfirmOff {
        /// The removed node.
        node: NodeId,
    },
}

impl Change {
    /// Returns the new voters, if this change sets them.
    pub(crate) const fn voters(&self) -> Option<&BTreeSet<NodeId>> {
        match self {
            Self::Remove { voters, .. }
            | Self::Seat { voters }
            | Self::Promote { voters, .. }
            | Self::Demote { voters, .. } => Some(voters),
            Self::Drain { .. }
            | Self::Undrain { .. }
            | Self::Replace { .. }
            | Self::Stay { .. }
            | Self::ConfirmOff { .. }
            | Self::Autopilot(_)
            | Self::HandOver(_) => None,
        }
    }
}

/// The rule that selects the joining node that replaces a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Successor {
    /// A node that joins with the member's name or peer address.
    Namesake,
    /// The next node that joins.
    Anyone,
}

/// A leadership transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandOver {
    /// The current leader.
    pub from: NodeId,
    /// The next leader.
    pub to: NodeId,
}
