//! The cluster's pepper, and the keyed digests that identify API keys without storing their secrets.

use hmac::{Hmac, KeyInit, Mac};
use quorate_domain::Secret;
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use std::fmt;
use subtle::ConstantTimeEq;

/// The HMAC key for one cluster's digests. Without it, a stolen digest cannot be tested against a guess.
///
/// The HMAC state is precomputed, so a digest costs only the hashing of the secret.
#[derive(Clone, Serialize, Deserialize)]
#[serde(from = "Secret<[u8; 32]>", into = "Secret<[u8; 32]>")]
pub struct Pepper {
    secret: Secret<[u8; 32]>,
    keyed: Hmac<Sha256>,
}

/// The HMAC-SHA256 of a key's full text under the pepper. It is compared in constant time and never printed.
#[derive(Clone, Copy, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Digest([u8; 32]);

impl Pepper {
    /// Creates a pepper from 256 random bits.
    #[must_use]
    pub fn new(secret: Secret<[u8; 32]>) -> Self {
        let keyed = Hmac::new_from_slice(secret.expose()).expect("HMAC takes a key of any length");
        Self { secret, keyed }
    }

    /// Returns the digest of a key's text.
    #[must_use]
    pub fn digest(&self, text: &str) -> Digest {
        let mut mac = self.keyed.clone();
        mac.update(text.as_bytes());
        Digest(mac.finalize().into_bytes().into())
    }

    /// Returns a 128-bit MAC of the parts, in their order. `domain` separates the uses of the MAC.
    #[must_use]
    pub(crate) fn mac(&self, domain: &[u8], parts: &[&[u8]]) -> [u8; 16] {
        let mut mac = self.keyed.clone();
        for part in std::iter::once(&domain).chain(parts) {
            mac.update(&(part.len() as u64).to_be_bytes());
            mac.update(part);
        }
        let full: [u8; 32] = mac.finalize().into_bytes().into();
        *full.first_chunk().expect("32 bytes have 16 at their beginning")
    }
}

impl From<Secret<[u8; 32]>> for Pepper {
    fn from(secret: Secret<[u8; 32]>) -> Self {
        Self::new(secret)
    }
}

impl From<Pepper> for Secret<[u8; 32]> {
    fn from(pepper: Pepper) -> Self {
        pepper.secret
    }
}

impl PartialEq for Pepper {
    fn eq(&self, other: &Self) -> bool {
        self.secret == other.secret
    }
}

impl Eq for Pepper {}

impl fmt::Debug for Pepper {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

impl Digest {
    pub(crate) fn first_word(self) -> u64 {
        u64::from_be_bytes(self.0.as_chunks().0[0])
    }
}

impl PartialEq for Digest {
    fn eq(&self, other: &Self) -> bool {
        self.0.ct_eq(&other.0).into()
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_depends_on_the_pepper_and_on_every_character() {
        let [one, two] = [1, 2].map(|byte| Pepper::new(Secret::new([byte; 32])));
        assert_eq!(one.digest("qk_a"), one.digest("qk_a"));
        assert_ne!(one.digest("qk_a"), one.digest("qk_b"));
        assert_ne!(one.digest("qk_a"), two.digest("qk_a"));
    }

    /// Uses test case 1 of RFC 4231. The key is padded with zeroes to 32 bytes, as HMAC would pad it anyway.
    #[test]
    fn the_digest_is_hmac_sha256() {
        let mut key = [0; 32];
        key[..20].fill(0x0b);
        let digest = Pepper::new(Secret::new(key)).digest("Hi There");
        let hex: String = digest.0.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "b0344c61d8db38535ca8afceaf0bf12b881dc200c9833da726e9376c2e32cff7");
    }

    #[test]
    fn neither_pepper_nor_digest_can_be_printed() {
        let pepper = Pepper::new(Secret::new([65; 32]));
        assert_eq!(format!("{pepper:?} {:?}", pepper.digest("x")), "*** ***");
    }
}
