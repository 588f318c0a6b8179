//! What a node shows of itself at every handshake, and whether to believe it.

use crate::{Levels, Membership, StorageId, is_rolled_back};
use quorate_domain::{BootId, ClusterId, NodeId};
use serde::{Deserialize, Serialize};

/// What a member shows of itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerIdentity {
    /// Its cluster.
    pub cluster: ClusterId,
    /// The lineage of it that the node knows.
    pub lineage: u32,
    /// Its id.
    pub node: NodeId,
    /// Its data directory.
    pub storage: StorageId,
    /// How often that was started, this time included; more if it was [moved](crate::STARTS_PER_MOVE).
    pub starts: u64,
    /// This start.
    pub boot: BootId,
    /// The last entry of the log on its disk.
    pub last_log: u64,
    /// The levels its program knows.
    pub levels: Levels,
    /// The release of its program.
    pub release: String,
    /// Where it listens for its peers since this start, `host:port`.
    pub address: String,
}

/// Why a card is not believed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum IdentityMismatch {
    /// It is of another cluster.
    #[error("it belongs to cluster {actual:016x}, not to {expected:016x}", actual = actual.get(), expected = expected.get())]
    Cluster {
        /// The cluster of the card.
        expected: ClusterId,
        /// The cluster of whoever judges.
        actual: ClusterId,
    },
    /// It is of a cluster that was recovered without it.
    #[error("the cluster was recovered without this node: it is at lineage {actual}, not at {expected}")]
    Lineage {
        /// The lineage of the card.
        expected: u32,
        /// The lineage of whoever judges.
        actual: u32,
    },
    /// It was removed.
    #[error("node {0} was removed from the cluster")]
    Removed(NodeId),
    /// The id is that of another storage.
    #[error("node {node} has another data directory: {storage}")]
    OtherStorage {
        /// The node.
        node: NodeId,
        /// The storage that the cluster knows.
        storage: StorageId,
    },
    /// A copy of the directory has started since.
    #[error("another process has started with the data directory of node {0}, or with a copy of it")]
    Cloned(NodeId),
    /// The directory is older than what the cluster knows of it.
    #[error(
        "the data directory of node {0} is older than the cluster's record of it: it was restored from an \
         old copy"
    )]
    RolledBack(NodeId),
    /// The leader knows of entries on that disk which are there no more.
    #[error(
        "the data directory of node {0} lacks entries that it had stored: it was restored from an old copy"
    )]
    LostEntries(NodeId),
    /// Its program does not know what the cluster writes.
    #[error("the cluster is at format level {level}, but this node's binary supports levels {known}")]
    Level {
        /// The cluster's.
        level: u32,
        /// The program's.
        known: Levels,
    },
}

/// Whether a card can be believed, by what a member's replica knows. `on_disk` is the last entry that the leader knows to be on
/// the disk of that node; `is_gone` whether it is out of the table and out of Raft's membership. A node that the replica does not know yet can be.
///
/// # Errors
/// What does not fit.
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
    use crate::state_machine::tests::{founded, identity};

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
