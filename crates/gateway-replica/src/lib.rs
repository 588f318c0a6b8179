//! The traits through which the gateway reaches consensus and the journal.
//!
//! They are implemented over Raft in production, over a simulated cluster in the simulator, and by a single
//! in-memory replica in tests.

mod compat;
mod error;
mod future;
mod journal;
mod replica;
mod status;

#[doc(hidden)]
pub use compat::{Eventually, NotChanged, NotHandedOver};
pub use error::{MembershipError, TransferError, Unavailable};
pub use future::BoxFuture;
pub use journal::Journal;
pub use replica::{Replica, log_time};
pub use status::{ClusterStatus, HistoryStatus, MemberStatus};
