//! What a replica needs of the machine it runs on: disk, network, randomness. The seam between the machine and a simulated one
//! (docs/adr/0020-cluster-simulation.md); everything above it is the same in both.
//!
//! [`Host::machine`] is the real one. Nothing here is called while a request is admitted.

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

/// What a replica runs on. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Host {
    /// Where it keeps its data.
    pub disk: Arc<dyn Disk>,
    /// How it reaches its peers.
    pub network: Arc<dyn Network>,
}

impl Host {
    /// The machine: RocksDB and files, threads for what blocks, TCP.
    #[must_use]
    pub fn machine() -> Self {
        Self { disk: Arc::new(MachineDisk), network: Arc::new(Tcp) }
    }
}
