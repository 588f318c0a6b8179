//! What may be asked of the membership, and what comes of it.
//!
//! The order of variants and fields is a stored format: add at the end, never reorder.

use crate::{
    Certificate, ConditionalChange, NewToken, PlanId, Profile, Rejection, Report, Root, RootId, StorageId,
    TokenId,
};
use quorate_domain::{BootId, ClusterId, NodeId};
use serde::{Deserialize, Serialize};

/// A change to the membership.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Enters the first node of a new cluster.
    Found(Founding),
    /// Gives a fresh node an id. The same storage is given the same one, if it is that node which asks.
    Admit(Admission),
    /// A node says that it started, or that it listens elsewhere now.
    Introduce(NodeStarted),
    /// Makes a join token.
    CreateToken(NewToken),
    /// Takes a join token back.
    WithdrawToken {
        /// The token.
        token: TokenId,
    },
    /// A node says which certificate it holds from now on.
    Certify {
        /// The node.
        node: NodeId,
        /// What it holds now.
        certificate: Certificate,
    },
    /// A node says that it trusts a root from now on.
    Trust {
        /// The node.
        node: NodeId,
        /// The root.
        root: RootId,
    },
    /// Begins to replace the root.
    Rotate {
        /// The one that comes.
        root: Root,
    },
    /// Raises the level of what is written. It never goes back.
    Raise {
        /// What it is.
        from: u32,
        /// What it is to be.
        to: u32,
        /// Who wants it.
        actor: String,
        /// Why.
        reason: Option<String>,
    },
    /// A change by an operator or by the autopilot. Retried as an operation with an id: its compare-and-set succeeds once.
    Change(ConditionalChange),
    /// A node says how far its drain is.
    Report {
        /// The node.
        node: NodeId,
        /// The start of it that says so.
        boot: BootId,
        /// How far.
        report: Report,
    },
    /// The cluster has lost its quorum for good and goes on from the copy of one node, in the next lineage.
    Recover(Recovery),
    /// Another cluster begins with a copy of this one's state.
    Refound(Founding),
}

impl Command {
    /// The lowest level of a cluster in which it may be written (docs/adr/0025-levels.md).
    #[must_use]
    pub const fn level(&self) -> u32 {
        match self {
            Self::Found(_)
            | Self::Admit(_)
            | Self::Introduce(_)
            | Self::CreateToken(_)
            | Self::WithdrawToken { .. }
            | Self::Certify { .. }
            | Self::Trust { .. }
            | Self::Raise { .. }
            | Self::Change(_)
            | Self::Report { .. }
            | Self::Recover(_)
            | Self::Refound(_) => 1,
            Self::Rotate { .. } => 2,
        }
    }

    /// Whether applying it twice is the same as applying it once, so that retries need no operation id.
    #[must_use]
    pub const fn is_idempotent(&self) -> bool {
        match self {
            Self::Found(_)
            | Self::Admit(_)
            | Self::Introduce(_)
            | Self::CreateToken(_)
            | Self::Certify { .. }
            | Self::Trust { .. }
            | Self::Rotate { .. }
            | Self::Raise { .. }
            | Self::Report { .. }
            | Self::Recover(_)
            | Self::Refound(_) => true,
            // The second time there is nothing left to take out, or another revision.
            Self::Change(_) | Self::WithdrawToken { .. } => false,
        }
    }
}

/// The first node of a new cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    /// The cluster, drawn at random by the founder.
    pub cluster: ClusterId,
    /// The founder's storage.
    pub storage: StorageId,
    /// What it says of itself.
    pub profile: Profile,
    /// The root of its authority.
    pub root: Root,
    /// How often its directory was started.
    pub starts: u64,
    /// This start.
    pub boot: BootId,
}

/// A cluster that goes on from one copy of its state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    /// The node whose copy it is. It is the only member from now on.
    pub keeper: NodeId,
    /// The plan that says so. The same plan changes nothing twice.
    pub plan: PlanId,
}

/// A fresh node that asks for a place, or a member whose certificate has run out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// The token it showed. Whoever proposes this has compared the secret.
    pub token: TokenId,
    /// Its storage.
    pub storage: StorageId,
    /// What it says of itself.
    pub profile: Profile,
    /// The public half of the key that it wants a certificate for.
    pub key: [u8; 32],
}

/// A member that started, or moved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStarted {
    /// The member.
    pub node: NodeId,
    /// Its storage.
    pub storage: StorageId,
    /// How often its directory was started, this time included.
    pub starts: u64,
    /// This start.
    pub boot: BootId,
    /// What it says of itself.
    pub profile: Profile,
}

/// What came of a change to the membership.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The cluster exists, and this is its name.
    Founded(ClusterId),
    /// The node has this id.
    Admitted(NodeId),
    /// It is as was asked.
    Done,
    /// It was not done.
    Rejected(Rejection),
}
