//! The disk, network and randomness that a replica runs on. The cluster simulator replaces these, and runs
//! all code above them unchanged (docs/adr/0020-cluster-simulation.md).
//!
//! [`Host::machine`] is the real host. Admitting a request calls nothing in this module.

mod database_traits;
mod disk_traits;
mod network_traits;
mod os_disk;
mod read_only_database;
mod rocksdb_tables;
mod tcp;
mod wal_check;
pub(crate) mod write_batching;
pub(crate) mod write_stall_timer;

#[doc(hidden)]
pub use crate::deprecated_rust_aliases::{Content, Hands, Lots, Room, Visit};
pub use crate::randomness::{RaftRng, seed_this_thread};
pub use database_traits::{Durability, RecordVisitor, Table, Tables, Write};
pub use disk_traits::{Disk, DiskFile, DiskSpace, Job, WriterHandle};
pub use network_traits::{BoxedFuture, Network, Socket, Stream};

pub(crate) use crate::randomness::{fill, random};
pub(crate) use disk_traits::{replace_file, run_blocking};
pub(crate) use read_only_database::open_read_only;

use os_disk::MachineDisk;
use std::sync::Arc;
use tcp::Tcp;

/// The disk and network of a replica. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Host {
    /// The disk for the replica's data.
    pub disk: Arc<dyn Disk>,
    /// The network to its peers.
    pub network: Arc<dyn Network>,
}

impl Host {
    /// Returns the real host: RocksDB, ordinary files, threads for blocking work, and TCP.
    #[must_use]
    pub fn machine() -> Self {
        Self { disk: Arc::new(MachineDisk), network: Arc::new(Tcp) }
    }
}
