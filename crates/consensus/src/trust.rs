//! The certificates and identities by which peers trust each other (docs/adr/0023-identity-and-trust.md).
//!
//! `issue_certificates` creates keys and certificates, and `validate_imported_root` accepts an operator's own
//! authority. `node_tls_credentials` stores this node's keys, `verify_chain` checks a peer's certificate, and
//! `peer_identity_checks` checks its identity.

mod issue_certificates;
mod node_tls_credentials;
mod peer_handshake_checks_and_addresses;
mod validate_imported_root;
mod verify_chain;

pub use issue_certificates::CERTIFICATE_LIFETIME;
pub(crate) use issue_certificates::{KeySeed, Lifetime, PublicKey, generate_key, public, root, sign};
#[cfg(test)]
pub(crate) use node_tls_credentials::shared_secret_root;
pub(crate) use node_tls_credentials::{JoinCredentials, KeyMaterial, Keyring, shared_secret_tls};
pub(crate) use peer_handshake_checks_and_addresses::{
    LocalIdentity, PeerAddress, PeerBoot, PeerRegistry, StoredIndexes,
};
pub(crate) use validate_imported_root::accept;
pub(crate) use verify_chain::{cluster_in, foreign_cluster, is_certificate_of};

#[cfg(test)]
pub(crate) mod tests;
