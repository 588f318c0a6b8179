//! Encodes messages for Bedrock: a separate system prompt, alternating roles, and tool results in user
//! messages.

use crate::chat::request::decode_content_parts::{Part, Source};
use crate::chat::request::full_decode::{self, Assistant, Call, Turn};
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::lazy_json_string::Text;
use crate::wire::request_error::Untranslatable;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_raw_json::{RawValue, RawValueBuf};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Role {
    User,
    Assistant,
}

/// A message: the consecutive content of one role.
#[derive(Debug, Serialize)]
pub(super) struct Message<'a> {
    role: Role,
    content: Vec<Block<'a>>,
}

impl Message<'_> {
    /// Inserts a document's name as text if the message has none. Bedrock rejects documents without text.
    fn ensure_text_with_document(&mut self) {
        if self.content.iter().any(|block| matches!(block, Block::Text(_))) {
            return;
        }
        let named = self.content.iter().enumerate().find_map(|(index, block)| match block {
            Block::Document(document) => Some((index, document.name.clone()?)),
            Block::Text(_)
            | Block::Image(_)
            | Block::Audio(_)
            | Block::ToolUse(_)
            | Block::ToolResult(_)
            | Block::ReasoningContent(_)
            | Block::CachePoint(_) => None,
        });
        if let Some((index, name)) = named {
            self.content.insert(index, Block::Text(name.into()));
        }
    }
}

/// The encoded system prompt and messages of a request.
#[derive(Debug, Default)]
pub(super) struct Messages<'a> {
    pub(super) system: Vec<Block<'a>>,
    pub(super) messages: Vec<Message<'a>>,
    /// The fields that were dropped because Bedrock does not support them.
    pub(super) ignored: BTreeSet<&'static str>,
    n_documents: usize,
    cites_documents: bool,
    /// Whether the model accepts an error status on a tool result.
    supports_error_status: bool,
}

/// A thinking block in Anthropic's format, which Anthropic's models on Bedrock also produce.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Thinking {
    thinking: String,
    signature: String,
    data: String,
}

impl<'a> Messages<'a> {
    pub(super) fn of(
        supports_error_status: bool,
        cites_documents: bool,
        turns: Vec<Turn<'a>>,
    ) -> Result<Self, Untranslatable> {
        let mut conversation = Self { supports_error_status, cites_documents, ..Self::default() };
        turns.into_iter().try_for_each(|turn| conversation.add_turn(turn))?;
        conversation.messages.iter_mut().for_each(Message::ensure_text_with_document);
        Ok(conversation)
    }

    fn add_turn(&mut self, turn: Turn<'a>) -> Result<(), Untranslatable> {
        let (role, content) = match turn {
            Turn::System(parts) => {
                let blocks = self.blocks(parts)?;
                self.system.extend(blocks);
                return Ok(());
            }
            Turn::User(parts) => (Role::User, self.blocks(parts)?),
            Turn::Assistant(Assistant { reasoning, parts, calls }) => {
                let mut blocks: Vec<_> = reasoning.blocks.iter().map(|raw| encode_thought(raw)).collect();
                let mut content = self.blocks(parts)?;
                // Bedrock rejects a cache point that follows reasoning, as one on a blank text would.
                let n_misplaced =
                    content.iter().take_while(|it| !blocks.is_empty() && it.is_cache_point()).count();
                let misplaced = content.drain(..n_misplaced).next();
                blocks.extend(content);
                for Call { id, tool, arguments, cache } in calls {
                    blocks.push(Block::ToolUse(ToolUse {
                        tool_use_id: id,
                        name: tool.name,
                        input: arguments,
                    }));
                    blocks.extend(cache.map(CachePoint::of).map(Block::CachePoint));
                }
                match blocks.last() {
                    Some(Block::ReasoningContent(_)) if misplaced.is_some() => {
                        self.ignored.insert("messages.content.cache_control");
                    }
                    Some(Block::CachePoint(_)) => {}
                    _ => blocks.extend(misplaced),
                }
                (Role::Assistant, blocks)
            }
            Turn::Tool(full_decode::ToolResult { call, parts, is_error }) => {
                if is_error && !self.supports_error_status {
                    self.ignored.insert("messages.is_error");
                }
                let status = (is_error && self.supports_error_status).then_some(Status::Error);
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

    /// Encodes a tool result. It cannot contain a cache point, so the cache point follows it.
    fn result(
        &mut self,
        call: Cow<'a, str>,
        parts: Vec<Part<'a>>,
        status: Option<Status>,
    ) -> Result<Vec<Block<'a>>, Untranslatable> {
        let (cache_points, mut content): (Vec<_>, Vec<_>) =
            self.blocks(parts)?.into_iter().partition(Block::is_cache_point);
        if status.is_some() && content.is_empty() {
            // Bedrock rejects an error without content.
            content.push(Block::Text("Error".to_owned().into()));
        }
        let result = Block::ToolResult(ToolResult { tool_use_id: call, content, status });
        Ok([result].into_iter().chain(cache_points.into_iter().take(1)).collect())
    }

    /// Encodes content parts as blocks. Omits blank text, which Bedrock rejects.
    fn blocks(&mut self, parts: Vec<Part<'a>>) -> Result<Vec<Block<'a>>, Untranslatable> {
        let mut blocks = Vec::with_capacity(parts.len());
        for part in parts {
            match part {
                Part::Text(text) if text.is_blank() => {}
                Part::Text(text) => blocks.push(Block::Text(text)),
                Part::CacheMark(mark) => blocks.push(Block::CachePoint(CachePoint::of(mark))),
                Part::Image { source, .. } => {
                    blocks.push(Block::Image(Media::of(source, "messages.content.image_url")?));
                }
                Part::Audio(source) => {
                    blocks.push(Block::Audio(Media::of(source, "messages.content.input_audio")?));
                }
                Part::File { source, name } => {
                    let mut document = Media::document(source)?;
                    document.name = Some(self.document_name(name.as_deref().unwrap_or_default()));
                    if self.cites_documents {
                        document.enable_citations();
                    }
                    blocks.push(Block::Document(document));
                }
            }
        }
        Ok(blocks)
    }

    /// Returns a unique document name that has only characters that Bedrock accepts.
    fn document_name(&mut self, file: &str) -> String {
        const LEN_MAX: usize = 100;
        let file = if file.is_empty() { "document" } else { file };
        self.n_documents += 1;
        let sanitize = |c: char| if c.is_ascii_alphanumeric() { c } else { '-' };
        let name: String = file.chars().take(LEN_MAX).map(sanitize).collect();
        if self.n_documents > 1 { format!("{name} ({})", self.n_documents) } else { name }
    }
}

/// A content block.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Block<'a> {
    Text(Text<'a>),
    Image(Media<'a>),
    Audio(Media<'a>),
    Document(Media<'a>),
    ToolUse(ToolUse<'a>),
    ToolResult(ToolResult<'a>),
    ReasoningContent(Reasoning),
    CachePoint(CachePoint),
}

impl Block<'_> {
    const fn is_cache_point(&self) -> bool {
        matches!(self, Self::CachePoint(_))
    }
}

/// An image, an audio clip or a document.
#[derive(Debug, Serialize)]
pub(super) struct Media<'a> {
    format: Cow<'a, str>,
    /// The name, which only documents have.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) name: Option<String>,
    source: MediaSource<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    citations: Option<Citations>,
}

#[derive(Debug, Serialize)]
struct Citations {
    enabled: bool,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
enum MediaSource<'a> {
    Bytes(Cow<'a, str>),
    Text(String),
}

/// A tool call made by the model.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ToolUse<'a> {
    pub(super) tool_use_id: Cow<'a, str>,
    pub(super) name: Cow<'a, str>,
    pub(super) input: RawValueBuf,
}

/// The result of a tool call.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ToolResult<'a> {
    pub(super) tool_use_id: Cow<'a, str>,
    pub(super) content: Vec<Block<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) status: Option<Status>,
}

/// The status of a tool call that failed.
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Status {
    Error,
}

/// The model's signed or redacted reasoning.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Reasoning {
    ReasoningText { text: String, signature: String },
    RedactedContent(String),
}

/// The end of a prompt prefix that the provider may cache.
#[derive(Debug, Serialize)]
pub(super) struct CachePoint {
    #[serde(rename = "type")]
    kind: &'static str,
    /// The cache lifetime, if it is not the default.
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl: Option<&'static str>,
}

impl CachePoint {
    /// Converts Anthropic's `cache_control` marker. Only `ttl` selects the hour, as the request's bound assumes.
    pub(super) fn of(cache_control: &RawValue) -> Self {
        let is_long = Node::of_text(cache_control.get()).text_at("ttl").is_some_and(|ttl| ttl == "1h");
        Self { kind: "default", ttl: is_long.then_some("1h") }
    }
}

/// Encodes a signed or redacted thinking block.
fn encode_thought<'a>(raw: &RawValue) -> Block<'a> {
    let Thinking { thinking: text, signature, data } = serde_json::from_str(raw.get()).unwrap_or_default();
    Block::ReasoningContent(if data.is_empty() {
        Reasoning::ReasoningText { text, signature }
    } else {
        Reasoning::RedactedContent(data)
    })
}

/// Bedrock's format names for the media types whose subtype differs. Any other format is named after its
/// subtype.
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

/// The values of `DocumentFormat` in the Converse API.
const DOCUMENT_FORMATS: [&str; 9] = ["pdf", "csv", "doc", "docx", "xls", "xlsx", "html", "txt", "md"];

impl<'a> Media<'a> {
    /// Converts inline media.
    ///
    /// # Errors
    /// The source is a URL.
    pub(super) fn of(source: Source<'a>, field: &'static str) -> Result<Self, Untranslatable> {
        let (format, source) = match source {
            Source::Inline { media_type, bytes } => (format_of(media_type), MediaSource::Bytes(bytes)),
            // Bedrock fetches only from S3, with the gateway's account, whose objects clients must not be
            // able to read.
            Source::Url(_) => return Err(Untranslatable::Unsupported { field }),
        };
        Ok(Self { format, name: None, source, citations: None })
    }

    /// Enables citations for a PDF or plain text. Bedrock cites no other format, and no text that is sent as bytes.
    fn enable_citations(&mut self) {
        if self.format == "txt"
            && let MediaSource::Bytes(encoded) = &self.source
            && let Ok(bytes) = STANDARD.decode(encoded.as_bytes())
        {
            self.source = MediaSource::Text(String::from_utf8_lossy(&bytes).into_owned());
        }
        let is_citable = self.format == "pdf" || matches!(self.source, MediaSource::Text(_));
        self.citations = is_citable.then_some(Citations { enabled: true });
    }

    /// Converts an inline file. Text of a format that Bedrock does not know, such as JSON, is plain text.
    ///
    /// # Errors
    /// The source is a URL, or has another format.
    fn document(source: Source<'a>) -> Result<Self, Untranslatable> {
        const FIELD: &str = "messages.content.file";
        let is_known = matches!(&source, Source::Inline { media_type, .. }
            if DOCUMENT_FORMATS.contains(&&*format_of(Cow::Borrowed(media_type))));
        if is_known {
            return Self::of(source, FIELD);
        }
        source.as_text().ok_or(Untranslatable::Unsupported { field: FIELD })?;
        Ok(Self { format: "txt".into(), ..Self::of(source, FIELD)? })
    }
}

fn format_of(media_type: Cow<'_, str>) -> Cow<'_, str> {
    if let Some((_, format)) = FORMATS.iter().find(|(other, _)| *other == media_type) {
        return (*format).into();
    }
    match media_type.split_once('/') {
        Some((_, subtype)) => subtype.to_owned().into(),
        None => media_type,
    }
}
