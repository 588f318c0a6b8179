//! Takes the decoded messages of another API straight to a translation, if they have only text, images and files.
//!
//! Their bound needs only the length that their text would have in the internal format, so that form is never
//! written. Debug builds check both results against the written form.

use super::builder::{Call, Content, File, FunctionCall, ImageUrl, Message, Part, RequestBuilder};
use super::decode_content_parts::{Part as TurnPart, Source};
use super::decode_tools::ToolName;
use super::full_decode::{self, Assistant, ToolResult, Turn, arguments_object};
use super::prompt_token_bound::normalisation_growth;
use crate::chat::sealed_reasoning_state::ReasoningState;
use crate::wire::lazy_json_string::Text;
use quorate_raw_json::RawValue;
use serde::Serialize;
use std::borrow::Cow;
use std::io;

/// Returns how many bytes the messages and the tools add to a request without them. The values of an image's or
/// a file's fields do not count, because media have their own bound.
///
/// It is `None` if they have another kind of part, or if a text that was decoded can grow under normalisation.
pub(super) fn written_len(builder: &RequestBuilder<'_>) -> Option<usize> {
    let tools =
        if builder.tools.is_empty() { 0 } else { field_len("tools") + serialised_len(&builder.tools)? };
    Some(list_len(builder.messages.iter().map(message_len))? - "[]".len() + tools)
}

fn message_len(message: &Message<'_>) -> Option<usize> {
    let Message { role, content, thinking_blocks, tool_calls, tool_call_id, is_error, cache_control } =
        message;
    let (is_result, is_reply) =
        (tool_call_id.is_some(), !thinking_blocks.is_empty() || !tool_calls.is_empty());
    // Any other combination is an error or an ignored field, which the written form's decoder reports.
    match *role {
        "tool" if is_result && !is_reply => {}
        "assistant" if !is_result && !is_error => {}
        "system" | "user" if !is_result && !is_error && !is_reply => {}
        _ => return None,
    }
    let mut len = r#"{"role":"","content":}"#.len() + role.len() + mark_len(*cache_control);
    len += match content {
        Content::Empty => if tool_calls.is_empty() { r#""""# } else { "null" }.len(),
        Content::Text(text) => text_len(text)?,
        Content::Parts(parts) => list_len(parts.iter().map(part_len))?,
    };
    if !thinking_blocks.is_empty() {
        len += field_len("thinking_blocks") + serialised_len(thinking_blocks)?;
    }
    if !tool_calls.is_empty() {
        len += field_len("tool_calls") + list_len(tool_calls.iter().map(call_len))?;
    }
    if let Some(id) = tool_call_id {
        len += field_len("tool_call_id") + serialised_len(id)?;
    }
    Some(len + if *is_error { field_len("is_error") + "true".len() } else { 0 })
}

fn part_len(part: &Part<'_>) -> Option<usize> {
    let media_len = |field, url: &str, mark: Option<_>| {
        let mark_name = mark.map_or(0, |_| field_len("cache_control"));
        Source::is_valid(url).then_some(r#"{"type":}"#.len() + field_len(field) + mark_name)
    };
    match part {
        Part::Text { text, document_title: None, cache_control } => {
            Some(r#"{"type":"text","text":}"#.len() + text_len(text)? + mark_len(*cache_control))
        }
        Part::ImageUrl { image_url, cache_control } => media_len("image_url", &image_url.url, *cache_control),
        Part::File { file, cache_control } => media_len("file", &file.file_data, *cache_control),
        Part::Text { .. } | Part::InputAudio { .. } | Part::Native(_) => None,
    }
}

fn call_len(call: &Call<'_>) -> Option<usize> {
    let FunctionCall { name, namespace, arguments } = &call.function;
    let frame = r#"{"id":,"type":"function","function":{"name":,"arguments":}}"#.len();
    let namespace =
        namespace.as_ref().map_or(Some(0), |it| Some(field_len("namespace") + serialised_len(it)?))?;
    let texts = serialised_len(&call.id)? + serialised_len(name)? + serialised_len(arguments)?;
    Some(frame + texts + namespace + mark_len(call.cache_control))
}

fn text_len(text: &Text<'_>) -> Option<usize> {
    if let Text::Raw(raw) = text { Some(raw.get().len()) } else { serialised_len(text) }
}

fn mark_len(mark: Option<&RawValue>) -> usize {
    mark.map_or(0, |mark| field_len("cache_control") + mark.get().len())
}

const fn field_len(name: &str) -> usize {
    r#","":"#.len() + name.len()
}

fn list_len(items: impl ExactSizeIterator<Item = Option<usize>>) -> Option<usize> {
    Some("[]".len() + items.len().saturating_sub(1) + items.sum::<Option<usize>>()?)
}

fn serialised_len(value: &impl Serialize) -> Option<usize> {
    struct Counter(usize);
    impl io::Write for Counter {
        /// The serialiser never splits a character between two writes.
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0 += bytes.len();
            if normalisation_growth(bytes) == 0 { Ok(bytes.len()) } else { Err(io::ErrorKind::Other.into()) }
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let mut counter = Counter(0);
    serde_json::to_writer(&mut counter, value).ok().map(|()| counter.0)
}

/// Converts a message that [`written_len`] has accepted.
pub(crate) fn turn(message: Message<'_>) -> Turn<'_> {
    let mut parts = match message.content {
        Content::Empty if message.tool_calls.is_empty() => vec![TurnPart::text("")],
        Content::Empty => Vec::new(),
        Content::Text(text) => vec![TurnPart::Text(text)],
        Content::Parts(parts) => parts.into_iter().flat_map(marked_part).flatten().collect(),
    };
    parts.extend(set(message.cache_control).map(TurnPart::CacheMark));
    match (message.role, message.tool_call_id) {
        (_, Some(call)) => Turn::Tool(ToolResult { call, parts, is_error: message.is_error }),
        ("system", None) => Turn::System(parts),
        ("user", None) => Turn::User(parts),
        (_, None) => {
            let blocks = message.thinking_blocks.into_iter().map(Cow::into_owned).collect();
            let (reasoning, calls) =
                (ReasoningState { blocks, ..ReasoningState::default() }, message.tool_calls);
            Turn::Assistant(Assistant { reasoning, parts, calls: calls.into_iter().map(call).collect() })
        }
    }
}

fn marked_part(part: Part<'_>) -> [Option<TurnPart<'_>>; 2] {
    let (part, mark) = match part {
        Part::Text { text, cache_control, .. } => (Some(TurnPart::Text(text)), cache_control),
        Part::ImageUrl { image_url: ImageUrl { url, detail }, cache_control } => {
            (TurnPart::image(url, set(detail)), cache_control)
        }
        Part::File { file: File { filename, file_data }, cache_control } => {
            (Source::of(file_data).map(|source| TurnPart::File { source, name: filename }), cache_control)
        }
        Part::InputAudio { .. } | Part::Native(_) => (None, None),
    };
    [part, set(mark).map(TurnPart::CacheMark)]
}

fn call(Call { id, function, cache_control, .. }: Call<'_>) -> full_decode::Call<'_> {
    let FunctionCall { name, namespace, arguments } = function;
    let (tool, arguments) = (ToolName { name, namespace }, arguments_object(&arguments));
    full_decode::Call { id, tool, arguments, cache: set(cache_control) }
}

fn set(value: Option<&RawValue>) -> Option<&RawValue> {
    value.filter(|value| value.get() != "null")
}
