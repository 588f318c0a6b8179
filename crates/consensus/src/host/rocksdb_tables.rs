//! The real database: RocksDB and its options.

use super::RecordVisitor;
use super::{Durability, Table, Tables, Write, wal_check};
use crate::store_error::StoreError;
use rocksdb::{
    BlockBasedOptions, Cache, ColumnFamily, DB, DBCompressionType, DBRecoveryMode, Direction, IteratorMode,
    Options, WriteBatch, WriteOptions,
};
use std::fs::File;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

/// The size of the Raft log's memtable. Appends are sequential, so a larger one would only take memory and slow down
/// recovery.
const LOG_MEMTABLE_BYTES: usize = 4 << 20;
/// The size of any other table's memtable. Those tables get few bytes, most of which a later write replaces or deletes.
const MEMTABLE_BYTES: usize = 1 << 20;
/// Above this size, RocksDB flushes the memtables that keep an old write-ahead log alive.
const WAL_BYTES_MAX: u64 = 8 << 20;
/// The number of RocksDB's own text logs to keep.
const TEXT_LOGS_MAX: usize = 4;
/// The size at which a text log or the manifest is replaced. Both grow with every flush.
const METADATA_FILE_BYTES: usize = 1 << 20;
/// The size of a table's block cache. Only a lagging follower's entries are read from disk, and only once.
const BLOCK_CACHE_BYTES: usize = 1 << 20;
const OPEN_FILES_MAX: i32 = 128;

/// An open RocksDB and its directory.
#[derive(Debug)]
pub(super) struct Rocks {
    raw: DB,
    dir: PathBuf,
    /// The lock of a read-only database, which RocksDB does not lock itself.
    _lock: Option<File>,
}

impl Rocks {
    pub(super) fn open(dir: &Path, tables: &[Table]) -> Result<Self, StoreError> {
        std::fs::create_dir_all(dir).map_err(|error| StoreError::from_io(dir, &error))?;
        wal_check::check(dir)?;
        let names = tables.iter().map(|table| (table.0, table_options(*table)));
        let raw = DB::open_cf_with_opts(&options(), dir, names)
            .map_err(|error| StoreError::from_rocksdb(dir, &error))?;
        Ok(Self { raw, dir: dir.to_owned(), _lock: None })
    }

    /// Opens a database read-only. RocksDB does not check whether another process has it open, so the caller
    /// passes the lock.
    pub(super) fn read_only(dir: &Path, tables: &[Table], lock: Option<File>) -> Result<Self, StoreError> {
        wal_check::check(dir)?;
        let mut existing_only = options();
        existing_only.create_if_missing(false);
        let names = tables.iter().map(|table| (table.0, table_options(*table)));
        let raw = DB::open_cf_with_opts_for_read_only(&existing_only, dir, names, false)
            .map_err(|error| StoreError::from_rocksdb(dir, &error))?;
        Ok(Self { raw, dir: dir.to_owned(), _lock: lock })
    }

    /// Returns RocksDB's handle of a table.
    fn table(&self, table: Table) -> &ColumnFamily {
        self.raw.cf_handle(table.0).expect("every table was named when the database was opened")
    }

    /// Converts RocksDB's error, and adds the directory.
    fn error(&self, error: &rocksdb::Error) -> StoreError {
        StoreError::from_rocksdb(&self.dir, error)
    }

    fn add(&self, batch: &mut WriteBatch, write: Write) {
        match write {
            Write::Put { table, key, value } => batch.put_cf(self.table(table), key, value),
            Write::Delete { table, key } => batch.delete_cf(self.table(table), key),
            Write::DeleteRange { table, from, to } => batch.delete_range_cf(self.table(table), from, to),
        }
    }
}

impl Tables for Rocks {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.raw.get_cf(self.table(table), key).map_err(|error| self.error(&error))
    }

    fn scan(&self, table: Table, from: &[u8], visit: RecordVisitor<'_>) -> Result<(), StoreError> {
        let mode = IteratorMode::From(from, Direction::Forward);
        for item in self.raw.iterator_cf(self.table(table), mode) {
            let (key, value) = item.map_err(|error| self.error(&error))?;
            if let ControlFlow::Break(()) = visit(&key, &value)? {
                break;
            }
        }
        Ok(())
    }

    fn write(&self, writes: Vec<Write>, durability: Durability) -> Result<(), StoreError> {
        let mut batch = WriteBatch::default();
        writes.into_iter().for_each(|write| self.add(&mut batch, write));
        let mut options = WriteOptions::default();
        if durability == Durability::Synced {
            batch.put_log_data(wal_check::SYNCED_MARK);
            options.set_sync(true);
        }
        self.raw.write_opt(batch, &options).map_err(|error| self.error(&error))
    }

    fn reclaim(&self, table: Table, first: &[u8], last: &[u8]) -> Result<(), StoreError> {
        // Whole files are deleted at once. The next compaction removes the rest of the range.
        let dropped = self.raw.delete_file_in_range_cf(self.table(table), first, last);
        dropped.map_err(|error| self.error(&error))
    }

    fn compact(&self, table: Table) -> Result<(), StoreError> {
        let handle = self.table(table);
        // Flush first, because most of the space is the write-ahead log of data that is only in memtables.
        self.raw.flush_cf(handle).map_err(|error| self.error(&error))?;
        self.raw.compact_range_cf(handle, None::<&[u8]>, None::<&[u8]>);
        Ok(())
    }
}

fn table_options(table: Table) -> Options {
    let mut options = options();
    options.set_write_buffer_size(if table == Table::RAFT_LOG { LOG_MEMTABLE_BYTES } else { MEMTABLE_BYTES });
    options
}

fn options() -> Options {
    let mut options = Options::default();
    options.create_if_missing(true);
    options.create_missing_column_families(true);
    // A torn tail was never acknowledged, so it may be dropped. Damage anywhere else must fail the open
    // instead of losing entries.
    options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
    options.set_track_and_verify_wals_in_manifest(true);
    options.set_compression_type(DBCompressionType::None);
    options.set_max_total_wal_size(WAL_BYTES_MAX);
    options.set_max_background_jobs(2);
    options.set_keep_log_file_num(TEXT_LOGS_MAX);
    options.set_max_log_file_size(METADATA_FILE_BYTES);
    options.set_max_manifest_file_size(METADATA_FILE_BYTES);
    options.set_max_open_files(OPEN_FILES_MAX);
    let mut blocks = BlockBasedOptions::default();
    blocks.set_block_cache(&Cache::new_lru_cache(BLOCK_CACHE_BYTES));
    options.set_block_based_table_factory(&blocks);
    options
}
