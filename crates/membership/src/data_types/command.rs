//! The commands that change the membership, and their outcomes.
//!
//! The order of variants and fields is a stored format: add at the end, never reorder.

use crate::{
    Certificate, ConditionalChange, NewToken, PlanId, Profile, Rejection, Report, Root, RootId, StorageId,
    TokenId,
};
use quorate_domain::{BootId, ClusterId, NodeId};
use serde::{Deserialize, Serialize};

/// A command that the log carries to [`Membership::apply`](crate::Membership::apply).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Creates a cluster with its first node.
    Found(Founding),
    /// Assigns an id to a joining node. A node that asks again with the same data directory gets the same id.
    Admit(Admission),
    /// Records that a node has started, or that its address has changed.
    Introduce(NodeStarted),
    /// Creates a join token.
    CreateToken(NewToken),
    /// Withdraws a join token.
    WithdrawToken {
        /// The token to withdraw.
        token: TokenId,
    },
    /// Records a node's new certificate.
    Certify {
        /// The reporting node.
        node: NodeId,
        /// The certificate that it now holds.
        certificate: Certificate,
    },
    /// Records that a node now trusts a root.
    Trust {
        /// The reporting node.
        node: NodeId,
        /// The root that it trusts.
        root: RootId,
    },
    /// Begins a rotation of the root certificate.
    Rotate {
        /// The new root.
        root: Root,
    },
    /// Raises the cluster's format level. The level is never lowered.
    Raise {
        /// The current level.
        from: u32,
        /// The new level.
        to: u32,
        /// The actor that requested it.
        actor: String,
        /// The reason that the actor gave.
        reason: Option<String>,
    },
    /// Applies a change by an operator or the autopilot. Retries need an operation id, because the
    /// compare-and-set succeeds only once.
    Change(ConditionalChange),
    /// Records the progress of a node's drain.
    Report {
        /// The reporting node.
        node: NodeId,
        /// The start of the node that sent the report.
        boot: BootId,
        /// The progress.
        report: Report,
    },
    /// Continues a cluster that has lost its quorum permanently from one node's copy, in the next lineage.
    Recover(Recovery),
    /// Creates a new cluster from a copy of this cluster's state.
    Refound(Founding),
}

impl Command {
    /// Returns the lowest format level at which it may be written (docs/adr/0025-levels.md).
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

    /// Returns whether applying it twice equals applying it once, so that retries need no operation id.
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
            // A retry would be rejected, because the revision has changed or the token is gone.
            Self::Change(_) | Self::WithdrawToken { .. } => false,
        }
    }
}

/// The data that creates a cluster with its first node, the founder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    /// The cluster's id, which the founder draws at random.
    pub cluster: ClusterId,
    /// The founder's data directory.
    pub storage: StorageId,
    /// The founder's profile.
    pub profile: Profile,
    /// The first root of the certificate authority.
    pub root: Root,
    /// How often the founder's directory has been started.
    pub starts: u64,
    /// The id of the founder's current start.
    pub boot: BootId,
}

/// A forced recovery from one node's copy of the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    /// The node that holds the copy. It becomes the only member.
    pub keeper: NodeId,
    /// The recovery plan. Repeating the latest plan changes nothing.
    pub plan: PlanId,
}

/// A join request from a new node, or from a member whose certificate has expired.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// The token that the node presented. The proposer has already verified its secret.
    pub token: TokenId,
    /// The node's data directory.
    pub storage: StorageId,
    /// The node's profile.
    pub profile: Profile,
    /// The public key for which it wants a certificate.
    pub key: [u8; 32],
}

/// A member's report that it has started, or has changed its address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStarted {
    /// The member's id.
    pub node: NodeId,
    /// Its data directory.
    pub storage: StorageId,
    /// How often the directory has been started, including this time.
    pub starts: u64,
    /// The id of this start.
    pub boot: BootId,
    /// Its current profile.
    pub profile: Profile,
}

/// The result of a [`Command`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The cluster exists, and has this id.
    Founded(ClusterId),
    /// The node is a member, and has this id.
    Admitted(NodeId),
    /// The command was applied, or its effect was already in place.
    Done,
    /// The command was rejected.
    Rejected(Rejection),
}
