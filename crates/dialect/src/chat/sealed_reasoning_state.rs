//! Packs a model's reasoning state into an opaque token that the client sends back with its next request.
//!
//! The token travels in the field that the client's API has for such state, so nodes keep none. It is
//! [`PREFIX`] and the base64 of an authentication tag and the state as JSON. The tag's key is specific to the
//! cluster and the model, so one check rejects tokens that are forged, damaged or meant for another model.

use crate::wire::normalise_base64;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use quorate_raw_json::RawValueBuf;
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use std::fmt;

/// The start of every token. It is itself base64, because Google's SDKs decode signatures to bytes.
pub(crate) const PREFIX: &str = "QuorateRsn01";

/// The `encrypted_index` of a translated citation, which no vendor would take back. It starts with [`PREFIX`], so
/// that one search of a request finds both.
pub(crate) const CITATION_MARK: &str = "QuorateRsn01Cite";
/// The same for a citation whose `cited_text` repeats the response, because the source's words are unknown.
pub(crate) const SPAN_CITATION_MARK: &str = "QuorateRsn01Span";

const TAG_BYTES: usize = 16;

/// The key that authenticates the reasoning tokens of one model at one provider.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct ReasoningKey(pub [u8; 16]);

impl fmt::Debug for ReasoningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ReasoningKey(..)")
    }
}

/// What a model needs back to continue its reasoning. Each provider uses some of the fields.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ReasoningState {
    /// Signed or redacted thinking blocks, in Anthropic's format.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) blocks: Vec<RawValueBuf>,
    /// The text of `reasoning_content`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) text: String,
    /// OpenRouter's `reasoning_details`, reasoning items of the Responses API, or Gemini's search steps.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) details: Vec<RawValueBuf>,
    /// Gemini's thought signature.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) signature: Option<String>,
}

impl ReasoningState {
    pub(crate) const fn is_empty(&self) -> bool {
        self.blocks.is_empty() && self.text.is_empty() && self.details.is_empty() && self.signature.is_none()
    }

    /// Adds the state that followed this one in the same message.
    pub(crate) fn append(&mut self, later: Self) {
        self.blocks.extend(later.blocks);
        self.text.push_str(&later.text);
        self.details.extend(later.details);
        // Gemini signs only the first of parallel calls.
        self.signature = self.signature.take().or(later.signature);
    }
}

impl ReasoningKey {
    fn mac(&self, payload: &[u8]) -> Hmac<Sha256> {
        Hmac::new_from_slice(&self.0).map(|mac: Hmac<_>| mac.chain_update(payload)).expect("any key fits")
    }

    pub(crate) fn seal(&self, state: &ReasoningState) -> String {
        let payload = serde_json::to_vec(state).expect("strings and raw JSON always serialise");
        let tag = self.mac(&payload).finalize().into_bytes();
        let mut token = PREFIX.to_owned();
        STANDARD.encode_string([&tag[..TAG_BYTES], &payload].concat(), &mut token);
        token
    }

    /// Returns the state in a token, if the token was sealed with this key.
    pub(crate) fn open(&self, token: &str) -> Option<ReasoningState> {
        let bytes = normalise_base64::decode(token.strip_prefix(PREFIX)?)?;
        let (tag, payload) = bytes.split_at_checked(TAG_BYTES)?;
        self.mac(payload).verify_truncated_left(tag).ok()?;
        serde_json::from_slice(payload).ok()
    }
}

pub(crate) fn is_token(text: &str) -> bool {
    text.starts_with(PREFIX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_opens_only_unchanged_and_with_its_key() {
        let (key, other) = (ReasoningKey([1; 16]), ReasoningKey([2; 16]));
        let token = key.seal(&ReasoningState { text: "???>>>~~~".to_owned(), ..ReasoningState::default() });
        assert_eq!(key.open(&token).unwrap().text, "???>>>~~~");
        let url_safe = token.replace('+', "-").replace('/', "_").replace('=', "");
        assert!(url_safe != token && key.open(&url_safe).is_some());
        assert!(other.open(&token).is_none());
        for at in 0..token.trim_end_matches('=').len() {
            let digit = if &token[at..=at] == "A" { "g" } else { "A" };
            assert!(key.open(&format!("{}{digit}{}", &token[..at], &token[at + 1..])).is_none(), "{at}");
            assert!(key.open(&token[..at]).is_none(), "{at}");
        }
    }
}
