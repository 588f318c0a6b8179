//! The response cache of a cluster (docs/adr/0055-content-features.md).
//!
//! Each key has one owning node, which keeps its entry in memory and lets one request at a time fill it. An owner that
//! does not respond in time counts as a miss. Modules import only from modules further down this list:
//!
//! | Module | Job |
//! |---|---|
//! | `lookup` | Gets and stores entries, with one flight per key |
//! | `cluster` | Finds a key's owner and calls it |
//! | `shard` | The entries, claims and indexes that this node owns |
//! | `protocol` | The messages between nodes |
//! | [`semantic`] | Finds similar questions, and learns when to trust them. Pure |
//! | `entry` | Keys and entries |

mod cluster;
mod entry;
mod lookup;
mod protocol;
pub mod semantic;
mod shard;
#[cfg(test)]
mod tests;

pub use cluster::{BoxFuture, Cluster, Peers, Settings, Usage};
pub use entry::{Entry, Freshness, Head, Key};
pub use lookup::{Cache, Flight, Lookup};
pub use protocol::is_cache_message;
