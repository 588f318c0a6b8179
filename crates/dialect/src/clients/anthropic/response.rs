//! Encodes a buffered response for a Messages API client. The stream encoder reuses its wire types.

use super::citations;
use super::usage::Usage;
use crate::chat::request::full_decode::arguments_object;
use crate::chat::response::citation::Citation;
use crate::chat::response::decode_message_content::{first_reasoning, non_empty};
use crate::chat::response::finish_reason::{Finish, early_end, leaves_text_whole};
use crate::chat::response::full_decode::{self, Choice, Completion, call_id};
use bytes::Bytes;
use quorate_raw_json::{RawValue, RawValueBuf};
use serde::Serialize;
use serde_json::Value;
use std::borrow::Cow;

/// A complete message, or the initial one in a `message_start` event.
#[derive(Serialize)]
pub(super) struct Message<'a> {
    pub(super) id: &'a str,
    #[serde(rename = "type")]
    pub(super) kind: &'static str,
    pub(super) role: &'static str,
    pub(super) model: &'a str,
    pub(super) content: Vec<Block<'a>>,
    pub(super) stop_reason: Option<&'a str>,
    pub(super) stop_sequence: Option<&'static str>,
    /// The provider's own word for an early end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) native_finish_reason: Option<String>,
    pub(super) usage: Usage,
}

/// A complete content block, or the initial one in a `content_block_start` event.
#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Block<'a> {
    Text {
        text: Cow<'a, str>,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        citations: Vec<Value>,
    },
    Thinking {
        thinking: Cow<'a, str>,
        signature: &'static str,
    },
    RedactedThinking {
        data: Cow<'a, str>,
    },
    ToolUse {
        id: Cow<'a, str>,
        name: Cow<'a, str>,
        input: RawValueBuf,
    },
    #[serde(untagged)]
    Native(&'a RawValue),
}

/// Returns `{}`.
pub(super) fn empty_object() -> RawValueBuf {
    RawValue::from_string("{}".to_owned()).expect("the literal is valid JSON")
}

/// Converts a finish reason to a stop reason. Returns `None` if the message has not ended.
///
/// Some providers report a normal stop after a tool call, which `has_called` corrects.
pub(super) fn stop_reason(
    finish_reason: Option<&str>,
    native: Option<&str>,
    has_called: bool,
) -> Option<&'static str> {
    Some(match Finish::of(finish_reason?, native) {
        Finish::Other("pause_turn") => "pause_turn",
        Finish::Other(reason) if leaves_text_whole(reason) => "end_turn",
        Finish::Length | Finish::Other(_) => "max_tokens",
        Finish::ToolCalls => "tool_use",
        Finish::ContentFilter => "refusal",
        Finish::Stop if has_called => "tool_use",
        Finish::Stop if native == Some("stop_sequence") => "stop_sequence",
        Finish::Stop => "end_turn",
    })
}

/// Encodes a buffered chat completion. Returns `None` if the body is not one.
pub(crate) fn encode(body: &[u8]) -> Option<Bytes> {
    let completion: Completion<'_> = serde_json::from_slice(body).ok()?;
    let cited = completion.cited();
    let Choice { message, finish_reason, native_finish_reason, .. } =
        completion.choices.into_iter().next().unwrap_or_default();
    let has_called = message.tool_calls.as_ref().is_some_and(|calls| !calls.is_empty());
    let message = Message {
        id: completion.id.as_deref().unwrap_or_default(),
        kind: "message",
        role: "assistant",
        model: completion.model.as_deref().unwrap_or_default(),
        content: blocks(message, &cited, completion.id.as_deref().unwrap_or_default()),
        stop_reason: stop_reason(
            finish_reason.as_deref().or(Some("stop")),
            native_finish_reason.as_deref(),
            has_called,
        ),
        stop_sequence: None,
        native_finish_reason: early_end(finish_reason.as_deref(), native_finish_reason.as_deref()),
        usage: Usage::of(completion.usage).unwrap_or_default(),
    };
    serde_json::to_vec(&message).ok().map(Bytes::from)
}

fn blocks<'a>(message: full_decode::Message<'a>, cited: &[Citation], id: &str) -> Vec<Block<'a>> {
    let mut blocks: Vec<_> = match message.thinking_blocks {
        Some(thinking_blocks) => thinking_blocks.into_iter().map(Block::Native).collect(),
        None => first_reasoning([message.reasoning_content, message.reasoning, message.content.thought])
            .map(|thinking| Block::Thinking { thinking: thinking.into(), signature: "" })
            .into_iter()
            .collect(),
    };
    if let Some(text) = non_empty(message.content.text) {
        let citations = cited.iter().map(|citation| citations::encode(citation, &text)).collect();
        blocks.push(Block::Text { text: text.into(), citations });
    }
    blocks.extend(
        non_empty(message.refusal).map(|text| Block::Text { text: text.into(), citations: Vec::new() }),
    );
    blocks.extend(message.tool_calls.unwrap_or_default().into_iter().enumerate().map(|(index, call)| {
        Block::ToolUse {
            id: Cow::Owned(call_id(call.id, id, index)),
            name: Cow::Owned(call.function.tool.name),
            input: arguments_object(&call.function.arguments),
        }
    }));
    blocks
}
