//! Carries Gemini's thought signatures, which a model needs back to continue its reasoning.
//!
//! They travel where Google's OpenAI-compatible API puts them: in `extra_content.google.thought_signature` of
//! a tool call or a message.

use serde::Serialize;
use std::borrow::Cow;

/// The placeholder for a tool call without a signature, such as one made by another provider's model. Gemini
/// rejects a request that has neither.
pub(crate) const UNSIGNED: &str = "skip_thought_signature_validator";

/// The `extra_content` object.
#[derive(Debug, Serialize)]
pub(super) struct ExtraContent<'a> {
    google: GoogleContent<'a>,
}

#[derive(Debug, Serialize)]
struct GoogleContent<'a> {
    thought_signature: Cow<'a, str>,
}

impl<'a> ExtraContent<'a> {
    /// Wraps a signature for the client to send back later.
    pub(super) const fn of(thought_signature: Cow<'a, str>) -> Self {
        Self { google: GoogleContent { thought_signature } }
    }
}
