//! The OpenAPI document, built from the same table as the router.
//!
//! The schema of a request derives from the type that its handler reads, and that of a response from the type in
//! `responses` that it builds. `tests/access` validates a real response of every route, allowing no other field.

pub(crate) mod document;
pub(crate) mod parameters;
