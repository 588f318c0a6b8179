//! Derives the ids by which nodes refer to a credential without revealing it.

use hmac::{Hmac, KeyInit, Mac};
use quorate_domain::{CredentialId, Name, Secret};
use sha2::Sha256;

/// How credentials are named, so that nodes can speak of one without saying it.
#[derive(Clone, Debug)]
pub struct Naming {
    /// The same on all nodes of a cluster, and known to nobody else.
    pub key: Secret<[u8; 16]>,
    /// Another number on each node: what it finds where it runs, only it can speak of.
    pub node: u64,
}

impl Naming {
    /// The name of a credential of this provider, which every node has that has the credential. Without one all are the same to it, unless it is
    /// told who the machine is.
    pub(crate) fn name(
        &self,
        provider: &Name,
        credential: Option<&Secret<String>>,
        tells_machine: bool,
    ) -> CredentialId {
        let mut mac = Hmac::<Sha256>::new_from_slice(self.key.expose()).expect("a key of any length will do");
        mac.update(&(provider.as_str().len() as u64).to_be_bytes());
        mac.update(provider.as_str().as_bytes());
        match credential {
            Some(value) => mac.update(value.expose().as_bytes()),
            // No credential has a zero in it.
            None if tells_machine => mac.update(&[[0; 8], self.node.to_be_bytes()].concat()),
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
    fn nodes_have_one_name_for_what_they_share_and_others_for_what_they_do_not() {
        let [one, other] = [1, 2].map(|node| Naming { key: Secret::new([7; 16]), node });
        let [acme, zeta] = ["acme", "zeta"].map(|name| Name::parse(name).unwrap());
        let [a, b] = ["sk-a", "sk-b"].map(|value| Secret::new(value.to_owned()));
        assert_eq!(one.name(&acme, Some(&a), false), other.name(&acme, Some(&a), false));
        assert_ne!(one.name(&acme, None, true), other.name(&acme, None, true));
        assert_eq!(one.name(&acme, None, false), other.name(&acme, None, false), "nobody is told who asks");
        let names =
            [one.name(&acme, Some(&b), false), one.name(&zeta, Some(&a), false), one.name(&acme, None, true)];
        assert!(!names.contains(&one.name(&acme, Some(&a), false)));
        let stranger = Naming { key: Secret::new([8; 16]), node: 1 };
        assert_ne!(
            stranger.name(&acme, Some(&a), false),
            one.name(&acme, Some(&a), false),
            "nobody else can try guesses"
        );
    }
}
