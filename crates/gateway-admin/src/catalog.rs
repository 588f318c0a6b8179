//! The endpoints for the catalogue: providers, models, routes, tenants and keys.

pub(crate) mod apply_document;
pub(crate) mod crud;
pub(crate) mod key_crud;
mod key_request_bodies;
pub(crate) mod price_updates;
pub(crate) mod resolve_provider_definition;
mod revocation_barrier;
