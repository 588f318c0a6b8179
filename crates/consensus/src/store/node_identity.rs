//! Who this data directory is. Written once, durably, before anybody else can know it.

use crate::codec::{self, Kind};
use crate::host::{Disk, Host, replace_file};
use crate::store_error::StoreError;
use quorate_domain::{ClusterId, NodeId};
use quorate_membership::StorageId;
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;
use std::path::Path;

const FILE: &str = "identity";

/// A file that is there while a directory is restored: until there is an identity, all beside it is a part of that.
pub(crate) const RESTORE_MARKER: &str = "restoring";

/// The identity of a data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The directory itself.
    pub storage: StorageId,
    /// Its place in a cluster, once it has one.
    pub place: Option<ClusterIdentity>,
    /// How often a node was started on it, and [more](quorate_membership::MOVED) when it had been moved. Counted before anybody hears of the start.
    pub starts: u64,
}

/// A place in a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterIdentity {
    /// The cluster.
    pub cluster: ClusterId,
    /// The id in it.
    pub node: NodeId,
    /// Whether this directory founded the cluster.
    pub founder: bool,
    /// The lineage in which it was given the place, or went on with it: the replica comes to it only at the end of an old log.
    pub lineage: u32,
}

impl Identity {
    /// Reads the identity of a data directory; `None` if it has none yet.
    ///
    /// # Errors
    /// When the file cannot be read or is not ours.
    pub fn load(dir: &Path) -> Result<Option<Self>, StoreError> {
        Self::load_from(&*Host::machine().disk, dir)
    }

    /// Forgets who a directory is that has no place in a cluster yet, as a machine image may have it: each copy is somebody else.
    ///
    /// # Errors
    /// When the file cannot be removed.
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
