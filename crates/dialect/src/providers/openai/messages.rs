//! Encodes messages for chat completions.

use crate::chat::request::decode_content_parts::{Part, Source};
use crate::chat::request::full_decode::{Assistant, Call, ToolResult, Turn};
use crate::wire::lazy_json_string::Text;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::{RawValue, RawValueBuf};
use serde::Serialize;
use serde_json::{Value, json};
use std::borrow::Cow;
use std::collections::BTreeSet;

#[derive(Default, Serialize)]
pub(super) struct Message<'a> {
    role: &'static str,
    /// `null` only beside tool calls.
    content: Option<Content<'a>>,
    #[serde(skip_serializing_if = "String::is_empty")]
    reasoning_content: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    reasoning_details: Vec<RawValueBuf>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tool_calls: Vec<ToolCall<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_call_id: Option<Cow<'a, str>>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Content<'a> {
    /// A plain string. Every provider accepts this, while some reject a list.
    Text(Text<'a>),
    Parts(Vec<MarkedPart<'a>>),
}

#[derive(Serialize)]
struct MarkedPart<'a> {
    #[serde(flatten)]
    part: ContentPart<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cache_control: Option<&'a RawValue>,
}

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum ContentPart<'a> {
    Text { text: Text<'a> },
    ImageUrl { image_url: ImageUrl<'a> },
    InputAudio { input_audio: Audio<'a> },
    File { file: File<'a> },
}

#[derive(Serialize)]
struct ImageUrl<'a> {
    url: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<&'a RawValue>,
}

#[derive(Serialize)]
struct Audio<'a> {
    data: Cow<'a, str>,
    format: String,
}

#[derive(Serialize)]
struct File<'a> {
    filename: Cow<'a, str>,
    file_data: Cow<'a, str>,
}

#[derive(Serialize)]
struct ToolCall<'a> {
    id: Cow<'a, str>,
    #[serde(rename = "type")]
    kind: &'static str,
    function: Function<'a>,
    /// Gemini's signature, in Google's OpenAI-compatible API.
    #[serde(skip_serializing_if = "Option::is_none")]
    extra_content: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cache_control: Option<&'a RawValue>,
}

#[derive(Serialize)]
struct Function<'a> {
    name: Cow<'a, str>,
    arguments: Box<str>,
}

pub(super) fn encode_messages<'a>(
    turns: Vec<Turn<'a>>,
    ignored: &mut BTreeSet<String>,
) -> Result<Vec<Message<'a>>, Untranslatable> {
    let with_role = |role, parts| {
        let content = encode_content(parts, role)?.or(Some(Content::Text("".into())));
        Ok(Message { role, content, ..Message::default() })
    };
    let encode = |turn| match turn {
        Turn::System(parts) => with_role("system", parts),
        Turn::User(parts) => with_role("user", parts),
        Turn::Assistant(assistant) => encode_assistant(assistant),
        Turn::Tool(ToolResult { call, parts, is_error }) => {
            ignored.extend(is_error.then(|| "messages.is_error".to_owned()));
            Ok(Message { tool_call_id: Some(call), ..with_role("tool", parts)? })
        }
    };
    turns.into_iter().map(encode).collect()
}

fn encode_assistant(assistant: Assistant<'_>) -> Result<Message<'_>, Untranslatable> {
    let Assistant { mut reasoning, parts, calls } = assistant;
    let content = encode_content(parts, "assistant")?.or(calls.is_empty().then(|| Content::Text("".into())));
    let tool_calls = calls.into_iter().map(|Call { id, tool, arguments, cache }| ToolCall {
        id,
        kind: "function",
        function: Function { name: tool.name, arguments: arguments.into() },
        extra_content: reasoning.signature.take().map(|it| json!({ "google": { "thought_signature": it } })),
        cache_control: cache,
    });
    Ok(Message {
        role: "assistant",
        content,
        tool_calls: tool_calls.collect(),
        reasoning_content: reasoning.text,
        reasoning_details: reasoning.details,
        tool_call_id: None,
    })
}

/// Encodes the content. Texts alone become one string, except a user's: several providers take a list only
/// from the user.
fn encode_content<'a>(parts: Vec<Part<'a>>, role: &str) -> Result<Option<Content<'a>>, Untranslatable> {
    let mut encoded = Vec::<MarkedPart<'_>>::with_capacity(parts.len());
    for part in parts {
        let part = match part {
            Part::CacheMark(mark) => {
                encoded.iter_mut().last().into_iter().for_each(|last| last.cache_control = Some(mark));
                continue;
            }
            Part::Text(text) => ContentPart::Text { text },
            Part::Image { source, detail } => {
                // Only the Responses API has the setting `original`.
                let detail = detail.filter(|detail| detail.get() != r#""original""#);
                ContentPart::ImageUrl { image_url: ImageUrl { url: source.into_url(), detail } }
            }
            Part::Audio(source) => ContentPart::InputAudio { input_audio: encode_audio(source)? },
            Part::File { source, name } => encode_file(source, name)?,
        };
        encoded.push(MarkedPart { part, cache_control: None });
    }
    let texts: Option<Vec<_>> = encoded.iter().map(MarkedPart::plain_text).collect();
    Ok(match texts.as_deref() {
        Some([]) => None,
        Some([only]) => Some(Content::Text((*only).clone())),
        Some(texts) if role != "user" => Some(Content::Text(
            texts.iter().map(|text| text.decoded()).collect::<Vec<_>>().join("\n\n").into(),
        )),
        Some(_) | None => Some(Content::Parts(encoded)),
    })
}

impl<'a> MarkedPart<'a> {
    const fn plain_text(&self) -> Option<&Text<'a>> {
        if let Self { part: ContentPart::Text { text }, cache_control: None } = self {
            Some(text)
        } else {
            None
        }
    }
}

fn encode_audio(source: Source<'_>) -> Result<Audio<'_>, Untranslatable> {
    match source {
        Source::Inline { media_type, bytes } => {
            Ok(Audio { data: bytes, format: media_type.trim_start_matches("audio/").to_owned() })
        }
        Source::Url(_) => Err(Untranslatable::Unsupported { field: "messages.content.input_audio" }),
    }
}

/// Chat completions take only PDFs as files, and fetch none by URL.
fn encode_file<'a>(
    source: Source<'a>,
    name: Option<Cow<'a, str>>,
) -> Result<ContentPart<'a>, Untranslatable> {
    match (source.as_text(), source) {
        (Some(text), _) => Ok(ContentPart::Text { text: text.into() }),
        (None, Source::Url(_)) => Err(Untranslatable::Unsupported { field: "messages.content.file" }),
        (None, inline @ Source::Inline { .. }) => {
            let filename = name.unwrap_or(Cow::Borrowed("document.pdf"));
            Ok(ContentPart::File { file: File { filename, file_data: inline.into_url() } })
        }
    }
}
