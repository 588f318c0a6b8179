//! The traits through which the gateway reaches consensus and the journal.
//!
//! They are implemented over Raft in production, over a simulated cluster in the simulator, and by a single
//! in-memory replica in tests.

mod boxed_future;
mod cluster_status;
mod deprecated_names;
mod error;
mod journal_trait;
mod replica_trait;

pub use boxed_future::BoxFuture;
pub use cluster_status::{ClusterStatus, HistoryStatus, MemberStatus};
#[doc(hidden)]
pub use deprecated_names::{Eventually, NotChanged, NotHandedOver};
pub use error::{MembershipError, TransferError, Unavailable};
pub use journal_trait::Journal;
pub use replica_trait::{Replica, log_time};
