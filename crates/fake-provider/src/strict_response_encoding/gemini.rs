//! A turn as a response of `generateContent`.

use super::offered_tools_and_call_ids::ToolCall;
use super::{Encoded, Turn};
use crate::strict::json_accessors::field;
use crate::strict::model_family::Family;
use serde_json::{Value, json};

pub(super) fn encode(turn: &Turn<'_>) -> Encoded {
    let Turn { generation, request, .. } = *turn;
    let mut buffered = crate::apis::gemini::buffered(generation, &request.id);
    if let Some(usage) = buffered.get_mut("usageMetadata") {
        let total: u64 = ["candidatesTokenCount", "thoughtsTokenCount"]
            .iter()
            .filter_map(|name| usage[*name].as_u64())
            .sum();
        usage["candidatesTokenCount"] = json!(total.saturating_sub(turn.reasoning_tokens));
        usage["thoughtsTokenCount"] = json!(turn.reasoning_tokens);
    }
    let is_shown = field(request.gemini_thinking(), "includeThoughts") == true;
    let thought =
        turn.reasoning.as_ref().filter(|_| is_shown).map(|text| json!({"text": text, "thought": true}));
    let is_gemini_3 = request.model.is(Family::Gemini, 300..);
    let call = |call: &ToolCall| {
        let mut part = json!({"functionCall": {"name": call.name, "args": call.arguments}});
        if is_gemini_3 {
            part["functionCall"]["id"] = json!(call.id);
        }
        part
    };
    // Gemini signs the first call. Gemini 3 also signs a turn without calls: a stream then ends with an empty
    // text.
    let mut text = json!({"text": turn.text()});
    let mut last: Vec<Value> = turn.calls.iter().map(call).collect();
    if last.is_empty() {
        last.push(json!({"text": ""}));
    }
    if is_gemini_3 || (turn.reasoning.is_some() && !turn.calls.is_empty()) {
        last[0]["thoughtSignature"] = json!(turn.sign(""));
        if turn.calls.is_empty() {
            text["thoughtSignature"] = json!(turn.sign(""));
        }
    }
    let event = |response: &Value| format!("data: {response}\r\n\r\n").into_bytes();
    let partial = |part: &Value| {
        let candidate = json!({"index": 0, "content": {"role": "model", "parts": [part]}});
        event(&json!({"candidates": [candidate], "modelVersion": generation.model, "responseId": request.id}))
    };
    let chunks =
        turn.chunks(thought.iter().flat_map(partial).collect(), |piece| partial(&json!({"text": piece})));
    buffered["candidates"][0]["content"]["parts"] = json!(last);
    let end = event(&buffered).into();
    let calls = last.into_iter().take(turn.calls.len());
    buffered["candidates"][0]["content"]["parts"] = thought.into_iter().chain([text]).chain(calls).collect();
    Encoded { buffered, chunks, end }
}
