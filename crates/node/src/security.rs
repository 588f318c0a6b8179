//! TLS, single sign-on, encryption at rest and the bootstrap secret of a node.

pub(crate) mod bootstrap_secret;
pub(crate) mod encryption;
pub(crate) mod settings;
