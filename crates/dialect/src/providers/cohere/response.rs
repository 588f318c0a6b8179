//! Decodes Cohere's buffered responses and finish reasons into the internal format.

use super::error;
use super::usage::Usage;
use crate::chat::response::builder::{FinishReason, ResponseBuilder};
use crate::chat::response::citation::Citation;
use crate::chat::response::default_id_and_model::ResponseMetadata;
use crate::wire::json_scan::borrowed_value::Node;
use bytes::Bytes;
use quorate_raw_json::RawValueBuf;
use serde::Deserialize;

#[derive(Deserialize)]
struct ChatResponse<'a> {
    id: String,
    finish_reason: String,
    message: Message,
    #[serde(borrow, default)]
    usage: Option<Usage<'a>>,
}

#[derive(Deserialize)]
struct Message {
    #[serde(default)]
    content: Option<Vec<Content>>,
    /// The model's description of the tool calls that it is about to make.
    #[serde(default)]
    tool_plan: Option<String>,
    #[serde(default)]
    tool_calls: Option<Vec<Call>>,
    #[serde(default)]
    citations: Option<RawValueBuf>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Content {
    pub(super) text: Option<String>,
    pub(super) thinking: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Call {
    #[serde(default)]
    pub(super) id: String,
    pub(super) function: Function,
}

#[derive(Deserialize)]
pub(super) struct Function {
    #[serde(default)]
    pub(super) name: String,
    #[serde(default)]
    pub(super) arguments: String,
}

/// Decodes a buffered response into a chat completion. Returns `None` if the body cannot be parsed.
pub(crate) fn decode(body: &[u8], metadata: ResponseMetadata) -> Option<Bytes> {
    let ChatResponse { id, finish_reason: reason, message, usage } = serde_json::from_slice(body).ok()?;
    let (metadata, usage) =
        (ResponseMetadata { id, ..metadata }, usage.as_ref().and_then(Usage::chat_to_openai));
    let Some(reason) = finish_reason(&reason) else {
        return Some(error::failed_generation(&reason, None, usage));
    };
    let mut completion = ResponseBuilder::default();
    let mut cited: Vec<_> =
        message.citations.iter().flat_map(|list| Node::of_text(list.get()).items()).collect();
    for (index, Content { text, thinking }) in (0_u64..).zip(message.content.into_iter().flatten()) {
        if let Some(text) = text {
            completion.push_text(&text);
            let is_of_block = |wire: &mut Node<'_>| {
                wire.text_at("type").as_deref() != Some("PLAN")
                    && wire.get("content_index").and_then(Node::count).unwrap_or(0) <= index
            };
            completion.cite(cited.extract_if(.., is_of_block).flat_map(citations));
        }
        completion.reasoning_content.push_str(&thinking.unwrap_or_default());
    }
    if let Some(plan) = message.tool_plan.filter(|plan| !plan.is_empty()) {
        completion.push_text(&plan);
    }
    completion.cite(cited.into_iter().flat_map(citations));
    for Call { id, function } in message.tool_calls.into_iter().flatten() {
        completion.push_tool_call(id.into(), function.name.into(), function.arguments.into());
    }
    Some(completion.build(reason, &metadata, usage))
}

/// Reads a cited span, with one citation for each document or tool result that supports it.
pub(super) fn citations(wire: Node<'_>) -> impl Iterator<Item = Citation> {
    let is_in_text = wire.text_at("type").as_deref() != Some("THINKING_CONTENT");
    wire.all("sources").flat_map(Node::items).map(move |source| {
        let fields = source.get("document").or_else(|| source.get("tool_output")).unwrap_or_default();
        let citation =
            Citation::of_source(fields).or_document(&source.text_at("id").unwrap_or_default(), None);
        if is_in_text { citation.spanning(wire, ["start", "end"]) } else { citation }
    })
}

/// Converts a finish reason to OpenAI's. Returns `None` if the generation failed.
pub(super) fn finish_reason(reason: &str) -> Option<FinishReason> {
    match reason {
        "MAX_TOKENS" => Some("length".into()),
        "TOOL_CALL" => Some("tool_calls".into()),
        "STOP_SEQUENCE" => Some(FinishReason::STOP_SEQUENCE),
        "TIMEOUT" => None,
        reason if reason.starts_with("ERROR") => None,
        "COMPLETE" | "" => Some("stop".into()),
        other => Some(FinishReason::other(other)),
    }
}
