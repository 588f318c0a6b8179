//! The bootstrap secret, and encryption at rest.

pub(crate) mod bootstrap_secret;
pub(crate) mod encryption_at_rest;
