//! Derives the ids by which nodes refer to a credential without revealing it.

use hmac::{Hmac, KeyInit, Mac};
use quorate_domain::{CredentialId, Name, Secret};
use sha2::Sha256;

/// The key for deriving credential ids, by which nodes refer to a credential without revealing it.
#[derive(Clone, Debug)]
pub struct CredentialNamer {
    /// A secret that all nodes of a cluster share.
    pub key: Secret<[u8; 16]>,
    /// A number that is unique to this node. It distinguishes the identities that nodes get from their own
    /// machines.
    pub node: u64,
}

impl CredentialNamer {
    /// Returns the id of a provider's credential. It is the same on every node that has the same value.
    ///
    /// Without a credential, all nodes share one id, unless each authenticates as its own machine.
    pub(crate) fn name(
        &self,
        provider: &Name,
        credential: Option<&Secret<String>>,
        is_machine: bool,
    ) -> CredentialId {
        let mut mac = Hmac::<Sha256>::new_from_slice(self.key.expose()).expect("a key of any length will do");
        mac.update(&(provider.as_str().len() as u64).to_be_bytes());
        mac.update(provider.as_str().as_bytes());
        match credential {
            Some(value) => mac.update(value.expose().as_bytes()),
            // This cannot collide with a credential, because none contains a zero byte.
            None if is_machine => mac.update(&[[0; 8], self.node.to_be_bytes()].concat()),
            None => mac.update(&[0]),
        }
        let digest: [u8; 32] = mac.finalize().into_bytes().into();
        CredentialId::new(u64::from_be_bytes(*digest.first_chunk().expect("32 bytes begin with 8")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_share_an_id_exactly_if_they_share_the_credential() {
        let [one, other] = [1, 2].map(|node| CredentialNamer { key: Secret::new([7; 16]), node });
        let [acme, zeta] = ["acme", "zeta"].map(|name| Name::parse(name).unwrap());
        let [a, b] = ["sk-a", "sk-b"].map(|value| Secret::new(value.to_owned()));
        assert_eq!(one.name(&acme, Some(&a), false), other.name(&acme, Some(&a), false));
        assert_ne!(one.name(&acme, None, true), other.name(&acme, None, true));
        assert_eq!(one.name(&acme, None, false), other.name(&acme, None, false), "both are anonymous");
        let names =
            [one.name(&acme, Some(&b), false), one.name(&zeta, Some(&a), false), one.name(&acme, None, true)];
        assert!(!names.contains(&one.name(&acme, Some(&a), false)));
        let outsider = CredentialNamer { key: Secret::new([8; 16]), node: 1 };
        assert_ne!(
            outsider.name(&acme, Some(&a), false),
            one.name(&acme, Some(&a), false),
            "guessing needs the key"
        );
    }
}
