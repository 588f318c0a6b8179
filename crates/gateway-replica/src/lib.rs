//! The traits through which the gateway reaches consensus and the journal.
//!
//! They are implemented over Raft in production, over a simulated cluster in the simulator, and by a single
//! in-memory replica in tests.

mod boxed_future;
mod budget_scan;
mod cluster_status;
mod deprecated_rust_aliases;
mod error;
mod replica_trait;
mod watermark_journal_trait;

pub use boxed_future::BoxFuture;
pub use budget_scan::{for_each_budget, for_each_unpacked_budget};
pub use cluster_status::{ClusterStatus, HistoryStatus, MemberStatus};
#[doc(hidden)]
pub use deprecated_rust_aliases::{Eventually, NotChanged, NotHandedOver};
pub use error::{MembershipError, TransferError, Unavailable};
pub use replica_trait::{Replica, log_time};
pub use watermark_journal_trait::Journal;
