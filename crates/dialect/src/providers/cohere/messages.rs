//! Encodes messages for Cohere. They resemble OpenAI's, but text before tool calls becomes the `tool_plan`.

use crate::chat::request::decode_content_parts::{Part, Source};
use crate::chat::request::full_decode::{Call, Turn};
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
    Text { text: Cow<'a, str> },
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
            Turn::System(parts) => Message::System { content: self.encode_parts(parts)? },
            Turn::User(parts) => Message::User { content: self.encode_parts(parts)? },
            Turn::Assistant { thoughts, parts, calls, extra: _ } => {
                // Signed thinking blocks are valid only for the provider that produced them.
                self.ignore_if(!thoughts.is_empty(), "messages.thinking_blocks");
                let tool_calls: Vec<_> = calls.into_iter().map(encode_tool_call).collect();
                let is_plan = !tool_calls.is_empty();
                let (tool_plan, content) = if is_plan {
                    (self.text(parts)?, Vec::new())
                } else {
                    (String::new(), self.encode_parts(parts)?)
                };
                Message::Assistant { content, tool_plan, tool_calls }
            }
            Turn::Tool { call: tool_call_id, parts, is_error } => {
                self.ignore_if(is_error, "messages.is_error");
                Message::Tool { tool_call_id, content: self.text(parts)? }
            }
        };
        let is_empty = match &message {
            Message::System { content } | Message::User { content } => content.is_empty(),
            Message::Assistant { content, tool_calls, .. } => content.is_empty() && tool_calls.is_empty(),
            Message::Tool { .. } => false,
        };
        Ok((!is_empty).then_some(message))
    }

    fn encode_parts(&mut self, parts: Vec<Part<'a>>) -> Result<Vec<Content<'a>>, Untranslatable> {
        let has_content = |part: &Part<'_>| !matches!(part, Part::Text { text, .. } if text.is_empty());
        parts.into_iter().filter(has_content).map(|part| self.part(part)).collect()
    }

    /// Joins the parts for a field that accepts only a string.
    fn text(&mut self, parts: Vec<Part<'a>>) -> Result<String, Untranslatable> {
        let texts = parts.into_iter().map(|part| match self.part(part)? {
            Content::Text { text } => Ok(text),
            Content::ImageUrl { .. } => {
                Err(Untranslatable::Unsupported { field: "messages.content.image_url" })
            }
        });
        texts.collect()
    }

    fn part(&mut self, part: Part<'a>) -> Result<Content<'a>, Untranslatable> {
        match part {
            Part::Text { text, cache } => {
                self.ignore_if(cache.is_some(), "messages.content.cache_control");
                Ok(Content::Text { text })
            }
            Part::Image(source) => Ok(Content::ImageUrl { image_url: ImageUrl { url: url_of(source) } }),
            Part::Audio(_) => Err(Untranslatable::Unsupported { field: "messages.content.input_audio" }),
            Part::File { .. } => Err(Untranslatable::Unsupported { field: "messages.content.file" }),
        }
    }

    fn ignore_if(&mut self, is_present: bool, field: &'static str) {
        if is_present {
            self.ignored.insert(field);
        }
    }
}

/// Returns the source's URL. Inline data becomes a `data:` URL (RFC 2397).
fn url_of(source: Source<'_>) -> Cow<'_, str> {
    match source {
        Source::Inline { media_type, bytes } => format!("data:{media_type};base64,{bytes}").into(),
        Source::Url(url) => url,
    }
}

fn encode_tool_call(call: Call<'_>) -> ToolCall<'_> {
    let function = Function { name: call.name, arguments: call.arguments.get().to_owned() };
    ToolCall { id: call.id, kind: "function", function }
}
