//! The identity that a node presents at every handshake, and its verification against the membership.

use crate::{Levels, Membership, StorageId, is_rolled_back};
use quorate_domain::{BootId, ClusterId, NodeId};
use serde::{Deserialize, Serialize};

/// The identity that a node presents to its peers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerIdentity {
    /// The node's cluster.
    pub cluster: ClusterId,
    /// The cluster's lineage, as the node knows it.
    pub lineage: u32,
    /// The node's id.
    pub node: NodeId,
    /// The id of its data directory.
    pub storage: StorageId,
    /// The directory's start count, including this start, plus [`crate::STARTS_PER_MOVE`] for each move.
    pub starts: u64,
    /// The id of this start.
    pub boot: BootId,
    /// The index of the last log entry on its disk.
    pub last_log: u64,
    /// The format levels that its binary supports.
    pub levels: Levels,
    /// The release of its binary.
    pub release: String,
    /// The `host:port` at which it has listened for peers since this start.
    pub address: String,
}

/// The reason why a [`PeerIdentity`] is rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum IdentityMismatch {
    /// The peer belongs to another cluster.
    #[error("it belongs to cluster {actual:016x}, not to {expected:016x}", actual = actual.get(), expected = expected.get())]
    Cluster {
        /// The peer's cluster.
        expected: ClusterId,
        /// The verifying node's cluster.
        actual: ClusterId,
    },
    /// The cluster was recovered without the peer.
    #[error("the cluster was recovered without this node: it is at lineage {actual}, not at {expected}")]
    Lineage {
        /// The peer's lineage.
        expected: u32,
        /// The verifying node's lineage.
        actual: u32,
    },
    /// The peer was removed.
    #[error("node {0} was removed from the cluster")]
    Removed(NodeId),
    /// The node id belongs to another data directory.
    #[error("node {node} has another data directory: {storage}")]
    OtherStorage {
        /// The node id that the peer claims.
        node: NodeId,
        /// The data directory that the cluster has recorded for it.
        storage: StorageId,
    },
    /// Another process has started with the same directory, or with a copy of it.
    #[error("another process has started with the data directory of node {0}, or with a copy of it")]
    Cloned(NodeId),
    /// The directory is older than the cluster's record of it.
    #[error(
        "the data directory of node {0} is older than the cluster's record of it: it was restored from an \
         old copy"
    )]
    RolledBack(NodeId),
    /// The peer's disk lacks entries that the leader knows it had stored.
    #[error(
        "the data directory of node {0} lacks entries that it had stored: it was restored from an old copy"
    )]
    LostEntries(NodeId),
    /// The peer's binary does not support the cluster's format level.
    #[error("the cluster is at format level {level}, but this node's binary supports levels {known}")]
    Level {
        /// The cluster's format level.
        level: u32,
        /// The levels that the peer's binary supports.
        known: Levels,
    },
}

/// Verifies a peer's identity against this replica's membership. This keeps a removed node, or a stale copy
/// of a data directory, from acting as a member (M2).
///
/// `is_gone` says that the peer has left both the table and Raft's configuration. `on_disk` is the last entry
/// that the leader knows to be on the peer's disk. A node that is not in the table yet is accepted, because
/// this replica may lag.
///
/// # Errors
/// The first mismatch that is found.
pub fn verify_peer(
    identity: &PeerIdentity,
    own: ClusterId,
    members: &Membership,
    (is_gone, on_disk): (bool, Option<u64>),
) -> Result<(), IdentityMismatch> {
    let node = identity.node;
    if identity.cluster != own {
        return Err(IdentityMismatch::Cluster { expected: identity.cluster, actual: own });
    }
    if identity.lineage < members.lineage() {
        return Err(IdentityMismatch::Lineage { expected: identity.lineage, actual: members.lineage() });
    }
    if is_gone {
        return Err(IdentityMismatch::Removed(node));
    }
    if !identity.levels.supports(members.level()) {
        return Err(IdentityMismatch::Level { level: members.level(), known: identity.levels });
    }
    let lacks_entries = on_disk.is_some_and(|known| identity.last_log < known);
    let Some(record) = members.get(node) else { return Ok(()) };
    if record.storage != identity.storage {
        return Err(IdentityMismatch::OtherStorage { node, storage: record.storage });
    }
    if is_rolled_back(identity.starts, record.starts) {
        return Err(IdentityMismatch::RolledBack(node));
    }
    if lacks_entries {
        return Err(IdentityMismatch::LostEntries(node));
    }
    if identity.starts == record.starts && identity.boot != record.boot {
        return Err(IdentityMismatch::Cloned(node));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::STARTS_PER_MOVE;
    use crate::membership_table::tests::{founded, identity};

    const CLUSTER: ClusterId = ClusterId::new(9);

    fn verified(change: impl FnOnce(&mut PeerIdentity)) -> Result<(), IdentityMismatch> {
        let mut peer = identity();
        change(&mut peer);
        verify_peer(&peer, CLUSTER, &founded(), (false, Some(100)))
    }

    #[test]
    fn a_member_is_accepted_before_and_after_a_restart() {
        assert_eq!(verified(|_| ()), Ok(()));
        assert_eq!(verified(|peer| (peer.starts, peer.boot) = (2, BootId::new(40))), Ok(()));
        assert_eq!(
            verified(|peer| (peer.starts, peer.boot) = (1 + STARTS_PER_MOVE, BootId::new(40))),
            Ok(())
        );
        assert_eq!(verified(|peer| peer.last_log = 101), Ok(()));
        assert_eq!(verified(|peer| peer.lineage = 2), Ok(()), "this replica is behind");
        assert_eq!(verified(|peer| peer.node = NodeId::new(2)), Ok(()), "this replica may lag behind");
    }

    #[test]
    fn each_identity_mismatch_has_its_own_error() {
        let (node, cluster) = (NodeId::new(1), ClusterId::new(8));
        let expected = IdentityMismatch::Cluster { expected: cluster, actual: CLUSTER };
        assert_eq!(verified(|peer| peer.cluster = cluster), Err(expected));
        let lineage = IdentityMismatch::Lineage { expected: 0, actual: 1 };
        assert_eq!(verified(|peer| peer.lineage = 0), Err(lineage));
        let storage = StorageId::new(100);
        let other = IdentityMismatch::OtherStorage { node, storage };
        assert_eq!(verified(|peer| peer.storage = StorageId::new(6)), Err(other));
        assert_eq!(verified(|peer| peer.boot = BootId::new(31)), Err(IdentityMismatch::Cloned(node)));
        assert_eq!(verified(|peer| peer.starts = 0), Err(IdentityMismatch::RolledBack(node)));
        assert_eq!(verified(|peer| peer.starts = STARTS_PER_MOVE), Err(IdentityMismatch::RolledBack(node)));
        assert_eq!(verified(|peer| peer.last_log = 99), Err(IdentityMismatch::LostEntries(node)));
        let known = Levels { min: 1, max: 1 };
        assert_eq!(
            verified(|peer| peer.levels = known),
            Err(IdentityMismatch::Level { level: Levels::OURS.max, known })
        );
        let gone = verify_peer(&identity(), CLUSTER, &founded(), (true, None));
        assert_eq!(gone, Err(IdentityMismatch::Removed(node)));
    }
}
