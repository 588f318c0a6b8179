//! The crate's integration tests, linked into one program.

mod at_most_once_properties;
mod per_tenant_storage_quotas;
mod record_lifecycle;
