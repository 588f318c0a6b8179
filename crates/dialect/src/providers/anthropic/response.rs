//! Decodes Anthropic's buffered responses and stop reasons into the internal format.

use super::usage::Usage;
use crate::chat::response::builder::{self, FinishReason};
use crate::chat::response::default_id_and_model::ResponseMetadata;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

#[derive(Deserialize)]
struct Message<'a> {
    id: String,
    model: String,
    #[serde(borrow)]
    content: Vec<&'a RawValue>,
    #[serde(default)]
    stop_reason: Option<String>,
    #[serde(default)]
    usage: Usage,
}

/// A content block of any type.
#[derive(Deserialize)]
struct Block<'a> {
    #[serde(borrow, rename = "type")]
    kind: Cow<'a, str>,
    #[serde(default)]
    text: String,
    #[serde(default)]
    thinking: String,
    #[serde(default)]
    id: String,
    #[serde(default)]
    name: String,
    #[serde(borrow, default)]
    input: Option<&'a RawValue>,
}

/// Decodes a buffered response into a chat completion. Returns `None` if the body cannot be parsed.
pub(crate) fn decode(body: &[u8], created: u64) -> Option<Bytes> {
    let message: Message<'_> = serde_json::from_slice(body).ok()?;
    let mut completion = builder::ResponseBuilder::default();
    for raw in message.content {
        let block: Block<'_> = serde_json::from_str(raw.get()).ok()?;
        match &*block.kind {
            "text" => completion.push_text(&block.text),
            "thinking" | "redacted_thinking" => {
                completion.reasoning_content.push_str(&block.thinking);
                completion.thinking_blocks.push(Cow::Borrowed(raw));
            }
            "tool_use" => {
                completion.push_tool_call(
                    block.id.into(),
                    block.name.into(),
                    block.input.map_or("{}", RawValue::get).into(),
                );
            }
            // Other blocks come from hosted tools, which the provider has already run.
            _ => {}
        }
    }
    let finish_reason = finish_reason(message.stop_reason.as_deref().unwrap_or_default());
    let metadata = ResponseMetadata { id: message.id, model: message.model, created };
    Some(completion.build(finish_reason, &metadata, message.usage.to_openai()))
}

/// Converts a stop reason to OpenAI's finish reason.
pub(super) fn finish_reason(stop_reason: &str) -> FinishReason {
    match stop_reason {
        "max_tokens" | "model_context_window_exceeded" => "length".into(),
        "tool_use" => "tool_calls".into(),
        "refusal" => "content_filter".into(),
        "stop_sequence" => FinishReason::STOP_SEQUENCE,
        "end_turn" | "" => "stop".into(),
        other => FinishReason::other(other),
    }
}
