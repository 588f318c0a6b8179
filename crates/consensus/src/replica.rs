//! A running node's part in the cluster: the [`Replica`] handle and the tasks of its [`Runner`].
//!
//! Each folder holds one mechanism. `components` lists their state, and `start_and_stop_tasks` shows which
//! task uses which.

mod best_effort_messages;
mod components;
mod copied_data_dir_quarantine;
mod error;
mod handle;
mod health;
mod leadership;
mod lease;

mod application_rpc;
mod members;
mod peer_handler;
mod propose;
mod raft_watcher;
mod settings;
mod shared_raft_handles;
mod start_and_stop_tasks;
mod startup;
mod storage_handles;

pub use error::{ChangeError, ProposeError, ReadError, RunError, StartError};
pub use handle::Replica;
pub use health::cluster_status::{PeerStatus, Role, Status};
pub use settings::{MachineLimits, Settings, SnapshotPolicy, Start, Timings};
pub use start_and_stop_tasks::Runner;

#[cfg(test)]
mod tests;
