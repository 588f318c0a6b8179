//! A running node's part in the cluster: the [`Replica`] handle and the tasks of its [`Runner`].
//!
//! Each folder holds one mechanism. `components` lists their state, and `runner` shows which task uses which.

mod components;
mod copy_quarantine;
mod error;
mod gossip;
mod handle;
mod health;
mod leadership;
mod lease;

mod local_node;
mod members;
mod peer_calls;
mod peer_handler;
mod propose;
mod raft_watcher;
mod runner;
mod settings;
mod startup;
mod storage_handles;

pub use error::{ChangeError, ProposeError, ReadError, RunError, StartError};
pub use handle::Replica;
pub use health::cluster_status::{PeerStatus, Role, Status};
pub use runner::Runner;
pub use settings::{MachineLimits, Settings, SnapshotPolicy, Start, Timings};

#[cfg(test)]
mod tests;
