//! Assembles a node from the other crates: loads its settings, joins a cluster, starts its tasks and stops
//! them in order.
//!
//! This crate makes no decisions about requests or budgets. Start reading at [`serve`].

mod alerts;
mod beginning;
mod bridge;
mod cache;
mod capacity;
mod clock;
mod config_file;
mod declared;
mod doubts;
mod egress;
mod entrance;
mod exit_code;
mod founding;
mod home;
mod leaving;
mod log;
mod mint;
mod next_step;
mod offline;
mod peer_calls;
mod ports;
mod problems;
mod records;
mod reference;
mod refused;
mod reserve;
mod security;
mod serve;
mod settings;
mod stop;
mod tally_file;
mod tasks;
mod ticker;
mod waiting_room;
mod watchdog;

pub use alerts::AlertSettings;
pub use beginning::Beginning;
pub use bridge::{BridgedJournal, BridgedReplica};
pub use capacity::Capacity;
pub use clock::SystemClock;
pub use config_file::{ConfigFile, OBJECT_TABLES, config_schema};
pub use declared::Config;
pub use exit_code::ExitCode;
pub use mint::{mint_key, random_secret};
pub use next_step::{exit_code, next_step};
pub use offline::{OfflineError, Recovery, inspect_snapshot, restore_snapshot};
pub use quorate_consensus::recovery::{Applied, Contents, Plan, Restored, Verified};
pub use records::RecordSettings;
pub use reference::{ReferenceError, environment, resolve};
pub use security::settings::SecuritySettings;
pub use serve::serve;
pub use settings::{ClusterSettings, ConfigError, FirstStart, Settings};
pub use tasks::{Ended, OnEnd, Tasks};
pub use ticker::keep_time;
