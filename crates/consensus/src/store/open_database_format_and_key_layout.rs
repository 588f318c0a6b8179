//! An open database, with its format marker and the layout of its keys.

use crate::codec::{self, Kind};
use crate::host::{self, Disk, Durability, Table, Tables, Write};
use crate::store_error::StoreError;
use quorate_domain::GroupId;
use quorate_membership::Levels;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Entries of the log by index.
pub(crate) const LOG: Table = Table::RAFT_LOG;
/// Single records: vote, committed, purged, format.
pub(crate) const META: Table = Table("meta");

/// The format of a new database. Every release reads it.
const FIRST_FORMAT: u64 = 1;
/// The newest format. A log of format `n` may hold entries of levels up to `n + 1`.
const FORMAT: u64 = Levels::OURS.max as u64 - 1;
const FORMAT_TAG: u8 = 0;

/// A builder of keys. Each key starts with the group id, so that several Raft groups could share a disk.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Keyspace(pub(crate) GroupId);

impl Keyspace {
    /// Returns the key of a numbered record. Keys sort by number.
    pub(crate) fn at(self, index: u64) -> Vec<u8> {
        [&self.0.get().to_be_bytes()[..], &index.to_be_bytes()].concat()
    }

    /// Returns the key of a single record.
    pub(crate) fn tag(self, tag: u8) -> Vec<u8> {
        [&self.0.get().to_be_bytes()[..], &[tag]].concat()
    }

    /// Returns the number in a key made by [`Keyspace::at`], or `None` for a key outside the group.
    pub(crate) fn index_of(self, key: &[u8]) -> Option<u64> {
        let rest = key.strip_prefix(&self.0.get().to_be_bytes()[..])?;
        rest.try_into().ok().map(u64::from_be_bytes)
    }
}

/// A database's format version and purpose. The purpose keeps a journal from being opened as a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Format {
    version: u64,
    purpose: String,
}

/// An open database and its directory.
#[derive(Debug)]
pub(crate) struct Database {
    pub(crate) raw: Arc<dyn Tables>,
    pub(crate) dir: PathBuf,
    /// Whether this open created the database.
    pub(crate) is_new: bool,
    /// The format version that is stored, or queued to be.
    format: AtomicU64,
}

impl Database {
    /// Opens or creates the database with these tables, and checks its format marker.
    pub(crate) fn open(
        disk: &dyn Disk,
        dir: &Path,
        purpose: &str,
        tables: &[Table],
    ) -> Result<Self, StoreError> {
        let raw = disk.open_database(dir, tables)?.into();
        let mut database = Self { raw, dir: dir.to_owned(), is_new: false, format: FIRST_FORMAT.into() };
        database.is_new = check_format(&database, purpose)?;
        Ok(database)
    }

    /// Opens a database on the real disk read-only. Fails if it is in use.
    pub(crate) fn open_read_only(dir: &Path, purpose: &str, tables: &[Table]) -> Result<Self, StoreError> {
        let raw = host::open_read_only(dir, tables)?.into();
        let database = Self { raw, dir: dir.to_owned(), is_new: false, format: FIRST_FORMAT.into() };
        let found = stored_format(&database)?;
        let nothing =
            || StoreError::Foreign { dir: dir.to_owned(), found: "it has no format marker".to_owned() };
        fits(&database, &found.ok_or_else(nothing)?, purpose)?;
        Ok(database)
    }

    /// Reads one record.
    pub(crate) fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.raw.get(table, key)
    }

    /// Applies `writes` atomically, and waits until they are durable.
    pub(crate) fn write_synced(&self, writes: Vec<Write>) -> Result<(), StoreError> {
        self.raw.write(writes, Durability::Synced)
    }
}

/// Checks the format marker, or writes one if there is none. Returns whether the database is new.
fn check_format(database: &Database, purpose: &str) -> Result<bool, StoreError> {
    if let Some(found) = stored_format(database)? {
        fits(database, &found, purpose)?;
        database.format.store(found.version, Ordering::Relaxed);
        return Ok(false);
    }
    database.write_synced(vec![put_format(FIRST_FORMAT, purpose)])?;
    Ok(true)
}

/// Returns the write that makes older releases refuse the database as too new, instead of reporting it as
/// damaged. Returns `None` if the format is high enough for this cluster level already.
pub(super) fn raise_format(database: &Database, level: u32, purpose: &str) -> Option<Write> {
    let needed = u64::from(level).saturating_sub(1).clamp(FIRST_FORMAT, FORMAT);
    (database.format.fetch_max(needed, Ordering::Relaxed) < needed).then(|| put_format(needed, purpose))
}

fn put_format(version: u64, purpose: &str) -> Write {
    let value = codec::encode(Kind::Format, &Format { version, purpose: purpose.to_owned() });
    Write::Put { table: META, key: Keyspace::default().tag(FORMAT_TAG), value }
}

fn stored_format(database: &Database) -> Result<Option<Format>, StoreError> {
    let Some(bytes) = database.get(META, &Keyspace::default().tag(FORMAT_TAG))? else { return Ok(None) };
    let found = codec::decode(Kind::Format, &bytes);
    found.map(Some).map_err(|error| StoreError::from_codec(&database.dir, &error))
}

fn fits(database: &Database, found: &Format, purpose: &str) -> Result<(), StoreError> {
    if found.version > FORMAT {
        let dir = database.dir.clone();
        return Err(StoreError::Newer { dir, found: found.version, supported: FORMAT });
    }
    if found.purpose != purpose {
        let found = format!("it is a {}, not a {purpose}", found.purpose);
        return Err(StoreError::Foreign { dir: database.dir.clone(), found });
    }
    Ok(())
}
