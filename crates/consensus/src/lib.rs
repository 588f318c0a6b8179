//! The cluster's agreement: openraft on RocksDB, a framed transport between peers, snapshots, membership, and the
//! watermark journal of the node's wallet. It decides nothing about keys or budgets: it applies commands in order.
//!
//! Start with [`Replica::start`], which gives a cheap handle and a [`Runner`] for the owner to spawn. Commands go in
//! through [`Replica::propose`] on any node; what came of them is read from [`Replica::state`], after
//! [`Replica::read_barrier`] where the read must be linearizable. The [`Journal`] stands beside, independent of Raft.
//! Inside: `codec` (bytes), `host` (the machine), `machine` (the state), `store` (the disk), `trust` (certificates), `transport` (peers), `replica` (the tasks), `recovery` (what is done while no node runs).

mod codec;
mod command;
mod deprecated_rust_aliases;
pub mod host;
mod metrics;
mod raft;
mod raft_runtime;
mod randomness;
pub mod recovery;
mod replica;
mod state_machine;
mod store;
mod store_error;
mod transport;
mod trust;
mod watermark_journal;

pub use codec::CodecError;

pub use command::{Batch, Command, OpId, Outcome, Proposal};
#[doc(hidden)]
pub use deprecated_rust_aliases::Underway;
pub use host::write_batching::WriterWork;
pub use host::write_timer::WriteTimer;
pub use metrics::{JournalMetrics, Metrics};
pub use replica::{
    ChangeError, MachineLimits, PeerStatus, ProposeError, ReadError, Replica, Role, RunError, Runner,
    Settings, SnapshotPolicy, Start, StartError, Status, Timings,
};
pub use state_machine::{Fingerprint, State};
pub use store::Identity;
pub use store_error::StoreError;
pub use transport::Refusal;
pub use trust::CERTIFICATE_LIFETIME;
pub use watermark_journal::Journal;
