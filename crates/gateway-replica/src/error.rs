//! Errors of consensus operations.

use quorate_membership::{Rejection, Unsuitable};

/// Why something could not be agreed on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    /// No leader was found, or no quorum answered; nothing was changed.
    #[error("no quorum of the cluster could be reached")]
    NoQuorum,
    /// Time ran out. It may have been applied, or may still be.
    #[error("the cluster did not answer in time; the change may still take effect")]
    TimedOut,
    /// This node is stopping.
    #[error("this node is stopping")]
    Stopped,
}

/// Why the membership was not changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotChanged {
    /// It could not be agreed on.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// The cluster does not take it.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The cluster does not write this yet.
    #[error("the cluster is at level {level}, and this needs level {needs}")]
    Level {
        /// The cluster's.
        level: u32,
        /// The lowest at which it is written.
        needs: u32,
    },
    /// A root was brought that cannot be one of the cluster.
    #[error(transparent)]
    Unsuitable(#[from] Unsuitable),
    /// Nodes that have to call each other anew would refuse.
    #[error("the cluster's authority has ended")]
    AuthorityEnded,
    /// The machine could not make what is needed for it.
    #[error("{0}")]
    Failed(String),
}

/// Why leadership did not go where it was to go.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotHandedOver {
    /// Against all others as much speaks as against the leader.
    #[error("no other node should lead instead")]
    NoHeir,
    /// It was tried, or could not be.
    #[error("{0}")]
    Failed(String),
}
