//! Decodes the messages and content blocks of a Messages API request.

use crate::chat::request::builder::{Call, Content, File, ImageUrl, Message, Part};
use crate::clients::decode_target::{DecodeTarget, IgnoredFields};
use crate::wire::json::string_value;
use crate::wire::request_error::Untranslatable;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

const CONTENT: &str = "messages.content";

/// A block as it is written, of whichever kind.
#[derive(Deserialize)]
struct Block<'a> {
    #[serde(rename = "type")]
    kind: String,
    #[serde(borrow, default)]
    text: Option<&'a RawValue>,
    #[serde(borrow, default)]
    source: Option<Source<'a>>,
    #[serde(borrow, default)]
    title: Option<&'a RawValue>,
    #[serde(borrow, default)]
    id: Option<&'a RawValue>,
    #[serde(borrow, default)]
    name: Option<&'a RawValue>,
    #[serde(borrow, default)]
    input: Option<&'a RawValue>,
    #[serde(borrow, default)]
    tool_use_id: Option<&'a RawValue>,
    #[serde(borrow, default)]
    content: Option<&'a RawValue>,
    #[serde(borrow, default)]
    cache_control: Option<&'a RawValue>,
    #[serde(default)]
    is_error: bool,
}

#[derive(Deserialize)]
struct Source<'a> {
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    media_type: String,
    #[serde(borrow, default)]
    data: Option<&'a RawValue>,
    #[serde(default)]
    url: String,
}

/// What the system says, as a message.
pub(super) fn decode_system<'a>(
    said: &'a RawValue,
    ignored: &mut IgnoredFields,
) -> Result<Message<'a>, Untranslatable> {
    let content = Content::of(parts_of(said, ignored)?);
    Ok(Message { role: "system", content, ..Message::default() })
}

/// Adds a message. Results of tools are messages of their own, and come first.
pub(super) fn decode_message<'a>(
    written: &'a RawValue,
    ignored: &mut IgnoredFields,
    into: &mut Vec<Message<'a>>,
) -> Result<(), Untranslatable> {
    #[derive(Deserialize)]
    struct Said<'a> {
        role: String,
        #[serde(borrow)]
        content: &'a RawValue,
    }
    let unreadable = |_| Untranslatable::Unreadable { field: "messages" };
    let Said { role, content } = serde_json::from_str(written.get()).map_err(unreadable)?;
    match role.as_str() {
        "assistant" => into.push(of_assistant(content, ignored)?),
        "system" => into.push(decode_system(content, ignored)?),
        "user" => of_user(content, ignored, into)?,
        _ => return Err(Untranslatable::Unreadable { field: "messages.role" }),
    }
    Ok(())
}

fn of_user<'a>(
    content: &'a RawValue,
    ignored: &mut IgnoredFields,
    into: &mut Vec<Message<'a>>,
) -> Result<(), Untranslatable> {
    if string_value(content).is_some() {
        into.push(Message { role: "user", content: Content::Text(content), ..Message::default() });
        return Ok(());
    }
    let mut parts = Vec::new();
    for raw in list(content)? {
        let block = block(raw)?;
        if block.kind != "tool_result" {
            parts.push(part(raw, &block, ignored)?);
            continue;
        }
        let is_heard = ignored.reader == DecodeTarget::Gateway;
        ignored.add_if(block.is_error && !is_heard, "is_error");
        let result = block.content.map_or(Ok(Vec::new()), |said| parts_of(said, ignored))?;
        // Tools of OpenAI's dialect answer in text: what else they show is shown by the person.
        let is_told = |part: &Part<'_>| is_heard || matches!(part, Part::Text { .. });
        let (mut told, shown): (Vec<_>, Vec<_>) = result.into_iter().partition(is_told);
        let mark = ignored.keep_for_gateway("cache_control", block.cache_control);
        if let Some(Part::Text { cache_control, .. }) = told.last_mut() {
            *cache_control = cache_control.or(mark);
        }
        parts.extend(shown);
        let content = if told.is_empty() { Content::Text(nothing()) } else { Content::of(told) };
        into.push(Message {
            role: "tool",
            content,
            tool_call_id: block.tool_use_id.and_then(string_value),
            is_error: block.is_error && is_heard,
            ..Message::default()
        });
    }
    if !parts.is_empty() {
        into.push(Message { role: "user", content: Content::of(parts), ..Message::default() });
    }
    Ok(())
}

fn of_assistant<'a>(
    content: &'a RawValue,
    ignored: &mut IgnoredFields,
) -> Result<Message<'a>, Untranslatable> {
    let mut message = Message { role: "assistant", ..Message::default() };
    if string_value(content).is_some() {
        return Ok(Message { content: Content::Text(content), ..message });
    }
    let mut parts = Vec::new();
    for raw in list(content)? {
        let block = block(raw)?;
        match (block.kind.as_str(), ignored.reader) {
            ("thinking" | "redacted_thinking", DecodeTarget::Gateway) => message.thinking_blocks.push(raw),
            // What another model thought helps none of OpenAI's, which think anew.
            ("thinking" | "redacted_thinking", DecodeTarget::OpenAi(_)) => {}
            ("tool_use", _) => message.tool_calls.push(call(&block)?),
            _ => parts.push(part(raw, &block, ignored)?),
        }
    }
    message.content = Content::of(parts);
    Ok(message)
}

fn call<'a>(block: &Block<'a>) -> Result<Call<'a>, Untranslatable> {
    let text = |value: Option<&'a RawValue>| {
        value.and_then(string_value).ok_or(Untranslatable::Unreadable { field: CONTENT })
    };
    Ok(Call::new(text(block.id)?, text(block.name)?, block.input.map_or("{}", RawValue::get).into()))
}

/// The parts of a content: one text, or a list of blocks.
fn parts_of<'a>(content: &'a RawValue, ignored: &mut IgnoredFields) -> Result<Vec<Part<'a>>, Untranslatable> {
    if string_value(content).is_some() {
        return Ok(vec![Part::text(content)]);
    }
    list(content)?.into_iter().map(|raw| part(raw, &block(raw)?, ignored)).collect()
}

fn part<'a>(
    raw: &'a RawValue,
    block: &Block<'a>,
    ignored: &mut IgnoredFields,
) -> Result<Part<'a>, Untranslatable> {
    let cache_control = ignored.keep_for_gateway("cache_control", block.cache_control);
    let known = match (block.kind.as_str(), &block.source) {
        ("text", _) => block.text.map(|text| Part::Text { text, cache_control }),
        ("image", Some(source)) => source
            .address()
            .map(|url| Part::ImageUrl { image_url: ImageUrl { url: url.into(), detail: None } }),
        ("document", Some(source)) => document(source, block.title),
        _ => None,
    };
    match (known, ignored.reader) {
        (Some(part), _) => Ok(part),
        (None, DecodeTarget::Gateway) => Ok(Part::Native(raw)),
        (None, DecodeTarget::OpenAi(_)) => Err(Untranslatable::Unsupported { field: CONTENT }),
    }
}

fn document<'a>(source: &Source<'a>, title: Option<&'a RawValue>) -> Option<Part<'a>> {
    match source.kind.as_str() {
        "text" => source.data.map(Part::text),
        "base64" => Some(Part::File {
            file: File {
                filename: title.and_then(string_value).unwrap_or(Cow::Borrowed("document.pdf")),
                file_data: source.address()?.into(),
            },
        }),
        _ => None,
    }
}

impl Source<'_> {
    /// Where its bytes are, which may be the address itself (RFC 2397).
    fn address(&self) -> Option<String> {
        match self.kind.as_str() {
            "url" => Some(self.url.clone()),
            "base64" => {
                let bytes = self.data.and_then(string_value)?;
                Some(format!("data:{};base64,{bytes}", self.media_type))
            }
            _ => None,
        }
    }
}

fn list(content: &RawValue) -> Result<Vec<&RawValue>, Untranslatable> {
    serde_json::from_str(content.get()).map_err(|_| Untranslatable::Unreadable { field: CONTENT })
}

fn block(raw: &RawValue) -> Result<Block<'_>, Untranslatable> {
    serde_json::from_str(raw.get()).map_err(|_| Untranslatable::Unreadable { field: CONTENT })
}

/// What a tool says that says nothing: OpenAI's dialect wants a text.
fn nothing() -> &'static RawValue {
    serde_json::from_str(r#""""#).expect("an empty text is JSON")
}
