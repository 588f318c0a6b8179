//! Creates a new cluster from a backup file, as the data directory of one new node.
//!
//! The directory is written in place, because it may be a mount point or its parent may not be writable. A
//! marker file is written first and the identity last, so that no node starts on a partial restore.

use super::backup_file::Backup;
use super::error::RecoveryError;
use super::plan_text;
use super::read_data_dir::{RAFT, SNAPSHOTS};
use super::recovery_entries::{self, Survivor};
use crate::host::{self, Host};
use crate::store::{ClusterIdentity, Database, Identity, LOG, META, RESTORE_MARKER, Snapshots, StoredLog};
use crate::store_error::StoreError;
use crate::trust::{self, CERTIFICATE_LIFETIME, KeyMaterial, Keyring, Lifetime};
use quorate_domain::{BootId, Clock, ClusterId, LogTime, Name, NodeId};
use quorate_membership::{FIRST_LINEAGE, Founding, Levels, Profile, StorageId};
use std::fs::{File, Permissions, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The name and address of the new cluster's first node.
#[derive(Clone, Debug)]
pub struct RestoreOptions {
    /// The node's name.
    pub name: Name,
    /// The node's peer address, `host:port`.
    pub peer_address: String,
}

/// The result of a restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    /// The new cluster.
    pub cluster: String,
    /// Its first node.
    pub node: NodeId,
    /// The cluster that the backup came from.
    pub from_cluster: String,
    /// The log time of the state, formatted in UTC.
    pub log_time: String,
    /// The number of the backup's sessions. None is live any more, and their grants are in doubt.
    pub sessions: usize,
}

/// Creates the data directory of a new single-node cluster from a backup file.
///
/// # Errors
/// Fails if the file cannot be used, or if the directory is not empty or cannot be written.
pub fn restore(
    file: &Path,
    dir: &Path,
    options: RestoreOptions,
    clock: &Arc<dyn Clock>,
) -> Result<Restored, RecoveryError> {
    let backup = Backup::read(file)?;
    let restoring = RestoreInProgress::begin(dir)?;
    let initial = InitialState::new(&backup, options, clock.wall())?;
    initial.write(dir, &backup, clock)?;
    restoring.finish()?;
    Ok(Restored {
        cluster: plan_text::hex(initial.founding.cluster.get()),
        node: initial.node,
        from_cluster: plan_text::hex(backup.head.cluster.get()),
        log_time: plan_text::time(backup.head.at),
        sessions: backup.state.ledger.read().sessions().count(),
    })
}

/// A locked directory that is being restored.
struct RestoreInProgress<'a> {
    dir: &'a Path,
    lock: File,
}

impl<'a> RestoreInProgress<'a> {
    /// Creates and locks the directory, and removes the remains of an interrupted restore.
    fn begin(dir: &'a Path) -> Result<Self, RecoveryError> {
        let io = |error: io::Error| StoreError::from_io(dir, &error);
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(io)?;
        let lock = File::open(dir).map_err(io)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(StoreError::Locked { dir: dir.to_owned() }.into()),
            Err(TryLockError::Error(error)) => return Err(io(error).into()),
        }
        let left = contents(dir).map_err(io)?;
        let was_cut_short = dir.join(RESTORE_MARKER).exists() && Identity::load(dir)?.is_none();
        if !left.is_empty() && !was_cut_short {
            return Err(RecoveryError::NotEmpty { dir: dir.to_owned() });
        }
        // The state holds secrets.
        lock.set_permissions(Permissions::from_mode(0o700)).map_err(io)?;
        File::create(dir.join(RESTORE_MARKER)).and_then(|_| lock.sync_all()).map_err(io)?;
        left.iter()
            .filter(|item| !item.ends_with(RESTORE_MARKER))
            .try_for_each(|item| remove(item))
            .map_err(io)?;
        Ok(Self { dir, lock })
    }

    fn finish(self) -> Result<(), StoreError> {
        let finished = || {
            std::fs::remove_file(self.dir.join(RESTORE_MARKER))?;
            self.lock.sync_all()?;
            // Sync the parent, because the directory itself may be new. Skip a parent that this user may not
            // read.
            match File::open(self.dir.join("..")) {
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
                around => around?.sync_all(),
            }
        };
        finished().map_err(|error| StoreError::from_io(self.dir, &error))
    }
}

/// Lists a directory, except for the `lost+found` of an empty file system.
fn contents(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let items = std::fs::read_dir(dir)?.map(|item| Ok(item?.path()));
    items.filter(|item| !item.as_ref().is_ok_and(|path| path.ends_with("lost+found"))).collect()
}

fn remove(item: &Path) -> io::Result<()> {
    if item.is_dir() { std::fs::remove_dir_all(item) } else { std::fs::remove_file(item) }
}

/// The identity, keys and log of the new node.
struct InitialState {
    node: NodeId,
    founding: Founding,
    keys: KeyMaterial,
    log: StoredLog,
}

impl InitialState {
    fn new(backup: &Backup, options: RestoreOptions, now: LogTime) -> Result<Self, RecoveryError> {
        let cluster = ClusterId::new(random()?);
        let root = trust::root(cluster, &generate_key()?, now).map_err(|error| certificate(&error))?;
        let profile = Profile {
            name: Some(options.name),
            zone: None,
            peer_address: options.peer_address.clone(),
            admin_address: String::new(),
            release: env!("CARGO_PKG_VERSION").to_owned(),
            levels: Levels::OURS,
        };
        let storage = StorageId::new(random()?);
        let founding = Founding { cluster, storage, profile, root, starts: 0, boot: BootId::default() };
        let node = recovery_entries::fresh_id(&backup.state, founding.clone());
        let last = backup.last;
        let survivor = Survivor { node, address: options.peer_address, last, term: 0 };
        let log = recovery_entries::refounding(&backup.state, &survivor, founding.clone());
        let keys = issue_keys(&founding, node, now)?;
        Ok(Self { node, keys, log: StoredLog { purged: Some(last), ..log }, founding })
    }

    fn write(&self, dir: &Path, backup: &Backup, clock: &Arc<dyn Clock>) -> Result<(), RecoveryError> {
        let disk = Host::machine().disk;
        let database = Database::open(&*disk, &dir.join(RAFT), StoredLog::PURPOSE, &[LOG, META])?;
        database.write_synced(self.log.writes())?;
        drop(database);
        let (meta, frozen) = backup.state.freeze();
        Snapshots::open(disk.clone(), &dir.join(SNAPSHOTS))?.write(&meta, &frozen)?;
        Keyring::create(self.keys.clone(), (&disk, dir, clock))?;
        let (cluster, node) = (self.founding.cluster, self.node);
        let place = Some(ClusterIdentity { cluster, node, founder: true, lineage: FIRST_LINEAGE });
        Ok(Identity { storage: self.founding.storage, place, starts: 0 }.store(&*disk, dir)?)
    }
}

/// Issues the new node's key and certificate.
fn issue_keys(founding: &Founding, node: NodeId, now: LogTime) -> Result<KeyMaterial, RecoveryError> {
    let lifetime = Lifetime { since: now, until: now.plus(CERTIFICATE_LIFETIME) };
    KeyMaterial::issue(&founding.root, (founding.cluster, node), generate_key()?, lifetime)
        .map_err(|error| certificate(&error))
}

fn generate_key() -> Result<trust::KeySeed, RecoveryError> {
    trust::generate_key().map_err(|error| RecoveryError::Random(error.to_string()))
}

fn random() -> Result<u64, RecoveryError> {
    host::random().map_err(|error| RecoveryError::Random(error.to_string()))
}

fn certificate(error: &dyn std::fmt::Display) -> RecoveryError {
    RecoveryError::Certificate(error.to_string())
}
