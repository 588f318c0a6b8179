//! The interface through which a node with an empty data directory founds or joins a cluster.

use quorate_domain::{ClusterId, NodeId, Secret};
use quorate_gateway_replica::BoxFuture;
use quorate_membership::JoinToken;

/// The bootstrap operations of a node. They are called only while it is not in a cluster.
pub trait Setup: Send + Sync + 'static {
    /// Returns the secret that `init` and `join` require, if there is one.
    ///
    /// # Errors
    /// One is required, and cannot be read.
    fn bootstrap_secret(&self) -> Result<Option<Secret<String>>, SetupError> {
        Ok(None)
    }

    /// Founds a cluster with this node as its only member.
    fn init(&self) -> BoxFuture<'_, Result<Initialised, SetupError>>;

    /// Joins the cluster that the token names.
    fn join(&self, token: JoinToken) -> BoxFuture<'_, Result<NodeId, SetupError>>;
}

/// A cluster that has just been founded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Initialised {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// The node that founded it.
    pub node: NodeId,
    /// The first admin key, which is shown only once.
    pub admin_token: Secret<String>,
}

/// An error in founding or joining a cluster.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SetupError {
    /// The node is already in a cluster.
    #[error("this node already belongs to a cluster")]
    AlreadyMember,
    /// The node could not join through any seed address.
    #[error("could not join a cluster: {cause}")]
    NoAnswer {
        /// The reason for the failure.
        cause: String,
        /// A hint for the operator.
        next: &'static str,
    },
    /// The node could not start.
    #[error("the node could not start: {0}")]
    Failed(String),
}
