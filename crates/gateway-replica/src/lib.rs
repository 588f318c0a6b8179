//! What the gateway needs of consensus and of the journal. The traits are the seam between the three worlds: real
//! Raft in production, a simulated cluster, a single in-memory replica in tests.

mod error;
mod future;
mod journal;
mod replica;
mod status;

pub use error::{NotChanged, NotHandedOver, Unavailable};
pub use future::Eventually;
pub use journal::Journal;
pub use replica::{Replica, log_time};
pub use status::{ClusterStatus, HistoryStatus, MemberStatus};
