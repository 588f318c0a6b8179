//! Encodes messages for Bedrock: a separate system prompt, alternating roles, and tool results in user
//! messages.

use crate::chat::request::content_parts::{Part, Source};
use crate::chat::request::parsed::Turn;
use crate::wire::request_error::Untranslatable;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::mem;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Role {
    User,
    Assistant,
}

/// What one side says before the other does.
#[derive(Debug, Serialize)]
pub(super) struct Message<'a> {
    role: Role,
    content: Vec<Block<'a>>,
}

impl Message<'_> {
    /// Bedrock refuses documents that come without a word: their name is one.
    fn introduce(&mut self) {
        if self.content.iter().any(|block| matches!(block, Block::Text(_))) {
            return;
        }
        let named = self.content.iter().enumerate().find_map(|(place, block)| match block {
            Block::Document(document) => Some((place, document.name.clone()?)),
            Block::Text(_)
            | Block::Image(_)
            | Block::Audio(_)
            | Block::ToolUse(_)
            | Block::ToolResult(_)
            | Block::ReasoningContent(_)
            | Block::CachePoint(_) => None,
        });
        if let Some((place, name)) = named {
            self.content.insert(place, Block::Text(name.into()));
        }
    }
}

/// All that was said.
#[derive(Debug, Default)]
pub(super) struct Messages<'a> {
    pub(super) system: Vec<Block<'a>>,
    pub(super) messages: Vec<Message<'a>>,
    /// Fields that Bedrock has no word for.
    pub(super) ignored: BTreeSet<&'static str>,
    /// Whether tools were called in it.
    pub(super) has_calls: bool,
    n_documents: usize,
    /// Whether the model may be told that a tool failed. Others than these refuse to be told.
    hears_of_errors: bool,
}

/// Whose models may be told that a tool failed, as their ids have it.
const HEAR_OF_ERRORS: [&str; 2] = ["anthropic.", "amazon.nova"];

/// A thought in Anthropic's words, which are those of Anthropic's models behind Bedrock, too.
#[derive(Deserialize)]
struct Thinking<'a> {
    #[serde(borrow, default)]
    thinking: Cow<'a, str>,
    #[serde(borrow, default)]
    signature: Cow<'a, str>,
    #[serde(borrow, default)]
    data: Cow<'a, str>,
}

impl<'a> Messages<'a> {
    pub(super) fn of(model: &str, turns: Vec<Turn<'a>>) -> Result<Self, Untranslatable> {
        let hears_of_errors = HEAR_OF_ERRORS.iter().any(|maker| model.contains(maker));
        let mut conversation = Self { hears_of_errors, ..Self::default() };
        turns.into_iter().try_for_each(|turn| conversation.hear(turn))?;
        if conversation.messages.is_empty() {
            // Somebody has to say something.
            let content = mem::take(&mut conversation.system);
            conversation.messages.push(Message { role: Role::User, content });
        }
        conversation.messages.iter_mut().for_each(Message::introduce);
        Ok(conversation)
    }

    fn hear(&mut self, turn: Turn<'a>) -> Result<(), Untranslatable> {
        let (role, content) = match turn {
            Turn::System(parts) => {
                let blocks = self.blocks(parts)?;
                self.system.extend(blocks);
                return Ok(());
            }
            Turn::User(parts) => (Role::User, self.blocks(parts)?),
            Turn::Assistant { thoughts, parts, calls, extra: _ } => {
                let mut said: Vec<_> = thoughts.into_iter().filter_map(|raw| self.thought(raw)).collect();
                said.extend(self.blocks(parts)?);
                self.has_calls |= !calls.is_empty();
                said.extend(calls.into_iter().map(|call| {
                    let (tool_use_id, name, input) = (id(call.id), call.name, call.arguments);
                    Block::ToolUse(ToolUse { tool_use_id, name, input })
                }));
                (Role::Assistant, said)
            }
            Turn::Tool { call, parts, is_error } => {
                if is_error && !self.hears_of_errors {
                    self.ignored.insert("messages.is_error");
                }
                let status = (is_error && self.hears_of_errors).then_some(Status::Error);
                (Role::User, self.result(call, parts, status)?)
            }
        };
        match self.messages.last_mut().filter(|last| last.role == role) {
            Some(last) => last.content.extend(content),
            None if content.is_empty() => {}
            None => self.messages.push(Message { role, content }),
        }
        Ok(())
    }

    /// A thought that was signed; others no model wants back.
    fn thought(&mut self, raw: &'a RawValue) -> Option<Block<'a>> {
        let thought = match serde_json::from_str(raw.get()) {
            Ok(Thinking { thinking: text, signature, .. }) if !signature.is_empty() => {
                Reasoning::ReasoningText { text, signature }
            }
            Ok(Thinking { data, .. }) if !data.is_empty() => Reasoning::RedactedContent(data),
            Ok(_) | Err(_) => {
                self.ignored.insert("messages.thinking_blocks");
                return None;
            }
        };
        Some(Block::ReasoningContent(thought))
    }

    /// What a tool gave back. In it there is no place for marks of the cache: they follow it.
    fn result(
        &mut self,
        call: Cow<'a, str>,
        parts: Vec<Part<'a>>,
        status: Option<Status>,
    ) -> Result<Vec<Block<'a>>, Untranslatable> {
        let is_mark = |block: &Block<'_>| matches!(block, Block::CachePoint(_));
        let (marks, content): (Vec<_>, Vec<_>) = self.blocks(parts)?.into_iter().partition(is_mark);
        let result = Block::ToolResult(ToolResult { tool_use_id: id(call), content, status });
        Ok([result].into_iter().chain(marks.into_iter().take(1)).collect())
    }

    /// The blocks of a message. Texts that say nothing are left out: Bedrock refuses them.
    fn blocks(&mut self, parts: Vec<Part<'a>>) -> Result<Vec<Block<'a>>, Untranslatable> {
        let mut blocks = Vec::with_capacity(parts.len());
        for part in parts {
            match part {
                Part::Text { text, .. } if text.trim().is_empty() => {}
                Part::Text { text, cache } => {
                    blocks.push(Block::Text(text));
                    blocks.extend(cache.map(CachePoint::of).map(Block::CachePoint));
                }
                Part::Image(source) => {
                    blocks.push(Block::Image(Media::of(source, "messages.content.image_url")?));
                }
                Part::Audio(source) => {
                    blocks.push(Block::Audio(Media::of(source, "messages.content.input_audio")?));
                }
                Part::File { source, name } => {
                    let mut document = Media::of(source, "messages.content.file")?;
                    document.name = Some(self.name_of(name.as_deref().unwrap_or_default()));
                    blocks.push(Block::Document(document));
                }
            }
        }
        Ok(blocks)
    }

    /// The name of a document: of few characters, and its own.
    fn name_of(&mut self, file: &str) -> String {
        const LONGEST: usize = 100;
        let file = if file.is_empty() { "document" } else { file };
        self.n_documents += 1;
        let plain = |letter: char| if letter.is_ascii_alphanumeric() { letter } else { '-' };
        let name: String = file.chars().take(LONGEST).map(plain).collect();
        if self.n_documents > 1 { format!("{name} ({})", self.n_documents) } else { name }
    }
}

/// One block.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Block<'a> {
    Text(Cow<'a, str>),
    Image(Media<'a>),
    Audio(Media<'a>),
    Document(Media<'a>),
    ToolUse(ToolUse<'a>),
    ToolResult(ToolResult<'a>),
    ReasoningContent(Reasoning<'a>),
    CachePoint(CachePoint),
}

/// Something that is no text.
#[derive(Debug, Serialize)]
pub(super) struct Media<'a> {
    format: Cow<'a, str>,
    /// Documents have one each.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) name: Option<String>,
    source: Place<'a>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
enum Place<'a> {
    Bytes(Cow<'a, str>),
}

/// A tool that the model called.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ToolUse<'a> {
    pub(super) tool_use_id: Cow<'a, str>,
    pub(super) name: Cow<'a, str>,
    pub(super) input: Box<RawValue>,
}

/// What a tool gave back.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ToolResult<'a> {
    pub(super) tool_use_id: Cow<'a, str>,
    pub(super) content: Vec<Block<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) status: Option<Status>,
}

/// What came of a tool, if it gave back no answer.
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Status {
    Error,
}

/// What the model thought, as it signed it.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Reasoning<'a> {
    ReasoningText { text: Cow<'a, str>, signature: Cow<'a, str> },
    RedactedContent(Cow<'a, str>),
}

/// Up to where the provider may keep what it has read.
#[derive(Debug, Serialize)]
pub(super) struct CachePoint {
    #[serde(rename = "type")]
    kind: &'static str,
    /// For how long, if that is not the usual time.
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl: Option<&'static str>,
}

impl CachePoint {
    /// That of a part which is marked in Anthropic's words.
    pub(super) fn of(cache_control: &RawValue) -> Self {
        let is_long = cache_control.get().contains(r#""1h""#);
        Self { kind: "default", ttl: is_long.then_some("1h") }
    }
}

/// The id of a call as Bedrock takes it: of few letters, and short. Of one that is changed a checksum is left, so that no two become the same.
fn id(given: Cow<'_, str>) -> Cow<'_, str> {
    const LONGEST: usize = 64;
    const CHECKSUM: usize = 9;
    let is_taken = |letter: char| letter.is_ascii_alphanumeric() || letter == '_' || letter == '-';
    if given.len() <= LONGEST && given.chars().all(is_taken) {
        return given;
    }
    let taken = |letter| if is_taken(letter) { letter } else { '_' };
    let begun: String = given.chars().take(LONGEST - CHECKSUM).map(taken).collect();
    format!("{begun}_{:08x}", crc32fast::hash(given.as_bytes())).into()
}

/// What Bedrock calls the formats that have a media type of another name. All others are called as their media types end.
const FORMATS: [(&str, &str); 11] = [
    ("image/jpg", "jpeg"),
    ("audio/mpeg", "mp3"),
    ("text/plain", "txt"),
    ("text/markdown", "md"),
    ("application/msword", "doc"),
    ("application/vnd.openxmlformats-officedocument.wordprocessingml.document", "docx"),
    ("application/vnd.ms-excel", "xls"),
    ("application/vnd.openxmlformats-officedocument.spreadsheetml.sheet", "xlsx"),
    ("audio/x-wav", "wav"),
    ("audio/wave", "wav"),
    ("application/csv", "csv"),
];

impl<'a> Media<'a> {
    /// # Errors
    /// It is not in the request.
    pub(super) fn of(source: Source<'a>, field: &'static str) -> Result<Self, Untranslatable> {
        let (format, source) = match source {
            Source::Inline { media_type, bytes } => (format_of(media_type), Place::Bytes(bytes)),
            // Bedrock looks up nothing but its own storage, and there by our account: what clients may not see.
            Source::Url(_) => return Err(Untranslatable::Unsupported { field }),
        };
        Ok(Self { format, name: None, source })
    }
}

fn format_of(media_type: Cow<'_, str>) -> Cow<'_, str> {
    if let Some((_, format)) = FORMATS.iter().find(|(other, _)| *other == media_type) {
        return (*format).into();
    }
    match media_type.split_once('/') {
        Some((_, end)) => end.to_owned().into(),
        None => media_type,
    }
}
