//! Errors of consensus operations.

use quorate_membership::{Rejection, RootImportError};

/// The reason why a consensus operation did not complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    /// No leader was found, or no quorum responded. Nothing was changed.
    #[error("cannot reach a quorum of the cluster")]
    NoQuorum,
    /// The operation timed out. The change may have been applied, or may still be.
    #[error("timed out waiting for the cluster; the change may still take effect")]
    TimedOut,
    /// This node is shutting down.
    #[error("this node is stopping")]
    Stopped,
}

/// The reason why a membership change failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// Consensus was unavailable.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// The cluster rejected the change.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The cluster's format level is too low for the change.
    #[error("this change needs format level {needs}, but the cluster is at level {level}")]
    Level {
        /// The cluster's format level.
        level: u32,
        /// The lowest format level that supports the change.
        needs: u32,
    },
    /// The supplied root certificate cannot serve as the cluster's root.
    #[error(transparent)]
    Unsuitable(#[from] RootImportError),
    /// The cluster's certificate authority has expired, so nodes would reject each other on reconnecting.
    #[error("the cluster's certificate authority has expired")]
    AuthorityEnded,
    /// Any other failure, such as being unable to generate a token or a certificate.
    #[error("{0}")]
    Failed(String),
}

/// The reason why a leadership transfer failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    /// There is no transfer target: no other voter is better suited than the leader.
    #[error("no other node is better suited to lead")]
    NoHeir,
    /// The transfer failed or could not be started.
    #[error("{0}")]
    Failed(String),
}
