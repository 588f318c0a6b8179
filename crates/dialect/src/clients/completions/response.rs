//! Encodes a chat response as a legacy completion.

use crate::chat::response::finish_reason::early_end;
use crate::chat::response::full_decode::ParsedDelta;
use crate::wire::object_reader::ObjectReader;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};

/// A choice of a buffered chat completion or of a chunk.
#[derive(Deserialize)]
struct ChatChoice {
    index: u64,
    #[serde(alias = "message")]
    delta: ParsedDelta,
    finish_reason: Option<String>,
    native_finish_reason: Option<String>,
}

/// A legacy completion. Buffered responses and chunks have the same shape.
#[derive(Serialize)]
pub(super) struct Completion<'a> {
    object: &'static str,
    #[serde(flatten)]
    rest: ObjectReader<'a>,
    choices: Vec<Choice>,
}

#[derive(Serialize)]
struct Choice {
    index: u64,
    text: String,
    logprobs: (),
    finish_reason: Option<String>,
    /// The provider's own word for an early end.
    #[serde(skip_serializing_if = "Option::is_none")]
    native_finish_reason: Option<String>,
}

impl<'a> Completion<'a> {
    /// Converts a chat completion or chunk. Returns `None` for any other body.
    pub(super) fn of_chat(json: &'a [u8]) -> Option<Self> {
        // Avoids parsing the response of a provider that supports completions natively.
        memchr::memmem::find(json, br#""object":"chat.completion"#)?;
        let mut rest = ObjectReader::of(json).ok()?;
        rest.take::<&RawValue>("object").ok()?;
        let choices: Vec<ChatChoice> = rest.take("choices").ok()??;
        Some(Self {
            object: "text_completion",
            rest,
            choices: choices.into_iter().map(Choice::from).collect(),
        })
    }
}

impl From<ChatChoice> for Choice {
    fn from(ChatChoice { index, delta, finish_reason, native_finish_reason }: ChatChoice) -> Self {
        let native_finish_reason = early_end(finish_reason.as_deref(), native_finish_reason.as_deref());
        Self {
            index,
            text: delta.content.text.unwrap_or_default(),
            logprobs: (),
            finish_reason,
            native_finish_reason,
        }
    }
}

/// Encodes a buffered chat completion as a legacy completion. Returns `None` if the body is not one.
pub(crate) fn encode(body: &[u8]) -> Option<Bytes> {
    serde_json::to_vec(&Completion::of_chat(body)?).ok().map(Bytes::from)
}
