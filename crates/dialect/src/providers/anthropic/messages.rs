//! Encodes messages for Anthropic: a separate system prompt, alternating roles, and tool results in user
//! messages.

use crate::chat::request::decode_content_parts::{Part, Source};
use crate::chat::request::full_decode::{Call, Turn};
use crate::wire::request_error::Untranslatable;
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// A content block.
#[derive(Debug, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Block<'a> {
    Text {
        text: Cow<'a, str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        cache_control: Option<&'a RawValue>,
    },
    Image {
        source: BlockSource<'a>,
    },
    Document {
        source: BlockSource<'a>,
        #[serde(skip_serializing_if = "Option::is_none")]
        title: Option<Cow<'a, str>>,
    },
    ToolUse {
        id: Cow<'a, str>,
        name: Cow<'a, str>,
        input: Box<RawValue>,
    },
    ToolResult {
        tool_use_id: Cow<'a, str>,
        content: Vec<Content<'a>>,
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        is_error: bool,
    },
}

/// A translated block, or a native block that Anthropic requires back unchanged.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(super) enum Content<'a> {
    New(Block<'a>),
    Native(&'a RawValue),
}

/// The source of an image or a document.
#[derive(Debug, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum BlockSource<'a> {
    Base64 { media_type: Cow<'a, str>, data: Cow<'a, str> },
    Url { url: Cow<'a, str> },
}

impl<'a> From<Source<'a>> for BlockSource<'a> {
    fn from(source: Source<'a>) -> Self {
        match source {
            Source::Inline { media_type, bytes } => Self::Base64 { media_type, data: bytes },
            Source::Url(url) => Self::Url { url },
        }
    }
}

/// Encodes content parts as blocks. Omits empty and whitespace-only text, which Anthropic rejects.
fn encode_parts(parts: Vec<Part<'_>>) -> Result<Vec<Content<'_>>, Untranslatable> {
    let has_content = |part: &Part<'_>| !matches!(part, Part::Text { text, .. } if text.trim().is_empty());
    parts.into_iter().filter(has_content).map(|part| Ok(Content::New(block(part)?))).collect()
}

fn block(part: Part<'_>) -> Result<Block<'_>, Untranslatable> {
    Ok(match part {
        Part::Text { text, cache } => Block::Text { text, cache_control: cache },
        Part::Image(source) => Block::Image { source: source.into() },
        Part::File { source, name } => Block::Document { source: source.into(), title: name },
        Part::Audio(_) => {
            return Err(Untranslatable::Unsupported { field: "messages.content.input_audio" });
        }
    })
}

fn encode_tool_call(call: Call<'_>) -> Content<'_> {
    Content::New(Block::ToolUse { id: sanitize_id(call.id), name: call.name, input: call.arguments })
}

/// Replaces the characters that Anthropic rejects in a tool call id. Other providers' ids contain dots and
/// colons.
fn sanitize_id(original: Cow<'_, str>) -> Cow<'_, str> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    if original.chars().all(is_allowed) { original } else { original.replace(|c| !is_allowed(c), "_").into() }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Role {
    User,
    Assistant,
}

#[derive(Debug, Serialize)]
pub(super) struct Message<'a> {
    role: Role,
    content: Vec<Content<'a>>,
}

/// Returns the system prompt, collected from all system messages, and the other messages. Consecutive
/// messages with the same role are merged.
pub(super) fn encode_messages(
    turns: Vec<Turn<'_>>,
) -> Result<(Vec<Content<'_>>, Vec<Message<'_>>), Untranslatable> {
    let (mut system, mut messages) = (Vec::new(), Vec::<Message<'_>>::new());
    for turn in turns {
        let (role, content) = match turn {
            Turn::System(parts) => {
                system.extend(encode_parts(parts)?);
                continue;
            }
            Turn::User(parts) => (Role::User, encode_parts(parts)?),
            Turn::Assistant { thoughts, parts, calls, extra: _ } => {
                let thoughts = thoughts.into_iter().map(Content::Native);
                let calls = calls.into_iter().map(encode_tool_call);
                (Role::Assistant, thoughts.chain(encode_parts(parts)?).chain(calls).collect())
            }
            Turn::Tool { call, parts, is_error } => {
                let result = Block::ToolResult {
                    tool_use_id: sanitize_id(call),
                    content: encode_parts(parts)?,
                    is_error,
                };
                (Role::User, vec![Content::New(result)])
            }
        };
        match messages.last_mut().filter(|last| last.role == role) {
            _ if content.is_empty() => {}
            Some(last) => last.content.extend(content),
            None => messages.push(Message { role, content }),
        }
    }
    Ok((system, messages))
}
