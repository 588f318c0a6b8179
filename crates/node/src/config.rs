//! The configuration file: its format, its validation, and the settings that result.

pub(crate) mod alerts_section;
pub(crate) mod bills_section;
pub(crate) mod cache_section;
pub(crate) mod cluster_section;
pub(crate) mod collect_all_problems;
pub(crate) mod egress_proxy_section;
pub(crate) mod expand_route_patterns;
pub(crate) mod file_format;
pub(crate) mod initial_options;
pub(crate) mod initial_state;
pub(crate) mod json_schema;
pub(crate) mod load_file;
pub(crate) mod load_security_settings;
pub(crate) mod memory_and_connection_limits;
pub(crate) mod node_options;
pub(crate) mod receiver_addresses;
pub(crate) mod records_and_exporters_sections;
pub(crate) mod secret_reference;
pub(crate) mod tls_secrets_sso_sections;
pub(crate) mod validate_settings;
