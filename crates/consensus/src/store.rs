//! A node's data on disk: its identity, the Raft log and vote in RocksDB, and snapshot files of the in-memory
//! state.
//!
//! All writes to a database go through one [`Writer`], which syncs and then notifies callers in order
//! (docs/adr/0002-storage-layout.md).

mod database_key_layout;
mod log_cache;
mod node_identity;
pub(crate) mod node_start_index;
mod offline_log;
mod openraft_state_machine;
mod raft_log;
mod snapshot_files;
mod write_queue;

pub(crate) use database_key_layout::{Database, Keyspace, LOG, META};
pub use node_identity::Identity;
pub(crate) use node_identity::{ClusterIdentity, RESTORE_MARKER};
pub(crate) use offline_log::StoredLog;
pub(crate) use openraft_state_machine::{StateStore, snapshot_fits};
pub(crate) use raft_log::LogStore;
pub(crate) use snapshot_files::{Incoming, SnapshotFile, Snapshots};

pub(crate) use write_queue::Writer;

#[cfg(test)]
mod tests;
