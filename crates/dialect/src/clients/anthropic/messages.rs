//! Decodes the messages and content blocks of a Messages API request.

use crate::chat::request::builder::{Call, Content, File, ImageUrl, Message, Part};
use crate::clients::decode_target::{DecodeTarget, IgnoredFields};
use crate::wire::json_scan::string_value;
use crate::wire::request_error::Untranslatable;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

const CONTENT: &str = "messages.content";

/// A content block of any type.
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

/// Decodes the system prompt into a system message.
pub(super) fn decode_system<'a>(
    content: &'a RawValue,
    ignored: &mut IgnoredFields,
) -> Result<Message<'a>, Untranslatable> {
    let content = Content::of(decode_parts(content, ignored)?);
    Ok(Message { role: "system", content, ..Message::default() })
}

/// Decodes one message and appends it. Its tool results become separate messages, which come first.
pub(super) fn decode_message<'a>(
    raw: &'a RawValue,
    ignored: &mut IgnoredFields,
    out: &mut Vec<Message<'a>>,
) -> Result<(), Untranslatable> {
    #[derive(Deserialize)]
    struct InputMessage<'a> {
        role: String,
        #[serde(borrow)]
        content: &'a RawValue,
    }
    let unreadable = |_| Untranslatable::Unreadable { field: "messages" };
    let InputMessage { role, content } = serde_json::from_str(raw.get()).map_err(unreadable)?;
    match role.as_str() {
        "assistant" => out.push(decode_assistant(content, ignored)?),
        "system" => out.push(decode_system(content, ignored)?),
        "user" => decode_user(content, ignored, out)?,
        _ => return Err(Untranslatable::Unreadable { field: "messages.role" }),
    }
    Ok(())
}

fn decode_user<'a>(
    content: &'a RawValue,
    ignored: &mut IgnoredFields,
    out: &mut Vec<Message<'a>>,
) -> Result<(), Untranslatable> {
    if string_value(content).is_some() {
        out.push(Message { role: "user", content: Content::Text(content), ..Message::default() });
        return Ok(());
    }
    let mut parts = Vec::new();
    for raw in list(content)? {
        let block = block(raw)?;
        if block.kind != "tool_result" {
            parts.push(part(raw, &block, ignored)?);
            continue;
        }
        let is_for_gateway = ignored.target == DecodeTarget::Gateway;
        ignored.add_if(block.is_error && !is_for_gateway, "is_error");
        let result = block.content.map_or(Ok(Vec::new()), |content| decode_parts(content, ignored))?;
        // OpenAI's tool results hold only text, so other parts move to a user message.
        let stays_in_result = |part: &Part<'_>| is_for_gateway || matches!(part, Part::Text { .. });
        let (mut result_parts, user_parts): (Vec<_>, Vec<_>) = result.into_iter().partition(stays_in_result);
        let cache_marker = ignored.keep_for_gateway("cache_control", block.cache_control);
        if let Some(Part::Text { cache_control, .. }) = result_parts.last_mut() {
            *cache_control = cache_control.or(cache_marker);
        }
        parts.extend(user_parts);
        let content =
            if result_parts.is_empty() { Content::Text(empty_string()) } else { Content::of(result_parts) };
        out.push(Message {
            role: "tool",
            content,
            tool_call_id: block.tool_use_id.and_then(string_value),
            is_error: block.is_error && is_for_gateway,
            ..Message::default()
        });
    }
    if !parts.is_empty() {
        out.push(Message { role: "user", content: Content::of(parts), ..Message::default() });
    }
    Ok(())
}

fn decode_assistant<'a>(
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
        match (block.kind.as_str(), ignored.target) {
            ("thinking" | "redacted_thinking", DecodeTarget::Gateway) => message.thinking_blocks.push(raw),
            // OpenAI's models cannot use another model's thinking blocks.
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

/// Decodes content, which is a string or a list of blocks.
fn decode_parts<'a>(
    content: &'a RawValue,
    ignored: &mut IgnoredFields,
) -> Result<Vec<Part<'a>>, Untranslatable> {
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
            .to_url()
            .map(|url| Part::ImageUrl { image_url: ImageUrl { url: url.into(), detail: None } }),
        ("document", Some(source)) => document(source, block.title),
        _ => None,
    };
    match (known, ignored.target) {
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
                file_data: source.to_url()?.into(),
            },
        }),
        _ => None,
    }
}

impl Source<'_> {
    /// Returns the source's URL. Inline data becomes a `data:` URL (RFC 2397).
    fn to_url(&self) -> Option<String> {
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

/// Returns the content of an empty tool result, for which OpenAI's dialect requires a string.
fn empty_string() -> &'static RawValue {
    serde_json::from_str(r#""""#).expect("an empty string is valid JSON")
}
