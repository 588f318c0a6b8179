//! The data types of the membership: commands, node records, tokens, certificates and events.

pub(crate) mod autopilot_settings;
pub(crate) mod certificate_authority;
pub(crate) mod command;
pub(crate) mod command_rejection;
pub(crate) mod compare_and_set_change;
pub(crate) mod data_dir_root_cert_and_recovery_ids;
pub(crate) mod disk_and_clock_health;
pub(crate) mod drain_state;
pub(crate) mod event_log;
pub(crate) mod join_token;
pub(crate) mod node_record;
pub(crate) mod nodes_fenced_by_recovery;
