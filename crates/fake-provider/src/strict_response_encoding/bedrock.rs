//! A turn as a response of Bedrock's Converse API.

use super::{Encoded, Turn};
use crate::apis::bedrock::{self, event};
use crate::strict::model_family::Family;
use serde_json::{Value, json};

pub(super) fn encode(turn: &Turn<'_>) -> Encoded {
    let mut buffered = bedrock::buffered(turn.generation, &turn.request.id);
    let delta = |index: usize, delta: Value| {
        event("contentBlockDelta", &json!({"contentBlockIndex": index, "delta": delta}))
    };
    let close = |index: usize| event("contentBlockStop", &json!({"contentBlockIndex": index}));

    let (mut content, mut end) = (Vec::new(), Vec::new());
    let mut start = event("messageStart", &json!({"role": "assistant"}));
    if let Some(text) = turn.claude_thinking() {
        let mut thought = json!({"text": text});
        start.extend(delta(0, json!({"reasoningContent": thought})));
        if turn.request.model.family == Family::Claude {
            thought["signature"] = json!(turn.sign(text));
            start.extend(delta(0, json!({"reasoningContent": {"signature": thought["signature"]}})));
        }
        start.extend(close(0));
        content.push(json!({"reasoningContent": {"reasoningText": thought}}));
    }
    let (index, text) = (content.len(), turn.text());
    if !text.is_empty() {
        end.extend(close(index));
        content.push(json!({"text": text}));
    }
    let chunks = turn.chunks(start, |piece| delta(index, json!({"text": piece})));
    for call in &turn.calls {
        let (index, mut block) =
            (content.len(), json!({"toolUse": {"toolUseId": call.id, "name": call.name}}));
        end.extend(event("contentBlockStart", &json!({"contentBlockIndex": index, "start": block})));
        end.extend(
            [delta(index, json!({"toolUse": {"input": call.arguments.to_string()}})), close(index)].concat(),
        );
        block["toolUse"]["input"] = call.arguments.clone();
        content.push(block);
    }
    end.extend(event("messageStop", &json!({"stopReason": buffered["stopReason"]})));
    if let Some(usage) = buffered.get("usage") {
        end.extend(event("metadata", &json!({"usage": usage, "metrics": buffered["metrics"]})));
    }
    buffered["output"]["message"]["content"] = content.into();
    Encoded { buffered, chunks, end: end.into() }
}
