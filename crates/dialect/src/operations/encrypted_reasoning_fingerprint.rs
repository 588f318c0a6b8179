//! Encrypted reasoning and compaction items, which only the account that produced them can read.

use crate::chat::response::provider_error::ProviderError;
use crate::chat::sealed_reasoning_state::is_token;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// The field of an item that holds the ciphertext.
pub(super) const ENCRYPTED_CONTENT: &str = "encrypted_content";

/// The start of a reasoning item's id. Without a ciphertext, the account looks the item up by that id.
pub(super) const REASONING_ID_PREFIX: &str = "rs_";

/// Bytes hashed at each end of a ciphertext. Its nonce and authentication tag are there.
const SAMPLE_BYTES: usize = 128;

/// A short hash of an item's `encrypted_content`. Nodes exchange it, so it must not change between releases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Fingerprint(u64);

impl Fingerprint {
    /// Hashes a ciphertext with FNV-1a.
    #[must_use]
    pub fn of(encrypted_content: &str) -> Self {
        let bytes = encrypted_content.as_bytes();
        let n = bytes.len().min(SAMPLE_BYTES);
        let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01B3);
        Self(bytes[..n].iter().chain(&bytes[bytes.len() - n..]).fold(0xCBF2_9CE4_8422_2325, step))
    }

    /// Returns the fingerprints of the encrypted items and stored reasoning in a Responses request, in their order.
    #[must_use]
    pub fn all_in_request(body: &[u8]) -> Vec<Self> {
        #[derive(Deserialize)]
        struct Request<'a> {
            #[serde(borrow)]
            input: Vec<Item<'a>>,
        }
        #[derive(Deserialize)]
        struct Item<'a> {
            #[serde(borrow)]
            encrypted_content: Option<Text<'a>>,
            #[serde(borrow)]
            id: Option<Text<'a>>,
        }
        #[derive(Deserialize)]
        struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

        let is_absent = |text: &str| memchr::memmem::find(body, text.as_bytes()).is_none();
        if is_absent(ENCRYPTED_CONTENT) && is_absent(REASONING_ID_PREFIX) {
            return Vec::new();
        }
        let items =
            serde_json::from_slice(body).map(|request: Request<'_>| request.input).unwrap_or_default();
        let texts = items.into_iter().filter_map(|item| {
            item.encrypted_content.or(item.id.filter(|Text(id)| id.starts_with(REASONING_ID_PREFIX)))
        });
        texts
            .filter(|Text(text)| !text.is_empty() && !is_token(text))
            .map(|Text(text)| Self::of(&text))
            .collect()
    }
}

impl ProviderError {
    /// Checks whether the provider failed to decrypt an item of the request, or to find its stored reasoning.
    #[must_use]
    pub fn is_undecryptable(&self) -> bool {
        self.code.as_deref() == Some("invalid_encrypted_content")
            || self.message.starts_with("The encrypted content ")
            || self.message.starts_with("Could not decrypt the provided encrypted_content")
            || (self.message.starts_with("Item with id 'rs_") && self.message.ends_with("not found."))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_are_found_however_the_client_escapes_them() {
        let body = br#"{"input":[{"role":"user","content":"hi"},{"type":"reasoning","encrypted_content":"a\/b\u003d"},
            {"type":"reasoning","encrypted_content":null},{"type":"compaction","encrypted_content":"c"}]}"#;
        assert_eq!(Fingerprint::all_in_request(body), ["a/b=", "c"].map(Fingerprint::of));
        assert_eq!(
            Fingerprint::all_in_request(br#"{"input":"hi","include":["reasoning.encrypted_content"]}"#),
            []
        );
    }

    #[test]
    fn a_failed_decryption_is_recognised_at_each_vendor() {
        let is_undecryptable = |body: &str| ProviderError::from_body(body.as_bytes()).is_undecryptable();
        assert!(is_undecryptable(r#"{"error":{"message":"no","code":"invalid_encrypted_content"}}"#));
        assert!(is_undecryptable(
            r#"{"code":"invalid-argument","error":"Could not decrypt the provided encrypted_content."}"#
        ));
        assert!(!is_undecryptable(r#"{"error":{"message":"Unknown parameter: 'encrypted_content'."}}"#));
    }
}
