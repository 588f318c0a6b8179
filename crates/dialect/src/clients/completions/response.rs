//! Encodes a chat response as a legacy completion.

use crate::chat::response::parsed::ParsedDelta;
use crate::wire::object_reader::ObjectReader;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// A choice of a chat completion, whole or in a chunk.
#[derive(Deserialize)]
struct ChatChoice {
    index: u64,
    #[serde(alias = "message")]
    delta: ParsedDelta,
    finish_reason: Option<String>,
}

/// A whole completion and a chunk have the same form.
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
}

impl<'a> Completion<'a> {
    /// `None` for anything but an answer of chat.
    pub(super) fn of_chat(json: &'a [u8]) -> Option<Self> {
        // What comes from a provider that has completions itself is not parsed again.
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
    fn from(ChatChoice { index, delta, finish_reason }: ChatChoice) -> Self {
        Self { index, text: delta.content.text.unwrap_or_default(), logprobs: (), finish_reason }
    }
}

/// A whole answer of chat as a completion; `None` if it is none.
pub(crate) fn encode(body: &[u8]) -> Option<Bytes> {
    serde_json::to_vec(&Completion::of_chat(body)?).ok().map(Bytes::from)
}
