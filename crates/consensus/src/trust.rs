//! The certificates and identities by which peers trust each other (docs/adr/0023-identity-and-trust.md).
//!
//! `issue_certificates` creates keys and certificates, and `import_root` accepts an operator's own authority.
//! `keyring` stores this node's keys, `verify_chain` checks a peer's certificate, and `peer_registry` checks
//! its identity.

mod import_root;
mod issue_certificates;
mod keyring;
mod peer_registry;
mod verify_chain;

pub(crate) use import_root::accept;
pub use issue_certificates::CERTIFICATE_LIFETIME;
pub(crate) use issue_certificates::{KeySeed, Lifetime, PublicKey, generate_key, public, root, sign};
pub(crate) use keyring::{JoinCredentials, KeyMaterial, Keyring};
pub(crate) use peer_registry::{LocalIdentity, PeerAddress, PeerBoot, PeerRegistry, StoredIndexes};
pub(crate) use verify_chain::{cluster_in, foreign_cluster, is_certificate_of};

#[cfg(test)]
pub(crate) mod tests;
