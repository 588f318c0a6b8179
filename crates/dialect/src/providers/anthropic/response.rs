//! Decodes Anthropic's buffered responses and stop reasons into the internal format.

use super::usage::Usage;
use crate::chat::response::builder::{self, FinishReason};
use crate::chat::response::citation::Citation;
use crate::chat::response::default_id_and_model::ResponseMetadata;
use crate::wire::json_scan::borrowed_value::Node;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::borrow::Cow;

/// The ways to cite a document: the unit in its URI, the citation's type, and the fields of the range.
pub(crate) const DOCUMENT_PLACES: [[&str; 4]; 3] = [
    ["char", "char_location", "start_char_index", "end_char_index"],
    ["page", "page_location", "start_page_number", "end_page_number"],
    ["block", "content_block_location", "start_block_index", "end_block_index"],
];

#[derive(Deserialize)]
struct Message<'a> {
    id: String,
    model: String,
    #[serde(borrow)]
    content: Vec<&'a RawValue>,
    #[serde(default)]
    stop_reason: Option<String>,
    #[serde(default)]
    usage: Usage,
}

/// A content block of any type.
#[derive(Deserialize)]
struct Block<'a> {
    #[serde(borrow, rename = "type")]
    kind: Cow<'a, str>,
    #[serde(default)]
    text: String,
    #[serde(default)]
    thinking: String,
    #[serde(default)]
    id: String,
    #[serde(default)]
    name: String,
    #[serde(borrow, default)]
    input: Option<&'a RawValue>,
    #[serde(borrow, default)]
    citations: Option<&'a RawValue>,
}

/// Decodes a buffered response into a chat completion. Returns `None` if the body cannot be parsed.
pub(crate) fn decode(body: &[u8], created: u64) -> Option<Bytes> {
    let message: Message<'_> = serde_json::from_slice(body).ok()?;
    let mut completion = builder::ResponseBuilder::default();
    for raw in message.content {
        let block: Block<'_> = serde_json::from_str(raw.get()).ok()?;
        match &*block.kind {
            "text" => {
                completion.push_text(&block.text);
                if let Some(citations) = block.citations {
                    completion.cite(Node::of_text(citations.get()).items().map(citation));
                }
            }
            "thinking" | "redacted_thinking" => {
                completion.reasoning_content.push_str(&block.thinking);
                completion.thinking_blocks.push(Cow::Borrowed(raw));
            }
            "tool_use" => {
                completion.push_tool_call(
                    block.id.into(),
                    block.name.into(),
                    block.input.map_or("{}", RawValue::get).into(),
                );
            }
            // Other blocks come from hosted tools, which the provider has already run.
            _ => {}
        }
    }
    let finish_reason = finish_reason(message.stop_reason.as_deref().unwrap_or_default());
    let metadata = ResponseMetadata { id: message.id, model: message.model, created };
    Some(completion.build(finish_reason, &metadata, message.usage.to_openai()))
}

/// Reads a citation of any type. It applies to its whole block.
pub(super) fn citation(wire: Node<'_>) -> Citation {
    let number = |name: &str| wire.get(name)?.count();
    let place =
        DOCUMENT_PLACES.iter().find_map(|[unit, _, start, end]| Some((*unit, number(start)?, number(end)?)));
    let mut citation = Citation::of_source(wire).spanning_block();
    if let Some(source) = wire.text_at("source") {
        citation.url = source.into_owned();
    }
    citation.or_document(&number("document_index").unwrap_or(0).to_string(), place)
}

/// Converts a stop reason to OpenAI's finish reason.
pub(super) fn finish_reason(stop_reason: &str) -> FinishReason {
    match stop_reason {
        "max_tokens" => "length".into(),
        "tool_use" => "tool_calls".into(),
        "stop_sequence" => FinishReason::STOP_SEQUENCE,
        "end_turn" | "" => "stop".into(),
        other => FinishReason::other(other),
    }
}
