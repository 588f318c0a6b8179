//! Carries Gemini's thought signatures, which a model needs back to continue its reasoning.
//!
//! They travel where Google's OpenAI-compatible API puts them: in `extra_content.google.thought_signature` of
//! a tool call or a message.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::borrow::Cow;

/// Said of a call that came without a signature, as one that another provider's model made: Gemini refuses conversations where nothing is said.
pub(super) const UNSIGNED: &str = "skip_thought_signature_validator";

/// What stands under `extra_content`.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ExtraContent<'a> {
    #[serde(borrow)]
    google: Signed<'a>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Signed<'a> {
    #[serde(borrow)]
    thought_signature: Cow<'a, str>,
}

impl<'a> ExtraContent<'a> {
    /// With a signature for the client to keep.
    pub(super) const fn of(thought_signature: Cow<'a, str>) -> Self {
        Self { google: Signed { thought_signature } }
    }

    /// The signature that a client gives back; `None` if what it gives is another provider's.
    pub(super) fn signature(extra: &'a RawValue) -> Option<Cow<'a, str>> {
        let extra: Self = serde_json::from_str(extra.get()).ok()?;
        Some(extra.google.thought_signature)
    }
}
