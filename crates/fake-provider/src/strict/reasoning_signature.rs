//! Signatures for reasoning: keyed hashes that the provider verifies without state. They are not secure.

use super::api_and_vendor_enums::Vendor;
use super::model_family::{Family, Model};
use crate::seeded_text::draw;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// Encodes as `+/+/`, so that a change of the base64 alphabet shows.
const PREFIX: [u8; 3] = [0xfb, 0xff, 0xbf];
const NONCE: std::ops::Range<usize> = 3..11;

/// Returns a signature that [`check`](super::check) accepts from this vendor and model.
///
/// `text` is the thinking that a signature of Claude covers. Gemini's `thoughtSignature` and OpenAI's
/// `encrypted_content` contain their reasoning, so their `text` is empty. Any `nonce` gives a valid
/// signature. Claude's signatures are valid at every vendor that serves Claude; all others only at the vendor
/// that made them.
pub fn sign(vendor: Vendor, model: &str, text: &str, nonce: u64) -> String {
    let issuer = if Model::parse(model).family == Family::Claude { Vendor::Anthropic } else { vendor };
    let hash = format!("{issuer:?}:{text}").bytes().fold(nonce, |hash, byte| draw(hash, u64::from(byte)));
    let tag = (0..4).flat_map(|position| draw(hash, position).to_be_bytes());
    STANDARD.encode(PREFIX.into_iter().chain(nonce.to_be_bytes()).chain(tag).collect::<Vec<_>>())
}

/// Returns whether [`sign`] made `signature` for this vendor, model and text.
pub(super) fn is_valid(signature: &str, vendor: Vendor, model: &Model, text: &str) -> bool {
    let bytes = STANDARD.decode(signature).unwrap_or_default();
    let nonce = bytes.get(NONCE).and_then(|nonce| nonce.try_into().ok()).map(u64::from_be_bytes);
    nonce.is_some_and(|nonce| sign(vendor, &model.name, text, nonce) == signature)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_is_bound_to_its_text_and_its_issuer() {
        let (claude, gemini) = (Model::parse("claude-opus-5"), Model::parse("gemini-3-pro"));
        let signature = sign(Vendor::Anthropic, &claude.name, "a", 7);
        assert!(is_valid(&signature, Vendor::Bedrock, &claude, "a"));
        assert!(!is_valid(&signature, Vendor::Anthropic, &claude, "b"));
        assert!(!is_valid(&signature, Vendor::Vertex, &gemini, "a"));
        assert!(!is_valid(&sign(Vendor::Gemini, &gemini.name, "", 7), Vendor::Vertex, &gemini, ""));
    }
}
