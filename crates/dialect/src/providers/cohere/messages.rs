//! Encodes messages for Cohere. They resemble OpenAI's, but text before tool calls becomes the `tool_plan`.

use crate::chat::request::decode_content_parts::Part;
use crate::chat::request::full_decode::{Assistant, Call, ToolResult, Turn};
use crate::wire::lazy_json_string::Text;
use crate::wire::request_error::Untranslatable;
use serde::Serialize;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// A chat message.
#[derive(Debug, Serialize)]
#[serde(tag = "role", rename_all = "snake_case")]
pub(super) enum Message<'a> {
    System {
        content: Vec<Content<'a>>,
    },
    User {
        content: Vec<Content<'a>>,
    },
    Assistant {
        #[serde(skip_serializing_if = "Vec::is_empty")]
        content: Vec<Content<'a>>,
        #[serde(skip_serializing_if = "String::is_empty")]
        tool_plan: String,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        tool_calls: Vec<ToolCall<'a>>,
    },
    Tool {
        tool_call_id: Cow<'a, str>,
        content: String,
    },
}

/// A content part of a message.
#[derive(Debug, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Content<'a> {
    Text { text: Text<'a> },
    ImageUrl { image_url: ImageUrl<'a> },
}

#[derive(Debug, Serialize)]
pub(super) struct ImageUrl<'a> {
    url: Cow<'a, str>,
}

/// A tool call made by the model.
#[derive(Debug, Serialize)]
pub(super) struct ToolCall<'a> {
    id: Cow<'a, str>,
    #[serde(rename = "type")]
    kind: &'static str,
    function: Function<'a>,
}

#[derive(Debug, Serialize)]
struct Function<'a> {
    name: Cow<'a, str>,
    /// The arguments, as a string that contains JSON.
    arguments: String,
}

/// The encoded messages, and the fields that were dropped because Cohere does not support them.
pub(super) struct Messages<'a> {
    pub(super) messages: Vec<Message<'a>>,
    pub(super) ignored: BTreeSet<&'static str>,
}

impl<'a> Messages<'a> {
    pub(super) fn of(turns: Vec<Turn<'a>>) -> Result<Self, Untranslatable> {
        let mut encoded = Self { messages: Vec::with_capacity(turns.len()), ignored: BTreeSet::new() };
        for turn in turns {
            let message = encoded.message(turn)?;
            encoded.messages.extend(message);
        }
        Ok(encoded)
    }

    /// Encodes one message. Returns `None` if it is empty, because Cohere rejects empty messages.
    fn message(&mut self, turn: Turn<'a>) -> Result<Option<Message<'a>>, Untranslatable> {
        let message = match turn {
            Turn::System(parts) => Message::System { content: encode_parts(parts)? },
            Turn::User(parts) => Message::User { content: encode_parts(parts)? },
            Turn::Assistant(Assistant { parts, calls, .. }) => {
                let tool_calls: Vec<_> = calls.into_iter().map(encode_tool_call).collect();
                let is_plan = !tool_calls.is_empty();
                let (tool_plan, content) = if is_plan {
                    (join_texts(parts)?, Vec::new())
                } else {
                    (String::new(), encode_parts(parts)?)
                };
                Message::Assistant { content, tool_plan, tool_calls }
            }
            Turn::Tool(ToolResult { call: tool_call_id, parts, is_error }) => {
                self.ignored.extend(is_error.then_some("messages.is_error"));
                Message::Tool { tool_call_id, content: join_texts(parts)? }
            }
        };
        let is_empty = match &message {
            Message::System { content } | Message::User { content } => content.is_empty(),
            Message::Assistant { content, tool_calls, .. } => content.is_empty() && tool_calls.is_empty(),
            Message::Tool { .. } => false,
        };
        Ok((!is_empty).then_some(message))
    }
}

fn encode_parts(parts: Vec<Part<'_>>) -> Result<Vec<Content<'_>>, Untranslatable> {
    let unsupported = |field| Some(Err(Untranslatable::Unsupported { field }));
    let encode = |part| match part {
        Part::Text(text) => (!text.is_empty()).then_some(Ok(Content::Text { text })),
        Part::Image { source, .. } => {
            Some(Ok(Content::ImageUrl { image_url: ImageUrl { url: source.into_url() } }))
        }
        Part::File { source, .. } => match source.as_text() {
            Some(text) => Some(Ok(Content::Text { text: text.into() })),
            None => unsupported("messages.content.file"),
        },
        Part::Audio(_) => unsupported("messages.content.input_audio"),
        Part::CacheMark(_) => None,
    };
    parts.into_iter().filter_map(encode).collect()
}

/// Joins the parts for a field that accepts only a string.
fn join_texts(parts: Vec<Part<'_>>) -> Result<String, Untranslatable> {
    let texts = encode_parts(parts)?.into_iter().map(|content| match content {
        Content::Text { text } => Ok(text.decoded().into_owned()),
        Content::ImageUrl { .. } => Err(Untranslatable::Unsupported { field: "messages.content.image_url" }),
    });
    texts.collect()
}

fn encode_tool_call(call: Call<'_>) -> ToolCall<'_> {
    let function = Function { name: call.tool.name, arguments: call.arguments.get().to_owned() };
    ToolCall { id: call.id, kind: "function", function }
}
