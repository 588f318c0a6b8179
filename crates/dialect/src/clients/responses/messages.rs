//! Decodes the input items of a Responses API request into chat messages.
//!
//! The model's earlier text and the tool calls that follow it become one message.

use crate::chat::request::builder::{Call, Content, File, ImageUrl, Message, Part};
use crate::clients::decode_target::DecodeTarget;
use crate::wire::json_scan::string_value;
use crate::wire::request_error::Untranslatable;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

const INPUT: &str = "input";

const CONTENT: &str = "input.content";

/// An input item of any type. A message may omit its `type`.
#[derive(Deserialize)]
struct Item<'a> {
    #[serde(rename = "type", default)]
    kind: Option<String>,
    #[serde(default)]
    role: Option<String>,
    #[serde(borrow, default)]
    content: Option<&'a RawValue>,
    #[serde(borrow, default)]
    call_id: Option<&'a RawValue>,
    #[serde(borrow, default)]
    name: Option<&'a RawValue>,
    #[serde(default)]
    arguments: Option<String>,
    #[serde(borrow, default)]
    output: Option<&'a RawValue>,
}

/// A content part of any type.
#[derive(Deserialize)]
struct InputPart<'a> {
    #[serde(rename = "type")]
    kind: String,
    #[serde(borrow, default)]
    text: Option<&'a RawValue>,
    #[serde(borrow, default)]
    refusal: Option<&'a RawValue>,
    #[serde(default)]
    image_url: Option<String>,
    #[serde(borrow, default)]
    detail: Option<&'a RawValue>,
    #[serde(default)]
    file_data: Option<String>,
    #[serde(default)]
    filename: Option<String>,
    #[serde(borrow, default)]
    input_audio: Option<&'a RawValue>,
}

/// Decodes the items of `input` and appends them as messages.
pub(super) fn decode_items<'a>(
    input: &'a RawValue,
    target: DecodeTarget,
    out: &mut Vec<Message<'a>>,
) -> Result<(), Untranslatable> {
    let unreadable = |_| Untranslatable::Unreadable { field: INPUT };
    let items: Vec<&RawValue> = serde_json::from_str(input.get()).map_err(unreadable)?;
    let mut tool_media = Vec::new();
    for raw in items {
        let item: Item<'_> = serde_json::from_str(raw.get()).map_err(unreadable)?;
        if item.kind.as_deref() != Some("function_call_output") {
            flush_tool_media(&mut tool_media, out);
        }
        match (item.kind.as_deref(), target) {
            (None | Some("message"), _) => out.push(message(&item, target)?),
            (Some("function_call"), _) => call(item, out)?,
            (Some("function_call_output"), _) => out.push(result(&item, target, &mut tool_media)?),
            // OpenAI's chat API does not accept earlier reasoning.
            (Some("reasoning"), _) => {}
            // The item's cost is unknown. A native part marks the request as having no bound.
            (Some(_), DecodeTarget::Gateway) => out.push(Message {
                role: "user",
                content: Content::Parts(vec![Part::Native(raw)]),
                ..Message::default()
            }),
            (Some(_), DecodeTarget::OpenAi(_)) => return Err(Untranslatable::Unsupported { field: INPUT }),
        }
    }
    flush_tool_media(&mut tool_media, out);
    Ok(())
}

/// Appends the non-text output of tools as a user message, after all consecutive tool results.
fn flush_tool_media<'a>(tool_media: &mut Vec<Part<'a>>, out: &mut Vec<Message<'a>>) {
    if !tool_media.is_empty() {
        let content = Content::of(std::mem::take(tool_media));
        out.push(Message { role: "user", content, ..Message::default() });
    }
}

fn message<'a>(item: &Item<'a>, target: DecodeTarget) -> Result<Message<'a>, Untranslatable> {
    let role = match item.role.as_deref() {
        Some("user") => "user",
        Some("assistant") => "assistant",
        Some("system" | "developer") => "system",
        _ => return Err(Untranslatable::Unreadable { field: "input.role" }),
    };
    let content = item.content.ok_or(Untranslatable::Unreadable { field: CONTENT })?;
    Ok(Message { role, content: decode_content(content, target)?, ..Message::default() })
}

/// Adds a tool call to the preceding assistant message, or to a new one.
fn call<'a>(item: Item<'a>, out: &mut Vec<Message<'a>>) -> Result<(), Untranslatable> {
    let text = |value: Option<&'a RawValue>| {
        value.and_then(string_value).ok_or(Untranslatable::Unreadable { field: INPUT })
    };
    let arguments = item.arguments.map_or(Cow::Borrowed("{}"), Cow::Owned);
    let call = Call::new(text(item.call_id)?, text(item.name)?, arguments);
    match out.last_mut().filter(|last| last.role == "assistant") {
        Some(last) => last.tool_calls.push(call),
        None => out.push(Message { role: "assistant", tool_calls: vec![call], ..Message::default() }),
    }
    Ok(())
}

/// Decodes a tool result. OpenAI's tool results hold only text, so for a provider the other parts move to
/// `tool_media`.
fn result<'a>(
    item: &Item<'a>,
    target: DecodeTarget,
    tool_media: &mut Vec<Part<'a>>,
) -> Result<Message<'a>, Untranslatable> {
    let output = item.output.ok_or(Untranslatable::Unreadable { field: "input.output" })?;
    let content = match decode_content(output, target)? {
        Content::Parts(parts) if target != DecodeTarget::Gateway => {
            let (kept, others): (Vec<_>, Vec<_>) =
                parts.into_iter().partition(|part| matches!(part, Part::Text { .. }));
            tool_media.extend(others);
            if kept.is_empty() { Content::Owned("".into()) } else { Content::of(kept) }
        }
        Content::Empty => Content::Owned("".into()),
        kept @ (Content::Parts(_) | Content::Text(_) | Content::Owned(_)) => kept,
    };
    Ok(Message {
        role: "tool",
        content,
        tool_call_id: item.call_id.and_then(string_value),
        ..Message::default()
    })
}

fn decode_content(content: &RawValue, target: DecodeTarget) -> Result<Content<'_>, Untranslatable> {
    if string_value(content).is_some() {
        return Ok(Content::Text(content));
    }
    let unreadable = |_| Untranslatable::Unreadable { field: CONTENT };
    let parts: Vec<&RawValue> = serde_json::from_str(content.get()).map_err(unreadable)?;
    Ok(Content::of(parts.into_iter().map(|raw| part(raw, target)).collect::<Result<_, _>>()?))
}

fn part(raw: &RawValue, target: DecodeTarget) -> Result<Part<'_>, Untranslatable> {
    let unreadable = |_| Untranslatable::Unreadable { field: CONTENT };
    let input: InputPart<'_> = serde_json::from_str(raw.get()).map_err(unreadable)?;
    let known = match input.kind.as_str() {
        "input_text" | "output_text" | "text" => input.text.map(Part::text),
        "refusal" => input.refusal.map(Part::text),
        "input_image" => input
            .image_url
            .map(|url| Part::ImageUrl { image_url: ImageUrl { url: url.into(), detail: input.detail } }),
        "input_file" => input.file_data.map(|file_data| Part::File {
            file: File {
                filename: input.filename.map_or(Cow::Borrowed("file"), Cow::Owned),
                file_data: file_data.into(),
            },
        }),
        "input_audio" => input.input_audio.map(|input_audio| Part::InputAudio { input_audio }),
        _ => None,
    };
    match (known, target) {
        (Some(part), _) => Ok(part),
        (None, DecodeTarget::Gateway) => Ok(Part::Native(raw)),
        (None, DecodeTarget::OpenAi(_)) => Err(Untranslatable::Unsupported { field: CONTENT }),
    }
}
