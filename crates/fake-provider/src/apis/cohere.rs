//! Cohere's `/v1/chat`, `/v1/embed` and `/v1/rerank`. Chat usage reports both processed and billed tokens.

use crate::apis::openai_embeddings::EmbeddingsRequest;
use crate::behaviour_settings::Behaviour;
use crate::http_reply::{self, Reply, event};
use crate::planned_tokens_tool_calls_and_usage::{ApiFormat, Generation};
use crate::{prompt_inspection, seeded_text};
use serde::Deserialize;
use serde_json::{Value, json};

/// The tokens of the template around each prompt, which are reported but not billed.
const UNBILLED: u64 = 700;

/// The fields of a chat request that the fake provider reads.
#[derive(Debug, Deserialize)]
pub(crate) struct ChatRequest {
    pub(crate) model: String,
    messages: Value,
    #[serde(default)]
    tools: Vec<Value>,
    tool_choice: Option<String>,
    max_tokens: Option<u64>,
    #[serde(default)]
    pub(crate) stream: bool,
}

impl ChatRequest {
    /// Returns the texts of the messages.
    pub(crate) fn texts(&self) -> Vec<String> {
        prompt_inspection::texts(&self.messages)
    }

    /// Returns the error for tool calls and results that do not pair up.
    pub(crate) fn pairing_error(&self) -> Option<&'static str> {
        prompt_inspection::pairing_error(&self.messages)
    }

    /// Plans the response to this request.
    pub(crate) fn generation(&self, behaviour: Behaviour) -> Generation {
        let tools: u64 = self.tools.iter().map(|tool| prompt_inspection::tokens(&tool.to_string())).sum();
        let texts: u64 = self.texts().iter().map(|text| prompt_inspection::tokens(text)).sum();
        let must_call = self.tool_choice.as_deref() == Some("REQUIRED");
        Generation {
            calls: prompt_inspection::forced_calls(&self.tools, "/function/name", must_call, None),
            ..Generation::new(&self.model, texts + tools, self.max_tokens, ApiFormat::Cohere, behaviour)
        }
    }
}

const fn finish_reason(generation: &Generation) -> &'static str {
    match (generation.clipped, generation.calls.is_empty()) {
        (true, _) => "MAX_TOKENS",
        (false, false) => "TOOL_CALL",
        (false, true) => "COMPLETE",
    }
}

fn usage(generation: &Generation) -> Value {
    let Some(reported) = generation.usage() else { return Value::Null };
    let count = |name: &str| reported[name].as_u64().unwrap_or_default();
    let (input, output) = (count("prompt_tokens"), count("completion_tokens"));
    json!({
        "billed_units": {"input_tokens": input, "output_tokens": output},
        "tokens": {"input_tokens": input + UNBILLED, "output_tokens": output}, "cached_tokens": UNBILLED,
    })
}

/// Returns the body of a buffered response. With tool calls, the text becomes the `tool_plan`.
pub(crate) fn buffered(generation: &Generation, id: &str) -> Value {
    let words = seeded_text::words(generation.behaviour.seed, 0, generation.tokens);
    let message = if generation.calls.is_empty() {
        json!({"role": "assistant", "content": [{"type": "text", "text": words}]})
    } else {
        json!({"role": "assistant", "tool_plan": words, "tool_calls": generation.complete_calls()})
    };
    json!({"id": id, "finish_reason": finish_reason(generation), "message": message, "usage": usage(generation)})
}

/// Encodes the stream events for the tokens `from..to`.
pub(crate) fn delta_events(generation: &Generation, id: &str, from: u64, to: u64) -> String {
    let words = seeded_text::words(generation.behaviour.seed, from, to - from);
    let opening = if from == 0 {
        let message =
            json!({"role": "assistant", "content": [], "tool_plan": "", "tool_calls": [], "citations": []});
        event("message-start", json!({"id": id, "delta": {"message": message}}))
    } else {
        String::new()
    };
    let delta = if generation.calls.is_empty() {
        event("content-delta", json!({"index": 0, "delta": {"message": {"content": {"text": words}}}}))
    } else {
        event("tool-plan-delta", json!({"delta": {"message": {"tool_plan": words}}}))
    };
    opening + &delta
}

/// Encodes the last events: the tool calls, the finish reason and the usage.
pub(crate) fn end_events(generation: &Generation) -> String {
    let mut events = String::new();
    for (index, (opening, arguments)) in (0_u64..).zip(generation.function_calls()) {
        let fragment = json!({"function": {"arguments": arguments}});
        let delta = |call: Value| json!({"index": index, "delta": {"message": {"tool_calls": call}}});
        events += &event("tool-call-start", delta(opening));
        events += &event("tool-call-delta", delta(fragment));
        events += &event("tool-call-end", json!({"index": index}));
    }
    let delta = json!({"finish_reason": finish_reason(generation), "usage": usage(generation)});
    events + &event("message-end", json!({"delta": delta})) + "data: [DONE]\n\n"
}

/// A request to `/v1/embed`.
#[derive(Debug, Deserialize)]
pub(crate) struct EmbedRequest {
    model: String,
    texts: Vec<String>,
    /// Unused, but Cohere requires it.
    #[serde(rename = "input_type")]
    _input_type: String,
    output_dimension: Option<u64>,
}

impl EmbedRequest {
    /// Converts the request to OpenAI's format.
    pub(crate) fn embeddings(&self) -> Result<EmbeddingsRequest, serde_json::Error> {
        let Self { model, texts, output_dimension, .. } = self;
        serde_json::from_value(json!({"model": model, "input": texts, "dimensions": output_dimension}))
    }
}

/// Converts an embeddings response from OpenAI's format to Cohere's.
pub(crate) fn embed_response(response: &Value) -> Value {
    let vectors: Vec<&Value> =
        response["data"].as_array().into_iter().flatten().map(|vector| &vector["embedding"]).collect();
    let billed = json!({"billed_units": {"input_tokens": response["usage"]["prompt_tokens"]}});
    json!({"id": "e", "embeddings": {"float": vectors}, "meta": billed})
}

/// A request to `/v1/rerank`.
#[derive(Debug, Deserialize)]
pub(crate) struct RerankRequest {
    pub(crate) model: String,
    documents: Vec<String>,
}

impl RerankRequest {
    /// Ranks the documents in reverse order.
    pub(crate) fn response(&self) -> Value {
        let indices = (0..self.documents.len()).rev();
        let results: Vec<Value> =
            indices.map(|index| json!({"index": index, "relevance_score": 0.5})).collect();
        json!({"id": "r", "results": results, "meta": {"billed_units": {"search_units": 1}}})
    }
}

/// Converts an error response to Cohere's format.
pub(crate) fn convert_error(original: &Reply) -> Reply {
    let body = json!({"id": "x", "message": "simulated failure of the fake provider"});
    http_reply::with_retry_after(http_reply::json(original.status(), &body), original)
}
