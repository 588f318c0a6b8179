//! A node's data on disk: its identity, the Raft log and vote in RocksDB, and snapshot files of the in-memory
//! state.
//!
//! All writes to a database go through one [`Writer`], which syncs and then notifies callers in order
//! (docs/adr/0002-storage-layout.md).

mod log_cache;
mod node_identity;
mod open_database_format_and_key_layout;
mod openraft_state_machine;
mod raft_log;
mod read_and_write_log_offline;
mod snapshot_files;
pub(crate) mod track_node_restarts_in_log;
mod write_queue;

pub use node_identity::Identity;
pub(crate) use node_identity::{ClusterIdentity, RESTORE_MARKER};
pub(crate) use open_database_format_and_key_layout::{Database, Keyspace, LOG, META};
pub(crate) use openraft_state_machine::{StateStore, snapshot_fits};
pub(crate) use raft_log::LogStore;
pub(crate) use read_and_write_log_offline::StoredLog;
pub(crate) use snapshot_files::{Incoming, SnapshotFile, Snapshots};

pub(crate) use write_queue::Writer;

#[cfg(test)]
mod tests;
