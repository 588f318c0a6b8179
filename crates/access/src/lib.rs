//! Who may do what in the admin API (docs/access.md). Pure.
//!
//! A role has fixed [`Permission`]s. [`Rights`] add the [`Scope`] in which they hold, and decide about single changes.
//! A [`RoleMapping`] gives a role to a group of the identity provider.

mod authorize_catalog_changes;
mod authorize_options;
mod groups_to_roles;
mod permission;
mod rights;
mod scope;

pub use groups_to_roles::{EVERYONE, RoleMapping, home_of, is_known_to_scim, mappings_of, new_home};
pub use permission::Permission;
pub use rights::{Denied, Rights};
pub use scope::Scope;
