//! Identifies keys that were imported from LiteLLM. LiteLLM stores only a key's SHA-256, so the pepper is
//! applied to that hash.

use crate::{ApiKeyText, Catalog, Digest};
use quorate_domain::KeyId;
use sha2::{Digest as _, Sha256};
use std::fmt::Write as _;

const LENGTH_MAX: usize = 512;

/// Returns the SHA-256 of a key that starts with `sk-`, in hex. A hash never has that prefix, so it cannot be
/// used as a key.
#[must_use]
pub fn imported_key_hash(text: &str) -> Option<String> {
    let bytes = (text.starts_with("sk-") && text.len() <= LENGTH_MAX).then(|| Sha256::digest(text))?;
    bytes
        .iter()
        .try_fold(String::with_capacity(64), |mut hex, byte| write!(hex, "{byte:02x}").ok().map(|()| hex))
}

impl Catalog {
    /// Returns the id and digest of the imported key with this hash, whether it exists or not.
    ///
    /// The id comes from the digest, so a lookup needs no index, and an id cannot confirm a guess at a weak
    /// key.
    #[must_use]
    pub fn identify_hash(&self, hex: &str) -> Option<(KeyId, Digest)> {
        let is_hash = hex.len() == 64 && hex.bytes().all(|byte| byte.is_ascii_hexdigit());
        let digest = self.digest(&format!("sha256:{}", hex.to_ascii_lowercase())).filter(|_| is_hash)?;
        Some((self.files.key_of(ApiKeyText::id_from_random(digest.first_word())), digest))
    }

    /// Returns the id and digest of a native or an imported key, whether it exists or not. For a secret that a
    /// file gave to an existing key, the id is that key's.
    #[must_use]
    pub fn identify(&self, text: &str) -> Option<(KeyId, Digest)> {
        match ApiKeyText::parse_id(text) {
            Ok(id) => Some((self.files.key_of(id), self.digest(text)?)),
            Err(_) => self.identify_hash(&imported_key_hash(text)?),
        }
    }
}
