//! Amazon Bedrock's `/v1/model/MODEL/converse` and `/converse-stream`, whose streams are binary messages.
//!
//! It rejects the tool conversations that Bedrock rejects.

use crate::behaviour_settings::Behaviour;
use crate::http_reply::{self, Reply};
use crate::planned_tokens_tool_calls_and_usage::{ApiFormat, Generation};
use crate::{prompt_inspection, seeded_text};
use hyper::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};

/// The signature of every reasoning block.
const SIGNATURE: &str = "c2lnbmVk";

/// Returns the model in a Converse path, and whether the path asks for a stream. Only `%3A` is decoded,
/// because a colon is the only character of a model id that needs escaping.
pub(crate) fn parse_path(path: &str) -> Option<(String, bool)> {
    let (model, method) = path.strip_prefix("/v1/model/")?.split_once('/')?;
    let is_stream = match method {
        "converse" => false,
        "converse-stream" => true,
        _ => return None,
    };
    Some((model.replace("%3A", ":"), is_stream))
}

/// The fields of a Converse request that the fake provider reads.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ConverseRequest {
    messages: Vec<Value>,
    #[serde(default)]
    system: Value,
    #[serde(default)]
    inference_config: Value,
    #[serde(default)]
    tool_config: Value,
    #[serde(default)]
    additional_model_request_fields: Value,
}

impl ConverseRequest {
    /// Returns the texts of the system prompt and the messages.
    pub(crate) fn texts(&self) -> Vec<String> {
        [
            prompt_inspection::texts(&self.system),
            self.messages.iter().flat_map(prompt_inspection::texts).collect(),
        ]
        .concat()
    }

    /// Returns Bedrock's error for unpaired tool calls, a missing `toolConfig` or an invalid signature.
    pub(crate) fn pairing_error(&self) -> Option<&'static str> {
        let mut called = Vec::new();
        for message in &self.messages {
            let results = ids(message, "toolResult");
            if results != called {
                return Some(
                    "The number of toolResult blocks exceeds or falls short of the number of toolUse blocks of previous turn.",
                );
            }
            called = ids(message, "toolUse");
            if !called.is_empty() && self.tool_config.is_null() {
                return Some(
                    "The toolConfig field must be defined when using toolUse and toolResult content blocks.",
                );
            }
            let is_signed = |block: &Value| block["reasoningText"]["signature"] == SIGNATURE;
            if !blocks(message, "reasoningContent").all(is_signed) {
                return Some("Invalid signature in thinking block");
            }
        }
        None
    }

    /// Plans the response to this request.
    pub(crate) fn generation(&self, model: &str, behaviour: Behaviour) -> Generation {
        let limit = self.inference_config["maxTokens"].as_u64();
        let tools = if self.tool_config.is_null() {
            0
        } else {
            prompt_inspection::tokens(&self.tool_config.to_string())
        };
        let texts: u64 = self.texts().iter().map(|text| prompt_inspection::tokens(text)).sum();
        let format =
            ApiFormat::Bedrock { thinks: self.additional_model_request_fields.get("thinking").is_some() };
        Generation {
            calls: self.forced_calls(),
            ..Generation::new(model, texts + tools, limit, format, behaviour)
        }
    }

    fn forced_calls(&self) -> Vec<String> {
        let choice = &self.tool_config["toolChoice"];
        let tools = self.tool_config["tools"].as_array().into_iter().flatten();
        prompt_inspection::forced_calls(
            tools,
            "/toolSpec/name",
            choice.get("any").is_some(),
            choice["tool"]["name"].as_str(),
        )
    }
}

fn blocks<'a>(message: &'a Value, kind: &'a str) -> impl Iterator<Item = &'a Value> {
    message["content"].as_array().into_iter().flatten().filter_map(move |block| block.get(kind))
}

fn ids<'a>(message: &'a Value, kind: &'a str) -> Vec<&'a Value> {
    blocks(message, kind).map(|block| &block["toolUseId"]).collect()
}

/// Returns the number of reasoning tokens. If the model thinks, they fill the first chunk of a stream.
fn reasoning_tokens(generation: &Generation) -> u64 {
    let thinks = matches!(generation.format, ApiFormat::Bedrock { thinks: true });
    if thinks { generation.tokens / generation.behaviour.chunks.max(1) } else { 0 }
}

/// Returns the stop reason, which Bedrock and Anthropic spell alike.
pub(crate) const fn stop_reason(generation: &Generation) -> &'static str {
    match (generation.clipped, generation.calls.is_empty()) {
        (true, _) => "max_tokens",
        (false, false) => "tool_use",
        (false, true) => "end_turn",
    }
}

fn usage(generation: &Generation) -> Value {
    let reported = generation.usage().unwrap_or_default();
    json!({
        "inputTokens": reported["prompt_tokens"], "outputTokens": reported["completion_tokens"],
        "totalTokens": reported["total_tokens"],
    })
}

/// Returns the body of a buffered response.
pub(crate) fn buffered(generation: &Generation, id: &str) -> Value {
    let (seed, reasoning) = (generation.behaviour.seed, reasoning_tokens(generation));
    let mut content = Vec::new();
    if reasoning > 0 {
        let thought = json!({"text": seeded_text::words(seed, 0, reasoning), "signature": SIGNATURE});
        content.push(json!({"reasoningContent": {"reasoningText": thought}}));
    }
    content.push(json!({"text": seeded_text::words(seed, reasoning, generation.tokens - reasoning)}));
    content.extend(generation.calls.iter().map(|name| {
        json!({"toolUse": {"toolUseId": format!("tooluse_{name}_{id}"), "name": name, "input": {"of": name}}})
    }));
    let mut response = json!({
        "output": {"message": {"role": "assistant", "content": content}},
        "stopReason": stop_reason(generation), "metrics": {"latencyMs": 1},
    });
    if generation.usage().is_some() {
        response["usage"] = usage(generation);
    }
    response
}

/// Encodes the stream messages for the tokens `from..to`.
pub(crate) fn delta_events(generation: &Generation, from: u64, to: u64) -> Vec<u8> {
    let words = seeded_text::words(generation.behaviour.seed, from, to - from);
    let opening = if from == 0 { event("messageStart", &json!({"role": "assistant"})) } else { Vec::new() };
    let delta = |index: u64, delta: Value| {
        event("contentBlockDelta", &json!({"contentBlockIndex": index, "delta": delta}))
    };
    let deltas = if from < to && to <= reasoning_tokens(generation) {
        let signature = delta(0, json!({"reasoningContent": {"signature": SIGNATURE}}));
        [delta(0, json!({"reasoningContent": {"text": words}})), signature].concat()
    } else {
        delta(1, json!({"text": words}))
    };
    [opening, deltas].concat()
}

/// Encodes the last messages: the tool calls, the stop reason and the usage.
pub(crate) fn end_events(generation: &Generation, id: &str) -> Vec<u8> {
    let mut messages = event("contentBlockStop", &json!({"contentBlockIndex": 1}));
    for (index, name) in (2_u64..).zip(&generation.calls) {
        let start = json!({"toolUse": {"toolUseId": format!("tooluse_{name}_{id}"), "name": name}});
        let input = json!({"toolUse": {"input": json!({"of": name}).to_string()}});
        messages.extend(event("contentBlockStart", &json!({"contentBlockIndex": index, "start": start})));
        messages.extend(event("contentBlockDelta", &json!({"contentBlockIndex": index, "delta": input})));
        messages.extend(event("contentBlockStop", &json!({"contentBlockIndex": index})));
    }
    messages.extend(event("messageStop", &json!({"stopReason": stop_reason(generation)})));
    if generation.usage().is_some() {
        let metadata = json!({"usage": usage(generation), "metrics": {"latencyMs": 1}});
        messages.extend(event("metadata", &metadata));
    }
    messages
}

/// Encodes an AWS event stream message: the lengths and their checksum, the headers, the payload, and a
/// checksum of everything before it.
pub(crate) fn event(name: &str, payload: &Value) -> Vec<u8> {
    let headers = [(":event-type", name), (":content-type", "application/json"), (":message-type", "event")];
    let mut encoded = Vec::new();
    for (name, value) in headers {
        encoded.extend([&[size(name)], name.as_bytes(), &[7, 0, size(value)], value.as_bytes()].concat());
    }
    let payload = payload.to_string();
    let length = |length: usize| u32::try_from(length).unwrap_or(u32::MAX).to_be_bytes();
    let mut message = [length(encoded.len() + payload.len() + 16), length(encoded.len())].concat();
    message.extend(crc32fast::hash(&message).to_be_bytes());
    message.extend([encoded, payload.into_bytes()].concat());
    message.extend(crc32fast::hash(&message).to_be_bytes());
    message
}

fn size(text: &str) -> u8 {
    u8::try_from(text.len()).unwrap_or(u8::MAX)
}

/// Converts an error response to Bedrock's format.
pub(crate) fn convert_error(original: &Reply) -> Reply {
    let (status, kind) = match original.status() {
        StatusCode::UNAUTHORIZED => (StatusCode::FORBIDDEN, "AccessDeniedException"),
        StatusCode::TOO_MANY_REQUESTS => (original.status(), "ThrottlingException"),
        StatusCode::NOT_FOUND => (original.status(), "ResourceNotFoundException"),
        status if status.is_server_error() => (status, "ServiceUnavailableException"),
        status => (status, "ValidationException"),
    };
    http_reply::with_retry_after(
        error_reply(status, kind, "simulated failure of the fake provider"),
        original,
    )
}

/// Returns a 400 in Bedrock's format.
pub(crate) fn bad_request(message: &str) -> Reply {
    error_reply(StatusCode::BAD_REQUEST, "ValidationException", message)
}

fn error_reply(status: StatusCode, kind: &str, message: &str) -> Reply {
    http_reply::with_header(http_reply::json(status, &json!({"message": message})), "x-amzn-errortype", kind)
}
