//! What a node keeps on its disk for Raft: the log and the vote in RocksDB, the state in memory and in snapshot files.
//!
//! Start with [`writer`]: one thread writes, syncs, and calls back in order (docs/adr/0002-storage-layout.md).

mod database;
mod log_cache;
mod node_identity;
pub(crate) mod node_starts;
mod offline_log;
mod raft_log;
mod snapshot_files;
mod state_store;
mod writer;

pub(crate) use database::{Database, Keyspace, LOG, META};
pub use node_identity::Identity;
pub(crate) use node_identity::{ClusterIdentity, RESTORE_MARKER};
pub(crate) use offline_log::StoredLog;
pub(crate) use raft_log::LogStore;
pub(crate) use snapshot_files::{Incoming, SnapshotFile, Snapshots};
pub(crate) use state_store::{StateStore, snapshot_fits};

pub(crate) use writer::Writer;

#[cfg(test)]
mod tests;
