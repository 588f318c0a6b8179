//! The identity file of a data directory. Each change is durable before any peer can learn of it (M2).

use crate::codec::{self, Kind};
use crate::host::{Disk, Host, replace_file};
use crate::store_error::StoreError;
use quorate_domain::{ClusterId, NodeId};
use quorate_membership::StorageId;
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;
use std::path::Path;

const FILE: &str = "identity";

/// A file that exists while a directory is being restored. Until there is an identity, everything beside it
/// belongs to that unfinished restore.
pub(crate) const RESTORE_MARKER: &str = "restoring";

/// The identity of a data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The random id of the directory.
    pub storage: StorageId,
    /// The node's identity in its cluster, once it has founded or joined one.
    pub place: Option<ClusterIdentity>,
    /// The number of starts on this directory, plus [`quorate_membership::STARTS_PER_MOVE`] for each move. A
    /// start is counted before any peer learns of it.
    pub starts: u64,
}

/// A node's identity in its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterIdentity {
    /// The cluster.
    pub cluster: ClusterId,
    /// The node's id.
    pub node: NodeId,
    /// Whether this directory founded the cluster.
    pub founder: bool,
    /// The lineage in which the node joined or was recovered. It is stored here because the replicated state
    /// reaches it only at the end of an old log.
    pub lineage: u32,
}

impl Identity {
    /// Reads the identity of a data directory. Returns `None` if it has none yet.
    ///
    /// # Errors
    /// Fails if the file cannot be read or was not written by Quorate.
    pub fn load(dir: &Path) -> Result<Option<Self>, StoreError> {
        Self::load_from(&*Host::machine().disk, dir)
    }

    /// Deletes the identity of a directory that has not joined a cluster yet. A machine image may contain
    /// such a directory, and each copy must become a different node.
    ///
    /// # Errors
    /// Fails if the file cannot be removed.
    pub fn forget(dir: &Path) -> Result<(), StoreError> {
        let file = dir.join(FILE);
        match std::fs::remove_file(&file) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(StoreError::from_io(&file, &error)),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    pub(crate) fn load_from(disk: &dyn Disk, dir: &Path) -> Result<Option<Self>, StoreError> {
        let path = dir.join(FILE);
        match disk.open(&path).and_then(|file| file.read(0, file.size()?)) {
            Ok(bytes) => codec::decode(Kind::Identity, &bytes)
                .map(Some)
                .map_err(|error| StoreError::from_codec(&path, &error)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(StoreError::from_io(&path, &error)),
        }
    }

    /// Writes the identity and waits until it is on the disk.
    pub(crate) fn store(&self, disk: &dyn Disk, dir: &Path) -> Result<(), StoreError> {
        replace_file(disk, dir, FILE, &codec::encode(Kind::Identity, self))
    }
}
