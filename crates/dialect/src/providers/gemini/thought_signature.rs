//! Carries Gemini's thought signatures, which a model needs back to continue its reasoning.
//!
//! They travel where Google's OpenAI-compatible API puts them: in `extra_content.google.thought_signature` of
//! a tool call or a message.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::borrow::Cow;

/// The placeholder for a tool call without a signature, such as one made by another provider's model. Gemini
/// rejects a request that has neither.
pub(super) const UNSIGNED: &str = "skip_thought_signature_validator";

/// The `extra_content` object.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ExtraContent<'a> {
    #[serde(borrow)]
    google: GoogleContent<'a>,
}

#[derive(Debug, Serialize, Deserialize)]
struct GoogleContent<'a> {
    #[serde(borrow)]
    thought_signature: Cow<'a, str>,
}

impl<'a> ExtraContent<'a> {
    /// Wraps a signature for the client to send back later.
    pub(super) const fn of(thought_signature: Cow<'a, str>) -> Self {
        Self { google: GoogleContent { thought_signature } }
    }

    /// Extracts the signature that a client sent back. Returns `None` if `extra` comes from another provider.
    pub(super) fn signature(extra: &'a RawValue) -> Option<Cow<'a, str>> {
        let extra: Self = serde_json::from_str(extra.get()).ok()?;
        Some(extra.google.thought_signature)
    }
}
