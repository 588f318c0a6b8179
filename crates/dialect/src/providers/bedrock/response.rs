//! Decodes Bedrock's buffered responses and stop reasons into the internal format.

use super::usage::{ServiceTier, Usage};
use crate::chat::response::builder::{self, FinishReason};
use crate::chat::response::default_id_and_model::ResponseMetadata;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;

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
        "max_tokens" | "model_context_window_exceeded" => "length".into(),
        "tool_use" => "tool_calls".into(),
        "guardrail_intervened" | "content_filtered" => "content_filter".into(),
        // Some models report a normal stop after a tool call.
        "end_turn" | "stop_sequence" if has_called => "tool_calls".into(),
        "stop_sequence" => FinishReason::STOP_SEQUENCE,
        "end_turn" => "stop".into(),
        other => FinishReason::other(other),
    }
}
