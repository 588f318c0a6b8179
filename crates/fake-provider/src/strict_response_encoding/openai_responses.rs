//! A turn as a response of the Responses API.

use super::offered_tools_and_call_ids::ToolCall;
use super::{Encoded, Turn, named_event};
use crate::apis::responses_and_transcripts;
use crate::strict::json_accessors::list;
use serde_json::{Value, json};

pub(super) fn encode(turn: &Turn<'_>) -> Encoded {
    let mut buffered = responses_and_transcripts::buffered(turn.generation, &turn.request.id);
    let mut message = buffered["output"][0].take();
    message["content"][0]["text"] = json!(turn.text());
    let reasoning = turn.reasoning.as_deref().map(|text| reasoning(turn, text));
    let calls: Vec<Value> = turn.calls.iter().map(call).collect();
    buffered["output"] = reasoning.iter().chain([&message]).chain(&calls).cloned().collect();
    buffered["usage"]["output_tokens_details"]["reasoning_tokens"] = json!(turn.reasoning_tokens);
    buffered["store"] = json!(turn.request.body["store"] != false);

    let mut events = Events::default();
    let mut created = buffered.clone();
    (created["status"], created["usage"], created["output"]) = (json!("in_progress"), Value::Null, json!([]));
    events.push("created", json!({"response": created}));
    events.push("in_progress", json!({"response": created}));
    if let Some(item) = &reasoning {
        events.reasoning(item);
    }
    events.open(&message, "content", json!([]));
    let part = json!({"type": "output_text", "text": "", "annotations": []});
    events.of_item("content_part.added", &message, json!({"content_index": 0, "part": part}));
    let chunks = turn.chunks(events.take(), |piece| {
        events.of_item(
            "output_text.delta",
            &message,
            json!({"content_index": 0, "delta": piece, "logprobs": []}),
        );
        events.take()
    });
    events.of_item(
        "output_text.done",
        &message,
        json!({"content_index": 0, "text": turn.text(), "logprobs": []}),
    );
    events.of_item("content_part.done", &message, json!({"content_index": 0, "part": message["content"][0]}));
    events.close(&message);
    calls.iter().for_each(|item| events.call(item));
    events.push(
        if turn.generation.clipped { "incomplete" } else { "completed" },
        json!({"response": buffered}),
    );
    Encoded { buffered, chunks, end: events.take().into() }
}

/// Returns the reasoning item. Its summary and its encrypted content are there only if the request needs
/// them.
fn reasoning(turn: &Turn<'_>, text: &str) -> Value {
    let body = &turn.request.body;
    let mut item =
        json!({"type": "reasoning", "id": format!("rs_{:016x}", turn.request.nonce), "summary": []});
    if body["reasoning"]["summary"].is_string() {
        item["summary"] = json!([{"type": "summary_text", "text": text}]);
    }
    if body["store"] == false
        || list(&body["include"]).iter().any(|name| name == "reasoning.encrypted_content")
    {
        item["encrypted_content"] = json!(turn.sign(""));
    }
    item
}

fn call(call: &ToolCall) -> Value {
    let suffix = call.id.trim_start_matches("call_");
    let mut item = match call.arguments.as_str() {
        Some(input) => json!({"type": "custom_tool_call", "id": format!("ctc_{suffix}"), "input": input}),
        None => {
            json!({"type": "function_call", "id": format!("fc_{suffix}"), "arguments": call.arguments.to_string()})
        }
    };
    (item["call_id"], item["name"], item["status"]) = (json!(call.id), json!(call.name), json!("completed"));
    if let Some(namespace) = &call.namespace {
        item["namespace"] = json!(namespace);
    }
    item
}

/// A stream encoder that numbers events and output items.
#[derive(Default)]
struct Events {
    bytes: Vec<u8>,
    sequence_number: u64,
    output_index: u64,
}

impl Events {
    fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }

    fn push(&mut self, kind: &str, mut data: Value) {
        data["sequence_number"] = json!(self.sequence_number);
        self.sequence_number += 1;
        self.bytes.extend(named_event(&format!("response.{kind}"), data));
    }

    fn of_item(&mut self, kind: &str, item: &Value, mut data: Value) {
        (data["item_id"], data["output_index"]) = (item["id"].clone(), json!(self.output_index));
        self.push(kind, data);
    }

    /// Announces an item, with `empty` in the field that the following events fill.
    fn open(&mut self, item: &Value, field: &str, empty: Value) {
        let mut item = item.clone();
        item[field] = empty;
        if let Some(status) = item.get_mut("status") {
            *status = json!("in_progress");
        }
        self.push("output_item.added", json!({"output_index": self.output_index, "item": item}));
    }

    fn close(&mut self, item: &Value) {
        self.push("output_item.done", json!({"output_index": self.output_index, "item": item}));
        self.output_index += 1;
    }

    fn reasoning(&mut self, item: &Value) {
        self.open(item, "summary", json!([]));
        if let Some(part) = item["summary"].get(0) {
            let empty = json!({"type": "summary_text", "text": ""});
            self.of_item("reasoning_summary_part.added", item, json!({"summary_index": 0, "part": empty}));
            self.of_item(
                "reasoning_summary_text.delta",
                item,
                json!({"summary_index": 0, "delta": part["text"]}),
            );
            self.of_item(
                "reasoning_summary_text.done",
                item,
                json!({"summary_index": 0, "text": part["text"]}),
            );
            self.of_item("reasoning_summary_part.done", item, json!({"summary_index": 0, "part": part}));
        }
        self.close(item);
    }

    fn call(&mut self, item: &Value) {
        let is_custom = item["type"] == "custom_tool_call";
        let (kind, field) = if is_custom {
            ("custom_tool_call_input", "input")
        } else {
            ("function_call_arguments", "arguments")
        };
        self.open(item, field, json!(""));
        self.of_item(&format!("{kind}.delta"), item, json!({"delta": item[field]}));
        self.of_item(&format!("{kind}.done"), item, json!({field: item[field], "name": item["name"]}));
        self.close(item);
    }
}
