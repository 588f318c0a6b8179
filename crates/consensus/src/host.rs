//! The disk, network and randomness that a replica runs on. The cluster simulator replaces these, and runs
//! all code above them unchanged (docs/adr/0020-cluster-simulation.md).
//!
//! [`Host::machine`] is the real host. Admitting a request calls nothing in this module.

mod disk;
mod network;
mod os_disk;
mod read_only_database;
mod rocksdb_tables;
mod tables;
mod tcp;
pub(crate) mod write_batching;
pub(crate) mod write_timer;

#[doc(hidden)]
pub use crate::deprecated_rust_aliases::{Content, Hands, Lots, Room, Visit};
pub use crate::randomness::{RaftRng, seed_this_thread};
pub use disk::{Disk, DiskFile, DiskSpace, Job, WriterHandle};
pub use network::{BoxedFuture, Network, Socket, Stream};
pub use tables::{Durability, RecordVisitor, Table, Tables, Write};

pub(crate) use crate::randomness::{fill, random};
pub(crate) use disk::{replace_file, run_blocking};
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
