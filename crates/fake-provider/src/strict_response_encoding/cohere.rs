//! A turn as a response of Cohere's chat API. The text beside calls is their plan.

use super::openai_chat::function_call;
use super::{Encoded, Turn, named_event};
use serde_json::{Value, json};

pub(super) fn encode(turn: &Turn<'_>) -> Encoded {
    let mut buffered = crate::apis::cohere::buffered(turn.generation, &turn.request.id);
    let event = |kind: &str, index: usize, message: Value| {
        named_event(kind, json!({"index": index, "delta": {"message": message}}))
    };
    let close = |kind: &str, index: usize| named_event(kind, json!({"index": index}));

    let opening =
        json!({"role": "assistant", "content": [], "tool_plan": "", "tool_calls": [], "citations": []});
    let mut start =
        named_event("message-start", json!({"id": buffered["id"], "delta": {"message": opening}}));
    let (mut message, mut content, mut end) = (json!({"role": "assistant"}), Vec::new(), Vec::new());
    if let Some(thinking) = &turn.reasoning {
        start.extend(event("content-start", 0, json!({"content": {"type": "thinking", "thinking": ""}})));
        start.extend(event("content-delta", 0, json!({"content": {"thinking": thinking}})));
        start.extend(close("content-end", 0));
        content.push(json!({"type": "thinking", "thinking": thinking}));
    }
    let index = content.len();
    let chunks = if turn.calls.is_empty() {
        start.extend(event("content-start", index, json!({"content": {"type": "text", "text": ""}})));
        end.extend(close("content-end", index));
        content.push(json!({"type": "text", "text": turn.text()}));
        turn.chunks(start, |piece| event("content-delta", index, json!({"content": {"text": piece}})))
    } else {
        message["tool_plan"] = json!(turn.text());
        message["tool_calls"] =
            turn.calls.iter().map(|call| function_call(call, &call.arguments.to_string())).collect();
        turn.chunks(start, |piece| {
            named_event("tool-plan-delta", json!({"delta": {"message": {"tool_plan": piece}}}))
        })
    };
    for (index, call) in turn.calls.iter().enumerate() {
        let arguments = json!({"function": {"arguments": call.arguments.to_string()}});
        end.extend(event("tool-call-start", index, json!({"tool_calls": function_call(call, "")})));
        end.extend(event("tool-call-delta", index, json!({"tool_calls": arguments})));
        end.extend(close("tool-call-end", index));
    }
    let stop = json!({"finish_reason": buffered["finish_reason"], "usage": buffered["usage"]});
    end.extend(named_event("message-end", json!({"delta": stop})));
    end.extend(b"data: [DONE]\n\n");
    if !content.is_empty() {
        message["content"] = content.into();
    }
    buffered["message"] = message;
    Encoded { buffered, chunks, end: end.into() }
}
