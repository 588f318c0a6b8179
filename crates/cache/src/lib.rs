//! The response cache of a cluster (docs/adr/0055-content-features.md).
//!
//! Each key has one owning node, which keeps its entry in memory and lets one request at a time fill it. An owner that
//! does not respond in time counts as a miss. Modules import only from modules further down this list:
//!
//! | Module | Job |
//! |---|---|
//! | `calibration_files` | Saves and restores what semantic indexes have learned |
//! | `redundant_entries` | Keeps two copies of entries that cannot be made again |
//! | `single_flight_lookup` | Gets and stores entries, with one flight per key |
//! | `route_to_key_owner` | Finds a key's owner and calls it |
//! | `local_entry_store` | The entries, claims and indexes that this node owns |
//! | `protocol` | The messages between nodes |
//! | [`semantic`] | Finds similar questions, and learns when to trust them. Pure |
//! | `entry` | Keys and entries |

mod calibration_files;
mod entry;
mod local_entry_store;
mod protocol;
mod redundant_entries;
mod route_to_key_owner;
pub mod semantic;
mod single_flight_lookup;
#[cfg(test)]
mod tests;

pub use entry::{Entry, Freshness, Head, Key};
pub use protocol::is_cache_message;
pub use route_to_key_owner::{BoxFuture, Cluster, Peers, Settings, Usage};
pub use single_flight_lookup::{Cache, Flight, Lookup};
