//! The cluster levels that allow newer stored formats.

/// The cluster level from which specs may be stored as JSON, and snapshots are made of sections.
pub const LEVEL_JSON: u32 = 3;
/// The cluster level from which a tenant is distinct from earlier tenants of the same name
/// (docs/adr/0058-tenant-identity.md).
pub const LEVEL_TENANCY: u32 = 4;
/// The cluster level from which keys, tenants and the cluster have options.
pub const LEVEL_OPTIONS: u32 = 5;
