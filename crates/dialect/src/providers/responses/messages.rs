//! Encodes messages as input items of the Responses API.

use crate::chat::request::decode_content_parts::{Part, Source};
use crate::chat::request::full_decode::{Assistant, Call, ToolResult, Turn};
use crate::wire::lazy_json_string::Text;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::{RawValue, RawValueBuf};
use serde::Serialize;
use std::borrow::Cow;
use std::collections::BTreeSet;

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Item<'a> {
    Message {
        role: &'static str,
        content: Content<'a>,
    },
    FunctionCall {
        call_id: Cow<'a, str>,
        name: Cow<'a, str>,
        arguments: Box<str>,
    },
    FunctionCallOutput {
        call_id: Cow<'a, str>,
        output: Content<'a>,
    },
    /// A reasoning item as the provider returned it.
    #[serde(untagged)]
    Reasoning(RawValueBuf),
}

#[derive(Serialize)]
#[serde(untagged)]
pub(super) enum Content<'a> {
    Text(Text<'a>),
    Parts(Vec<InputPart<'a>>),
}

#[derive(Serialize)]
#[serde(tag = "type")]
pub(super) enum InputPart<'a> {
    #[serde(rename = "input_text")]
    Text { text: Text<'a> },
    #[serde(rename = "input_image")]
    Image {
        image_url: Cow<'a, str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        detail: Option<&'a RawValue>,
    },
    #[serde(rename = "input_file")]
    File { filename: Cow<'a, str>, file_data: Cow<'a, str> },
    #[serde(rename = "input_file")]
    LinkedFile { file_url: Cow<'a, str> },
}

pub(super) fn encode_items<'a>(
    turns: Vec<Turn<'a>>,
    ignored: &mut BTreeSet<String>,
) -> Result<Vec<Item<'a>>, Untranslatable> {
    let mut items = Vec::with_capacity(turns.len());
    for turn in turns {
        match turn {
            Turn::System(parts) => items.push(Item::Message { role: "system", content: content(parts)? }),
            Turn::User(parts) => items.push(Item::Message { role: "user", content: content(parts)? }),
            Turn::Assistant(assistant) => encode_assistant(assistant, &mut items)?,
            Turn::Tool(ToolResult { call, parts, is_error }) => {
                ignored.extend(is_error.then(|| "messages.is_error".to_owned()));
                items.push(Item::FunctionCallOutput { call_id: call, output: content(parts)? });
            }
        }
    }
    Ok(items)
}

fn encode_assistant<'a>(assistant: Assistant<'a>, items: &mut Vec<Item<'a>>) -> Result<(), Untranslatable> {
    items.extend(assistant.reasoning.details.into_iter().map(Item::Reasoning));
    let mut texts = Vec::new();
    for part in assistant.parts.into_iter().filter(Part::is_visible) {
        let Part::Text(text) = part else {
            return Err(Untranslatable::Unsupported { field: "messages.content" });
        };
        texts.push(text);
    }
    // One item for the message: each costs framing tokens, and the bound counts those per message.
    let text = if texts.len() > 1 {
        Some(texts.iter().map(Text::decoded).collect::<String>().into())
    } else {
        texts.pop()
    };
    items.extend(text.map(|text| Item::Message { role: "assistant", content: Content::Text(text) }));
    items.extend(assistant.calls.into_iter().map(|Call { id, tool, arguments, .. }| Item::FunctionCall {
        call_id: id,
        name: tool.name,
        arguments: arguments.into(),
    }));
    Ok(())
}

fn content(parts: Vec<Part<'_>>) -> Result<Content<'_>, Untranslatable> {
    let mut encoded = Vec::with_capacity(parts.len());
    for part in parts {
        encoded.push(match part {
            Part::Text(text) => InputPart::Text { text },
            Part::Image { source, detail } => InputPart::Image { image_url: source.into_url(), detail },
            Part::File { source: Source::Url(file_url), .. } => InputPart::LinkedFile { file_url },
            Part::File { source, name } => match source.as_text() {
                Some(text) => InputPart::Text { text: text.into() },
                None => InputPart::File {
                    filename: name.unwrap_or(Cow::Borrowed("document.pdf")),
                    file_data: source.into_url(),
                },
            },
            Part::Audio(_) => {
                return Err(Untranslatable::Unsupported { field: "messages.content.input_audio" });
            }
            Part::CacheMark(_) => continue,
        });
    }
    Ok(match encoded.as_slice() {
        [] => Content::Text("".into()),
        [InputPart::Text { text }] => Content::Text(text.clone()),
        [_, ..] => Content::Parts(encoded),
    })
}
