//! Decodes the input items of a Responses API request into chat messages.
//!
//! The model's earlier text and the tool calls that follow it become one message.

use crate::chat::request::builder::{Call, Content, File, ImageUrl, Message, Part};
use crate::clients::decode_target::DecodeTarget;
use crate::wire::json::string_value;
use crate::wire::request_error::Untranslatable;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

const INPUT: &str = "input";

const CONTENT: &str = "input.content";

/// An item, of whichever kind. A message need not say that it is one.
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

/// A part of a message, of whichever kind.
#[derive(Deserialize)]
struct Said<'a> {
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

/// Adds the items of an input.
pub(super) fn decode_items<'a>(
    input: &'a RawValue,
    reader: DecodeTarget,
    into: &mut Vec<Message<'a>>,
) -> Result<(), Untranslatable> {
    let unreadable = |_| Untranslatable::Unreadable { field: INPUT };
    let items: Vec<&RawValue> = serde_json::from_str(input.get()).map_err(unreadable)?;
    let mut shown = Vec::new();
    for raw in items {
        let item: Item<'_> = serde_json::from_str(raw.get()).map_err(unreadable)?;
        if item.kind.as_deref() != Some("function_call_output") {
            show(&mut shown, into);
        }
        match (item.kind.as_deref(), reader) {
            (None | Some("message"), _) => into.push(message(&item, reader)?),
            (Some("function_call"), _) => call(item, into)?,
            (Some("function_call_output"), _) => into.push(result(&item, reader, &mut shown)?),
            // Models of OpenAI that are asked by chat completions think anew.
            (Some("reasoning"), _) => {}
            // Its cost is unknown, which a part of an unknown kind says.
            (Some(_), DecodeTarget::Gateway) => into.push(Message {
                role: "user",
                content: Content::Parts(vec![Part::Native(raw)]),
                ..Message::default()
            }),
            (Some(_), DecodeTarget::OpenAi(_)) => return Err(Untranslatable::Unsupported { field: INPUT }),
        }
    }
    show(&mut shown, into);
    Ok(())
}

/// What tools showed, after the results of all of them.
fn show<'a>(shown: &mut Vec<Part<'a>>, into: &mut Vec<Message<'a>>) {
    if !shown.is_empty() {
        let content = Content::of(std::mem::take(shown));
        into.push(Message { role: "user", content, ..Message::default() });
    }
}

fn message<'a>(item: &Item<'a>, reader: DecodeTarget) -> Result<Message<'a>, Untranslatable> {
    let role = match item.role.as_deref() {
        Some("user") => "user",
        Some("assistant") => "assistant",
        Some("system" | "developer") => "system",
        _ => return Err(Untranslatable::Unreadable { field: "input.role" }),
    };
    let content = item.content.ok_or(Untranslatable::Unreadable { field: CONTENT })?;
    Ok(Message { role, content: content_of(content, reader)?, ..Message::default() })
}

/// Belongs to what the model said just before.
fn call<'a>(item: Item<'a>, into: &mut Vec<Message<'a>>) -> Result<(), Untranslatable> {
    let text = |value: Option<&'a RawValue>| {
        value.and_then(string_value).ok_or(Untranslatable::Unreadable { field: INPUT })
    };
    let arguments = item.arguments.map_or(Cow::Borrowed("{}"), Cow::Owned);
    let call = Call::new(text(item.call_id)?, text(item.name)?, arguments);
    match into.last_mut().filter(|last| last.role == "assistant") {
        Some(last) => last.tool_calls.push(call),
        None => into.push(Message { role: "assistant", tool_calls: vec![call], ..Message::default() }),
    }
    Ok(())
}

/// Tools of OpenAI's dialect answer in text: what else they show is shown by the person.
fn result<'a>(
    item: &Item<'a>,
    reader: DecodeTarget,
    shown: &mut Vec<Part<'a>>,
) -> Result<Message<'a>, Untranslatable> {
    let output = item.output.ok_or(Untranslatable::Unreadable { field: "input.output" })?;
    let content = match content_of(output, reader)? {
        Content::Parts(parts) if reader != DecodeTarget::Gateway => {
            let (told, others): (Vec<_>, Vec<_>) =
                parts.into_iter().partition(|part| matches!(part, Part::Text { .. }));
            shown.extend(others);
            if told.is_empty() { Content::Owned("".into()) } else { Content::of(told) }
        }
        Content::Empty => Content::Owned("".into()),
        told @ (Content::Parts(_) | Content::Text(_) | Content::Owned(_)) => told,
    };
    Ok(Message {
        role: "tool",
        content,
        tool_call_id: item.call_id.and_then(string_value),
        ..Message::default()
    })
}

fn content_of(content: &RawValue, reader: DecodeTarget) -> Result<Content<'_>, Untranslatable> {
    if string_value(content).is_some() {
        return Ok(Content::Text(content));
    }
    let unreadable = |_| Untranslatable::Unreadable { field: CONTENT };
    let parts: Vec<&RawValue> = serde_json::from_str(content.get()).map_err(unreadable)?;
    Ok(Content::of(parts.into_iter().map(|raw| part(raw, reader)).collect::<Result<_, _>>()?))
}

fn part(raw: &RawValue, reader: DecodeTarget) -> Result<Part<'_>, Untranslatable> {
    let unreadable = |_| Untranslatable::Unreadable { field: CONTENT };
    let said: Said<'_> = serde_json::from_str(raw.get()).map_err(unreadable)?;
    let known = match said.kind.as_str() {
        "input_text" | "output_text" | "text" => said.text.map(Part::text),
        "refusal" => said.refusal.map(Part::text),
        "input_image" => said
            .image_url
            .map(|url| Part::ImageUrl { image_url: ImageUrl { url: url.into(), detail: said.detail } }),
        "input_file" => said.file_data.map(|file_data| Part::File {
            file: File {
                filename: said.filename.map_or(Cow::Borrowed("file"), Cow::Owned),
                file_data: file_data.into(),
            },
        }),
        "input_audio" => said.input_audio.map(|input_audio| Part::InputAudio { input_audio }),
        _ => None,
    };
    match (known, reader) {
        (Some(part), _) => Ok(part),
        (None, DecodeTarget::Gateway) => Ok(Part::Native(raw)),
        (None, DecodeTarget::OpenAi(_)) => Err(Untranslatable::Unsupported { field: CONTENT }),
    }
}
