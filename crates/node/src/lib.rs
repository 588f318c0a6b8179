//! Assembles a node from the other crates: loads its settings, joins a cluster, starts its tasks and stops
//! them in order.
//!
//! This crate makes no decisions about requests or budgets. Start reading at [`serve`].

mod atomic_file;
mod auto_join;
mod background;
mod bootstrap;
mod bootstrap_errors;
mod bootstrap_secret_and_encryption;
mod change_membership;
mod clock;
mod config;
mod data_dir_guards;
mod deprecated_rust_aliases;
mod dispatch_peer_calls;
mod exit_advice;
mod exit_code;
mod fetch_vendor_bills;
mod gateway_consensus_adapter;
mod generate_api_keys_and_random_secrets;
#[doc(hidden)]
pub mod internal;
mod lifecycle;
mod logging;
mod offline_recovery;
mod price_download;
mod recover_admin_key;
mod response_cache_wiring;
mod seen_objects;
mod tally_file;
mod tasks;

pub use background::log_time_ticker::run_log_ticker;
pub use clock::SystemClock;
pub use config::alerts_section::AlertSettings;
pub use config::bills_section::BillSettings;
pub use config::cluster_section::{ClusterSettings, FirstStart, Pod};
pub use config::collect_all_problems::ConfigError;
pub use config::file_format::{ApplySettings, Config};
pub use config::initial_state::InitialState;
pub use config::json_schema::config_schema;
pub use config::load_file::{ConfigFile, OBJECT_TABLES};
pub use config::load_security_settings::SecuritySettings;
pub use config::memory_and_connection_limits::Capacity;
pub use config::records_and_exporters_sections::RecordSettings;
pub use config::secret_reference::{ReferenceError, environment, resolve};
pub use config::validate_settings::Settings;
#[doc(hidden)]
pub use deprecated_rust_aliases::{Beginning, BridgedJournal, BridgedReplica, Ended, keep_time};
pub use exit_advice::{exit_code, next_step};
pub use exit_code::ExitCode;
pub use gateway_consensus_adapter::{JournalAdapter, ReplicaAdapter};
pub use generate_api_keys_and_random_secrets::{mint_key, random_secret};
pub use lifecycle::run_node::serve;
pub use offline_recovery::{OfflineError, Recovery, inspect_snapshot, restore_snapshot};
pub use quorate_consensus::recovery::{Applied, Contents, Plan, Restored, Verified};
pub use recover_admin_key::recover_admin_key;
pub use tasks::{OnEnd, TaskExit, Tasks};
