//! A turn as a message of Anthropic's API.

use super::{Encoded, Turn, named_event};
use serde_json::{Value, json};

pub(super) fn encode(turn: &Turn<'_>) -> Encoded {
    let mut buffered = crate::apis::anthropic::message(turn.generation, &turn.request.id);
    let mut opening = buffered.clone();
    (opening["content"], opening["stop_reason"]) = (json!([]), Value::Null);
    if let Some(tokens) = opening["usage"].get_mut("output_tokens") {
        *tokens = json!(0);
    }
    let open = |index: usize, block: Value| {
        named_event("content_block_start", json!({"index": index, "content_block": block}))
    };
    let delta = |index: usize, delta: Value| {
        named_event("content_block_delta", json!({"index": index, "delta": delta}))
    };
    let close = |index: usize| named_event("content_block_stop", json!({"index": index}));

    let (mut content, mut end) = (Vec::new(), Vec::new());
    let mut start =
        [named_event("message_start", json!({"message": opening})), named_event("ping", json!({}))].concat();
    if let Some(thinking) = turn.claude_thinking() {
        let signature = turn.sign(thinking);
        start.extend(open(0, json!({"type": "thinking", "thinking": "", "signature": ""})));
        if !thinking.is_empty() {
            start.extend(delta(0, json!({"type": "thinking_delta", "thinking": thinking})));
        }
        start.extend(
            [delta(0, json!({"type": "signature_delta", "signature": signature})), close(0)].concat(),
        );
        content.push(json!({"type": "thinking", "thinking": thinking, "signature": signature}));
    }
    let (index, text) = (content.len(), turn.text());
    if !text.is_empty() {
        start.extend(open(index, json!({"type": "text", "text": ""})));
        end.extend(close(index));
        content.push(json!({"type": "text", "text": text}));
    }
    let chunks = turn.chunks(start, |piece| delta(index, json!({"type": "text_delta", "text": piece})));
    for call in &turn.calls {
        let block =
            |input: &Value| json!({"type": "tool_use", "id": call.id, "name": call.name, "input": input});
        let (index, input) =
            (content.len(), json!({"type": "input_json_delta", "partial_json": call.arguments.to_string()}));
        end.extend([open(index, block(&json!({}))), delta(index, input), close(index)].concat());
        content.push(block(&call.arguments));
    }
    let stop = json!({"stop_reason": buffered["stop_reason"], "stop_sequence": null});
    end.extend(named_event("message_delta", json!({"delta": stop, "usage": buffered["usage"]})));
    end.extend(named_event("message_stop", json!({})));
    buffered["content"] = content.into();
    Encoded { buffered, chunks, end: end.into() }
}
