//! Encodes messages for Anthropic: a separate system prompt, alternating roles, and tool results in user
//! messages.

use crate::chat::request::content_parts::{Part, Source};
use crate::chat::request::parsed::{Call, Turn};
use crate::wire::request_error::Untranslatable;
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// One block.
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

/// A block, or one that Anthropic gave and wants back as it was.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(super) enum Content<'a> {
    New(Block<'a>),
    Native(&'a RawValue),
}

/// Where the bytes of a block are.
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

/// The blocks of a message. Texts that say nothing, or white space alone, are left out: Anthropic refuses them.
fn said(parts: Vec<Part<'_>>) -> Result<Vec<Content<'_>>, Untranslatable> {
    let says = |part: &Part<'_>| !matches!(part, Part::Text { text, .. } if text.trim().is_empty());
    parts.into_iter().filter(says).map(|part| Ok(Content::New(block(part)?))).collect()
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

fn used(call: Call<'_>) -> Content<'_> {
    Content::New(Block::ToolUse { id: id(call.id), name: call.name, input: call.arguments })
}

/// The id of a call as Anthropic takes it. Other providers' have points and colons in them.
fn id(given: Cow<'_, str>) -> Cow<'_, str> {
    let is_taken = |letter: char| letter.is_ascii_alphanumeric() || letter == '_' || letter == '-';
    if given.chars().all(is_taken) { given } else { given.replace(|letter| !is_taken(letter), "_").into() }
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

/// What the system says, wherever it stands, and the turns of the two sides, of which none speaks twice in a row.
pub(super) fn encode_messages(
    turns: Vec<Turn<'_>>,
) -> Result<(Vec<Content<'_>>, Vec<Message<'_>>), Untranslatable> {
    let (mut system, mut messages) = (Vec::new(), Vec::<Message<'_>>::new());
    for turn in turns {
        let (role, content) = match turn {
            Turn::System(parts) => {
                system.extend(said(parts)?);
                continue;
            }
            Turn::User(parts) => (Role::User, said(parts)?),
            Turn::Assistant { thoughts, parts, calls, extra: _ } => {
                let thoughts = thoughts.into_iter().map(Content::Native);
                let calls = calls.into_iter().map(used);
                (Role::Assistant, thoughts.chain(said(parts)?).chain(calls).collect())
            }
            Turn::Tool { call, parts, is_error } => {
                let result = Block::ToolResult { tool_use_id: id(call), content: said(parts)?, is_error };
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
