//! A change that operators and the autopilot make, by compare-and-set: what was planned is what is applied.
//!
//! The order of variants and fields is a stored format: add at the end, never reorder.

use crate::{AutopilotSettings, Requester};
use quorate_domain::{NodeId, Span};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A change, made if the membership is still what it was planned for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConditionalChange {
    /// The revision it was planned at.
    pub expected: u64,
    /// Who asks for it, and why.
    pub by: Requester,
    /// What.
    pub change: Change,
}

/// What changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// A node leaves its work.
    Drain {
        /// The node.
        node: NodeId,
        /// For how long requests may go on.
        within: Option<Span>,
    },
    /// It takes work again.
    Undrain {
        /// The node.
        node: NodeId,
    },
    /// A node leaves for good, and these vote from now on.
    Remove {
        /// The node.
        node: NodeId,
        /// Who votes from now on.
        voters: BTreeSet<NodeId>,
    },
    /// A node is to be replaced by one that comes.
    Replace {
        /// The node.
        node: NodeId,
        /// By whom.
        successor: Successor,
    },
    /// These vote from now on.
    Seat {
        /// All of them.
        voters: BTreeSet<NodeId>,
    },
    /// A node may vote; these do from now on.
    Promote {
        /// The node.
        node: NodeId,
        /// Who votes from now on.
        voters: BTreeSet<NodeId>,
    },
    /// A node may not vote until it is promoted; these do from now on.
    Demote {
        /// The node.
        node: NodeId,
        /// Who votes from now on.
        voters: BTreeSet<NodeId>,
    },
    /// The autopilot goes by these.
    Autopilot(AutopilotSettings),
    /// Another node is to lead. The log only keeps who wanted it; the leader does it.
    HandOver(HandOver),
    /// A node that was to be replaced is not any more.
    Stay {
        /// The node.
        node: NodeId,
    },
    /// Somebody has seen to it that a node which was removed runs nowhere any more.
    ConfirmOff {
        /// The node.
        node: NodeId,
    },
}

impl Change {
    /// Who votes from now on, if that changes.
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

/// Which newcomer takes a node's place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Successor {
    /// The one that comes with its name or its address.
    Namesake,
    /// Whoever comes next.
    Anyone,
}

/// Leadership that goes from one node to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandOver {
    /// Who leads.
    pub from: NodeId,
    /// Who is to lead.
    pub to: NodeId,
}
