//! Encodes messages for Anthropic: a separate system prompt, alternating roles, and tool results in user
//! messages.

use crate::chat::request::decode_content_parts::{Part, Source};
use crate::chat::request::full_decode::{Assistant, Call, ToolResult, Turn};
use crate::wire::lazy_json_string::Text;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::{RawValue, RawValueBuf};
use serde::Serialize;
use std::borrow::Cow;

/// A content block.
#[derive(Debug, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Block<'a> {
    Text {
        text: Text<'a>,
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
        input: RawValueBuf,
    },
    ToolResult {
        tool_use_id: Cow<'a, str>,
        content: Vec<Content<'a>>,
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        is_error: bool,
    },
}

/// A translated block, or a thinking block that Anthropic requires back unchanged.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(super) enum Content<'a> {
    New {
        #[serde(flatten)]
        block: Block<'a>,
        #[serde(skip_serializing_if = "Option::is_none")]
        cache_control: Option<&'a RawValue>,
    },
    Thinking(RawValueBuf),
}

/// The source of an image or a document.
#[derive(Debug, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum BlockSource<'a> {
    Base64 { media_type: Cow<'a, str>, data: Cow<'a, str> },
    Text { media_type: &'static str, data: String },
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

/// Encodes content parts as blocks. Omits blank text, which Anthropic rejects.
fn encode_parts(parts: Vec<Part<'_>>) -> Result<Vec<Content<'_>>, Untranslatable> {
    let mut blocks = Vec::with_capacity(parts.len());
    for part in parts {
        let block = match part {
            Part::CacheMark(mark) => {
                if let Some(Content::New { cache_control, .. }) = blocks.last_mut() {
                    *cache_control = Some(mark);
                }
                continue;
            }
            Part::Text(text) if text.is_blank() => continue,
            Part::Text(text) => Block::Text { text },
            Part::Image { source, .. } => Block::Image { source: source.into() },
            Part::File { source, name } => Block::Document { source: document_source(source)?, title: name },
            Part::Audio(_) => {
                return Err(Untranslatable::Unsupported { field: "messages.content.input_audio" });
            }
        };
        blocks.push(Content::New { block, cache_control: None });
    }
    Ok(blocks)
}

/// A document in base64 must be a PDF. Text has a source of its own.
fn document_source(source: Source<'_>) -> Result<BlockSource<'_>, Untranslatable> {
    if let Some(data) = source.as_text() {
        return Ok(BlockSource::Text { media_type: "text/plain", data });
    }
    if matches!(&source, Source::Inline { media_type, .. } if media_type != "application/pdf") {
        return Err(Untranslatable::Unsupported { field: "messages.content.file" });
    }
    Ok(source.into())
}

fn encode_tool_call(Call { id, tool, arguments, cache }: Call<'_>) -> Content<'_> {
    Content::New { block: Block::ToolUse { id, name: tool.name, input: arguments }, cache_control: cache }
}

/// Encodes a tool result. A cache mark in it goes on the result as a whole.
fn encode_result(
    ToolResult { call, mut parts, is_error }: ToolResult<'_>,
) -> Result<Content<'_>, Untranslatable> {
    let marks = parts.extract_if(.., |part| part.is_cache_mark());
    let cache_control =
        marks.filter_map(|part| if let Part::CacheMark(mark) = part { Some(mark) } else { None }).last();
    let block = Block::ToolResult { tool_use_id: call, content: encode_parts(parts)?, is_error };
    Ok(Content::New { block, cache_control })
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
            Turn::Assistant(Assistant { reasoning, parts, calls }) => {
                let thoughts = reasoning.blocks.into_iter().map(Content::Thinking);
                let calls = calls.into_iter().map(encode_tool_call);
                (Role::Assistant, thoughts.chain(encode_parts(parts)?).chain(calls).collect())
            }
            Turn::Tool(result) => (Role::User, vec![encode_result(result)?]),
        };
        match messages.last_mut().filter(|last| last.role == role) {
            _ if content.is_empty() => {}
            Some(last) => last.content.extend(content),
            None => messages.push(Message { role, content }),
        }
    }
    Ok((system, messages))
}
