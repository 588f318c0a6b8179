//! A turn as a chat completion. Each vendor has its own field for reasoning.

use super::offered_tools_and_call_ids::ToolCall;
use super::{Encoded, Turn};
use crate::strict::Vendor;
use crate::strict::model_family::Family;
use serde_json::{Value, json};

pub(super) fn encode(turn: &Turn<'_>) -> Encoded {
    let Turn { generation, request, .. } = *turn;
    let mut buffered = crate::apis::openai_chat::completion(generation, &request.id);
    if let Some(usage) = buffered.get_mut("usage").filter(|_| turn.reasoning.is_some()) {
        let tokens = turn.reasoning_tokens * generation.choices;
        usage["completion_tokens_details"] = json!({"reasoning_tokens": tokens});
        if request.vendor == Vendor::Xai {
            // xAI counts reasoning in the total, but not in the completion.
            usage["completion_tokens"] =
                json!(usage["completion_tokens"].as_u64().unwrap_or(0).saturating_sub(tokens));
        }
    }
    // Mistral has no `stream_options`, and reports usage in every stream.
    let streams_usage = generation.include_usage || request.vendor == Vendor::Mistral;
    let message = message(turn);
    for choice in buffered["choices"].as_array_mut().into_iter().flatten() {
        choice["message"] = message.clone();
    }
    let event = |choices: Vec<Value>, usage: &Value| {
        let mut chunk = json!({
            "id": buffered["id"], "object": "chat.completion.chunk", "created": buffered["created"],
            "model": generation.model, "choices": choices,
        });
        if streams_usage {
            chunk["usage"] = usage.clone();
        }
        generation.add_service_tier(&mut chunk);
        format!("data: {chunk}\n\n").into_bytes()
    };
    let delta = |delta: Value, reason: Option<&str>| {
        let choice =
            |index| json!({"index": index, "delta": delta, "logprobs": null, "finish_reason": reason});
        event((0..generation.choices).map(choice).collect(), &Value::Null)
    };
    let opening = std::iter::once(json!({"role": "assistant", "content": ""})).chain(reasoning_deltas(turn));
    let start = opening.flat_map(|each| delta(each, None)).collect();
    let chunks = turn.chunks(start, |piece| delta(json!({"content": piece}), None));
    let mut end = Vec::new();
    for (index, call) in turn.calls.iter().enumerate() {
        let mut opened = function_call(call, "");
        opened["index"] = json!(index);
        let arguments = json!({"index": index, "function": {"arguments": call.arguments.to_string()}});
        end.extend(
            [opened, arguments].into_iter().flat_map(|each| delta(json!({"tool_calls": [each]}), None)),
        );
    }
    end.extend(delta(json!({}), Some(generation.finish_reason())));
    if let Some(usage) = buffered.get("usage").filter(|_| streams_usage) {
        end.extend(event(Vec::new(), usage));
    }
    end.extend(b"data: [DONE]\n\n");
    Encoded { buffered, chunks, end: end.into() }
}

/// Returns a call in the shape that OpenAI and Cohere share.
pub(super) fn function_call(call: &ToolCall, arguments: &str) -> Value {
    json!({"id": call.id, "type": "function", "function": {"name": call.name, "arguments": arguments}})
}

fn message(turn: &Turn<'_>) -> Value {
    let mut message = reasoning(turn);
    message["role"] = json!("assistant");
    match message["content"].as_array_mut() {
        Some(parts) => parts.push(json!({"type": "text", "text": turn.text()})),
        None => message["content"] = json!(turn.text()),
    }
    if !turn.calls.is_empty() {
        message["tool_calls"] =
            turn.calls.iter().map(|call| function_call(call, &call.arguments.to_string())).collect();
    }
    message
}

/// Returns the fields of a message that hold its reasoning.
fn reasoning(turn: &Turn<'_>) -> Value {
    let (Some(text), model) = (&turn.reasoning, &turn.request.model) else { return json!({}) };
    match turn.request.vendor {
        Vendor::DeepSeek | Vendor::Compatible => json!({"reasoning_content": text}),
        Vendor::Xai if model.has("grok-3-mini") => json!({"reasoning_content": text}),
        Vendor::Groq => json!({"reasoning": text}),
        Vendor::Mistral => {
            json!({"content": [{"type": "thinking", "thinking": [{"type": "text", "text": text}]}]})
        }
        Vendor::OpenRouter => json!({"reasoning": text, "reasoning_details": [reasoning_detail(turn, text)]}),
        Vendor::OpenAi | Vendor::Azure | Vendor::Xai | Vendor::Anthropic => json!({}),
        Vendor::Gemini | Vendor::Vertex | Vendor::Bedrock | Vendor::Cohere => json!({}),
    }
}

fn reasoning_detail(turn: &Turn<'_>, text: &str) -> Value {
    let encrypted = |format: &str, id: String| {
        let data = turn.sign("");
        json!({"type": "reasoning.encrypted", "data": data, "id": id, "format": format, "index": 0})
    };
    let own_id = format!("rs_{:016x}", turn.request.nonce);
    match turn.request.model.family {
        Family::Claude => json!({
            "type": "reasoning.text", "text": text, "signature": turn.sign(text), "format": "anthropic-claude-v1",
            "index": 0,
        }),
        Family::Gemini => {
            encrypted("google-gemini-v1", turn.calls.first().map_or(own_id, |call| call.id.clone()))
        }
        Family::Gpt | Family::OSeries => encrypted("openai-responses-v1", own_id),
        Family::Grok | Family::Other => {
            json!({"type": "reasoning.text", "text": text, "format": "unknown", "index": 0})
        }
    }
}

/// Returns the deltas that stream the reasoning. OpenRouter sends Claude's signature after the text.
fn reasoning_deltas(turn: &Turn<'_>) -> Vec<Value> {
    let mut first = reasoning(turn);
    let detail = first.pointer_mut("/reasoning_details/0").and_then(Value::as_object_mut);
    let last = detail.and_then(|detail| {
        let signature = detail.remove("signature")?;
        let detail =
            json!({"type": "reasoning.text", "signature": signature, "format": detail["format"], "index": 0});
        Some(json!({"reasoning_details": [detail]}))
    });
    std::iter::once(first).filter(|first| *first != json!({})).chain(last).collect()
}
