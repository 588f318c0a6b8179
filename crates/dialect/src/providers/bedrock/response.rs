//! Decodes Bedrock's buffered responses and stop reasons into the internal format.

use super::usage::{ServiceTier, Usage};
use crate::chat::response::builder::{self, FinishReason};
use crate::chat::response::metadata::ResponseMetadata;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Answer<'a> {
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

/// A block, of whichever kind.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Block<'a> {
    #[serde(default)]
    text: Option<String>,
    #[serde(borrow, default)]
    tool_use: Option<Used<'a>>,
    #[serde(default)]
    reasoning_content: Option<Thought>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Used<'a> {
    tool_use_id: String,
    name: String,
    #[serde(borrow)]
    input: &'a RawValue,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Thought {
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

/// The answer; `None` if it is none.
pub(crate) fn decode(body: &[u8], heading: &ResponseMetadata) -> Option<Bytes> {
    let answer: Answer<'_> = serde_json::from_slice(body).ok()?;
    let mut said = builder::ResponseBuilder::default();
    // What is none of these is of tools that Bedrock runs itself, which no request of ours asks for.
    for block in answer.output.message.content {
        if let Some(text) = block.text {
            said.push_text(&text);
        }
        if let Some(Used { tool_use_id, name, input }) = block.tool_use {
            said.push_tool_call(tool_use_id.into(), name.into(), input.get().into());
        }
        if let Some(thought) = block.reasoning_content {
            think(&thought, &mut said);
        }
    }
    let finish_reason = finish_reason(&answer.stop_reason, !said.tool_calls.is_empty());
    let usage = answer.usage.map(|usage| usage.into_openai(answer.service_tier.as_ref()));
    Some(said.build(finish_reason, heading, usage))
}

fn think(thought: &Thought, said: &mut builder::ResponseBuilder<'_>) {
    if let Some(ReasoningText { text, signature }) = &thought.reasoning_text {
        said.reasoning_content.push_str(text);
        // One that is not signed nobody wants back.
        if let Some(signature) = signature.as_deref() {
            said.push_thinking(&builder::ThinkingBlock::Thinking {
                thinking: text,
                signature: Some(signature),
            });
        }
    }
    if let Some(data) = &thought.redacted_content {
        said.push_thinking(&builder::ThinkingBlock::RedactedThinking { data });
    }
}

/// Why an answer ended, in OpenAI's words.
pub(super) fn finish_reason(stop_reason: &str, has_called: bool) -> FinishReason {
    match stop_reason {
        "max_tokens" | "model_context_window_exceeded" => "length".into(),
        "tool_use" => "tool_calls".into(),
        // Of these it is not whole, neither by the model's own will nor by its limit.
        "guardrail_intervened" | "content_filtered" | "malformed_model_output" | "malformed_tool_use" => {
            "content_filter".into()
        }
        // Some models call it an ordinary end.
        _ if has_called => "tool_calls".into(),
        "stop_sequence" => FinishReason::STOP_SEQUENCE,
        // `end_turn`, and what may come after it.
        _ => "stop".into(),
    }
}
