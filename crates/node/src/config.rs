//! The configuration file: its format, its validation, and the settings that result.

pub(crate) mod alerts_table;
pub(crate) mod cache_table;
pub(crate) mod egress_proxy_table;
pub(crate) mod errors;
pub(crate) mod expand_route_patterns;
pub(crate) mod file_format;
pub(crate) mod initial_state;
pub(crate) mod json_schema;
pub(crate) mod load_file;
pub(crate) mod memory_and_connection_limits;
pub(crate) mod records_and_exporters_tables;
pub(crate) mod secret_reference;
pub(crate) mod security_settings;
pub(crate) mod tls_secrets_sso_tables;
pub(crate) mod validate_settings;
