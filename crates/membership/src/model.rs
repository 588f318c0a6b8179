//! The data types of the membership: commands, node records, tokens, certificates and events.

pub(crate) mod autopilot_settings;
pub(crate) mod certificate_authority;
pub(crate) mod command;
pub(crate) mod conditional_change;
pub(crate) mod drain_state;
pub(crate) mod event_log;
pub(crate) mod fenced_nodes;
pub(crate) mod identifiers;
pub(crate) mod join_token;
pub(crate) mod machine_health;
pub(crate) mod node_record;
pub(crate) mod rejection;
