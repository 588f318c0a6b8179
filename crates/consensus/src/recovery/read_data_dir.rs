//! Reads the data directory of a stopped node: its identity, its log and the state at the end of that log.

use super::backup_file::check_level;
use super::error::RecoveryError;
use super::plan_format::LogPosition;
use crate::codec::{self, EntryV1, Kind};
use crate::host::Host;
use crate::raft_types;
use crate::replicated_state::State;
use crate::spend_watermark_journal::{Journal, JournalContents};
use crate::store::{ClusterIdentity, Database, Identity, LOG, META, Snapshots, StoredLog};
use crate::store_error::StoreError;
use openraft::EntryPayload;
use sha2::{Digest, Sha256};
use std::path::{Path, PathBuf};

/// The subdirectory of the Raft log.
pub(super) const RAFT: &str = "raft";
/// The subdirectory of the watermark journal.
pub(super) const JOURNAL: &str = "journal";
/// The subdirectory of the snapshots.
pub(super) const SNAPSHOTS: &str = "snapshots";
/// The file that `RocksDB` writes when it creates a database.
const CURRENT: &str = "CURRENT";

/// The contents of a stopped node's data directory.
#[derive(Debug)]
pub(super) struct DataDir {
    pub(super) dir: PathBuf,
    pub(super) place: ClusterIdentity,
    pub(super) log: StoredLog,
    /// The state after all entries, including those not known to be committed.
    pub(super) state: State,
    /// The memberships under which entries may have been committed: the last one known to be committed, and
    /// all later ones.
    pub(super) memberships: Vec<raft_types::StoredMembership>,
    /// The node's watermark journal.
    pub(super) journal: JournalContents,
    /// The last entry.
    pub(super) last: raft_types::LogId,
    /// The last entry that is known to be committed.
    pub(super) committed: Option<raft_types::LogId>,
    /// A SHA-256 of the identity, vote, snapshot and log entries.
    pub(super) digest: [u8; 32],
}

impl DataDir {
    /// Reads a directory without changing it. Fails if it is in use.
    pub(super) fn open_read_only(dir: &Path) -> Result<Self, RecoveryError> {
        let known = load_identity(dir)?;
        let database = Database::open_read_only(&dir.join(RAFT), StoredLog::PURPOSE, &[LOG, META])?;
        Self::read(dir, known, &database)
    }

    /// Opens a directory's log for writing, and reads the whole directory.
    pub(super) fn open(dir: &Path) -> Result<(Self, Database), RecoveryError> {
        let known = load_identity(dir)?;
        let (disk, tables) = (Host::machine().disk, [LOG, META]);
        let database = Database::open(&*disk, &dir.join(RAFT), StoredLog::PURPOSE, &tables)?;
        Ok((Self::read(dir, known, &database)?, database))
    }

    fn read(
        dir: &Path,
        (identity, place): (Identity, ClusterIdentity),
        database: &Database,
    ) -> Result<Self, RecoveryError> {
        let log = StoredLog::read(database)?;
        let state = State::default();
        let mut digest = Sha256::new();
        digest.update(codec::encode(Kind::Identity, &identity));
        digest.update(codec::encode(Kind::Vote, &log.vote));
        let snapshot = Snapshots::newest_offline(&dir.join(SNAPSHOTS))?;
        let mut snapshot_end = None;
        if let Some(file) = snapshot {
            let (meta, frozen) = file.read()?;
            snapshot_end = meta.last_log_id;
            digest.update(frozen.encode());
            state.restore(&meta, frozen);
        }
        let mut memberships = vec![state.progress().1];
        for entry in &log.entries {
            digest.update(codec::encode(Kind::Entry, &EntryV1::from(entry)));
            if Some(entry.log_id) > snapshot_end {
                check_contiguous(dir, &state, entry)?;
                state.apply_entry(entry.clone());
                if matches!(entry.payload, EntryPayload::Membership(_)) {
                    memberships.push(state.progress().1);
                }
            }
        }
        check_level(state.membership.read().level(), dir)?;
        let journal = Journal::read_offline(&dir.join(JOURNAL))?;
        let last = state.progress().0.ok_or_else(|| RecoveryError::NoNode { dir: dir.to_owned() })?;
        let committed = log.committed.max(snapshot_end).map(|id| id.min(last));
        let settled = memberships.iter().rposition(|membership| *membership.log_id() <= committed);
        memberships.drain(..settled.unwrap_or(0));
        let (dir, digest) = (dir.to_owned(), digest.finalize().into());
        Ok(Self { dir, place, log, state, memberships, journal, last, committed, digest })
    }
}

/// Checks that `entry` directly follows the applied state. A snapshot that ends before the log begins leaves
/// a gap.
fn check_contiguous(dir: &Path, state: &State, entry: &raft_types::Entry) -> Result<(), StoreError> {
    let expected = state.progress().0.map_or(0, |applied| applied.index + 1);
    if entry.log_id.index == expected {
        return Ok(());
    }
    let cause = format!("found entry {} where entry {expected} was expected", entry.log_id.index);
    Err(StoreError::Corrupt { dir: dir.to_owned(), cause })
}

/// Loads the directory's identity, and checks that its log exists. Call this first, because opening a
/// database would create one in a directory that belongs to no node.
pub(super) fn load_identity(dir: &Path) -> Result<(Identity, ClusterIdentity), RecoveryError> {
    let no_node = || RecoveryError::NoNode { dir: dir.to_owned() };
    let identity = Identity::load(dir)?.ok_or_else(no_node)?;
    let place = identity.place.ok_or_else(no_node)?;
    if !dir.join(RAFT).join(CURRENT).exists() {
        let cause = "its log is missing".to_owned();
        return Err(StoreError::Corrupt { dir: dir.to_owned(), cause }.into());
    }
    Ok((identity, place))
}

impl From<raft_types::LogId> for LogPosition {
    fn from(id: raft_types::LogId) -> Self {
        Self { term: id.leader_id.term, index: id.index }
    }
}
