//! The endpoints for the catalogue: providers, models, routes, tenants and keys.

pub(crate) mod apply_document;
pub(crate) mod crud;
mod key_requests;
pub(crate) mod keys;
pub(crate) mod prices;
pub(crate) mod providers;
mod revocation_barrier;
