//! Why peers believe each other: certificates, and what each node shows of itself (docs/adr/0023-identity-and-trust.md).
//!
//! `mint` makes keys and certificates, `brought` takes an authority that operators have, `keyring` keeps what is this node's,
//! `verify` checks a peer's chain, `registry` knows who this node is and judges the cards of others.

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
