//! Decodes Bedrock's buffered responses and stop reasons into the internal format.

use super::usage::{ServiceTier, Usage};
use crate::chat::response::builder::{self, FinishReason};
use crate::chat::response::citation::Citation;
use crate::chat::response::default_id_and_model::ResponseMetadata;
use crate::wire::json_scan::borrowed_value::Node;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::Deserialize;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ConverseResponse<'a> {
    #[serde(borrow)]
    output: Output<'a>,
    stop_reason: String,
    #[serde(default)]
    usage: Option<Usage>,
    #[serde(default)]
    service_tier: Option<ServiceTier>,
}

#[derive(Deserialize)]
struct Output<'a> {
    #[serde(borrow)]
    message: Message<'a>,
}

#[derive(Deserialize)]
struct Message<'a> {
    #[serde(borrow)]
    content: Vec<Block<'a>>,
}

/// A content block of any type.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Block<'a> {
    #[serde(default)]
    text: Option<String>,
    #[serde(borrow, default)]
    tool_use: Option<ToolUse<'a>>,
    #[serde(default)]
    reasoning_content: Option<ReasoningContent>,
    /// A text with its citations. Nova's has only citations, which belong to the text before it.
    #[serde(borrow, default)]
    citations_content: Option<&'a RawValue>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ToolUse<'a> {
    tool_use_id: String,
    name: String,
    #[serde(borrow)]
    input: &'a RawValue,
    #[serde(rename = "type", default)]
    kind: Option<String>,
}

/// Checks whether a `toolUse` of this type is for the client. Bedrock itself runs the others.
pub(super) fn is_clients_call(kind: Option<&str>) -> bool {
    kind != Some("server_tool_use")
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ReasoningContent {
    #[serde(default)]
    reasoning_text: Option<ReasoningText>,
    #[serde(default)]
    redacted_content: Option<String>,
}

#[derive(Deserialize)]
struct ReasoningText {
    text: String,
    #[serde(default)]
    signature: Option<String>,
}

/// Decodes a buffered response into a chat completion. Returns `None` if the body cannot be parsed.
pub(crate) fn decode(body: &[u8], metadata: &ResponseMetadata) -> Option<Bytes> {
    let response: ConverseResponse<'_> = serde_json::from_slice(body).ok()?;
    let mut completion = builder::ResponseBuilder::default();
    // Other blocks come from hosted tools, which the provider has already run.
    for block in response.output.message.content {
        if let Some(text) = block.text {
            completion.push_text(&text);
        }
        if let Some(cited) = block.citations_content.map(|it| Node::of_text(it.get())) {
            completion.push_text(&texts_in(cited, "content"));
            completion.cite(cited.all("citations").flat_map(Node::items).map(citation));
        }
        if let Some(ToolUse { tool_use_id, name, input, kind }) = block.tool_use
            && is_clients_call(kind.as_deref())
        {
            completion.push_tool_call(tool_use_id.into(), name.into(), input.get().into());
        }
        if let Some(reasoning) = block.reasoning_content {
            push_reasoning(&reasoning, &mut completion);
        }
    }
    let finish_reason = finish_reason(&response.stop_reason, !completion.tool_calls.is_empty());
    let usage = response.usage.map(|usage| usage.into_openai(response.service_tier.as_ref()));
    Some(completion.build(finish_reason, metadata, usage))
}

/// Joins the texts of the list in a field.
pub(super) fn texts_in(owner: Node<'_>, field: &str) -> String {
    owner.all(field).flat_map(Node::items).filter_map(|part| part.text_at("text")).collect()
}

/// Reads a citation of a web page, a search result or a document. It applies to its whole block.
pub(super) fn citation(wire: Node<'_>) -> Citation {
    let (kind, location) = wire.all("location").flat_map(Node::fields).next().unwrap_or_default();
    let number = |name: &str| location.get(name)?.count();
    let unit = match &*kind {
        "documentChar" => "char",
        "documentPage" => "page",
        _ => "block",
    };
    let place = number("start").zip(number("end")).map(|(start, end)| (unit, start, end));
    let page = Citation::of_source(location);
    let citation = Citation {
        url: location.text_at("url").or_else(|| wire.text_at("source")).unwrap_or_default().into_owned(),
        title: wire.text_at("title").map_or(page.title, String::from),
        content: texts_in(wire, "sourceContent"),
        ..Citation::default()
    };
    citation.spanning_block().or_document(&number("documentIndex").unwrap_or(0).to_string(), place)
}

fn push_reasoning(reasoning: &ReasoningContent, completion: &mut builder::ResponseBuilder<'_>) {
    if let Some(ReasoningText { text, signature }) = &reasoning.reasoning_text {
        completion.reasoning_content.push_str(text);
        // Unsigned reasoning cannot be sent back, so it gets no thinking block.
        if let Some(signature) = signature.as_deref() {
            completion.push_thinking(&builder::ThinkingBlock::Thinking {
                thinking: text,
                signature: Some(signature),
            });
        }
    }
    if let Some(data) = &reasoning.redacted_content {
        completion.push_thinking(&builder::ThinkingBlock::RedactedThinking { data });
    }
}

/// Converts a stop reason to OpenAI's finish reason.
pub(super) fn finish_reason(stop_reason: &str, has_called: bool) -> FinishReason {
    match stop_reason {
        "max_tokens" => "length".into(),
        "tool_use" => "tool_calls".into(),
        // Some models report a normal stop after a tool call.
        "end_turn" | "stop_sequence" if has_called => "tool_calls".into(),
        "stop_sequence" => FinishReason::STOP_SEQUENCE,
        "end_turn" => "stop".into(),
        other => FinishReason::other(other),
    }
}
