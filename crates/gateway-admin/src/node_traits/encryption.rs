//! The interface through which the admin API learns which encryption keys the nodes have.

use quorate_domain::{Name, NodeId};
use quorate_gateway_replica::BoxFuture;
use serde::{Deserialize, Serialize};

/// What a node reports about encryption at rest.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeKeys {
    /// The ids of its keys.
    pub keys: Vec<Name>,
    /// The key since whose introduction its log and snapshot hold nothing older.
    pub scrubbed_for: Option<Name>,
}

/// Asks members for their keys.
pub trait PeerKeys: Send + Sync + 'static {
    /// Returns a member's report, or the reason why there is none.
    fn keys_of(&self, node: NodeId) -> BoxFuture<'_, Result<NodeKeys, String>>;
}
