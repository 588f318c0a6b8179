//! Turns a stream in Gemini's API into the events of an interaction.
//!
//! The provider's own events of an interaction pass. The gateway's errors and the events of `generateContent` are
//! converted.

use super::response::{Piece, Summary};
use crate::wire::sse::{Event, write_json_event};
use serde_json::{Value, json};

const COMPLETED: &str = "interaction.completed";
const THOUGHT: &str = "thought";
const OUTPUT: &str = "model_output";

/// The state of an interaction being streamed.
#[derive(Debug, Default)]
pub(crate) struct Encoder {
    summary: Summary,
    /// The interaction as the provider's first event has it.
    own_head: Option<Value>,
    /// The type of the step that takes further deltas.
    open_step: Option<&'static str>,
    n_steps: usize,
    has_begun: bool,
    has_ended: bool,
    is_closed: bool,
}

impl Encoder {
    /// Encodes one event. The provider's `[DONE]` is left out, because an error may still follow it.
    pub(crate) fn encode(&mut self, event: &[u8], out: &mut Vec<u8>) {
        let Some(data) = Event::read(event).data.filter(|_| !self.has_ended) else { return };
        let Ok(parsed) = serde_json::from_slice::<Value>(&data) else { return };
        if let Some(kind) = parsed["event_type"].as_str() {
            self.has_ended = kind == COMPLETED || kind == "error";
            self.own_head = self.own_head.take().or_else(|| parsed.get("interaction").cloned());
            return write(kind, &data, out);
        }
        if let Some(error) = parsed.get("error") {
            self.has_ended = true;
            let code = error["details"][0]["reason"].as_str().or(error["status"].as_str());
            return emit("error", json!({ "error": { "code": code, "message": error["message"] } }), out);
        }
        let pieces = self.summary.read(parsed);
        if !std::mem::replace(&mut self.has_begun, true) {
            emit("interaction.created", json!({ "interaction": self.summary.interaction(false) }), out);
        }
        pieces.into_iter().for_each(|piece| self.add(piece, out));
    }

    /// Writes the end of the stream, once.
    pub(crate) fn close(&mut self, out: &mut Vec<u8>) {
        if std::mem::replace(&mut self.is_closed, true) {
            return;
        }
        if !std::mem::replace(&mut self.has_ended, true) {
            self.stop_step(out);
            let mut interaction = self.summary.interaction(true);
            // The gateway has ended the provider's own stream at its output limit.
            if let Some(id) = self.own_head.as_ref().and_then(|head| head.get("id")) {
                interaction = json!({ "id": id, "object": "interaction", "status": "incomplete" });
            }
            emit(COMPLETED, json!({ "interaction": interaction }), out);
        }
        write("done", b"[DONE]", out);
    }

    fn add(&mut self, piece: Piece, out: &mut Vec<u8>) {
        let (kind, delta) = match piece {
            Piece::Thought(block) => (THOUGHT, json!({ "type": "thought_summary", "content": block })),
            Piece::Signature(it) => (THOUGHT, json!({ "type": "thought_signature", "signature": it })),
            Piece::Content(block) => (OUTPUT, block),
            Piece::Citations(it) => (OUTPUT, json!({ "type": "text_annotation_delta", "annotations": it })),
            Piece::Step(step) => return self.add_step(step, out),
        };
        if self.open_step != Some(kind) {
            self.start_step(kind, &json!({ "type": kind }), out);
        }
        emit("step.delta", json!({ "index": self.n_steps, "delta": delta }), out);
    }

    fn add_step(&mut self, mut step: Value, out: &mut Vec<u8>) {
        let is_call = step["type"] == "function_call";
        let arguments = is_call.then(|| std::mem::replace(&mut step["arguments"], json!({})).to_string());
        self.start_step("", &step, out);
        if let Some(arguments) = arguments {
            let delta = json!({ "type": "arguments_delta", "arguments": arguments });
            emit("step.delta", json!({ "index": self.n_steps, "delta": delta }), out);
        }
        self.stop_step(out);
    }

    fn start_step(&mut self, kind: &'static str, step: &Value, out: &mut Vec<u8>) {
        self.stop_step(out);
        self.open_step = Some(kind);
        emit("step.start", json!({ "index": self.n_steps, "step": step }), out);
    }

    fn stop_step(&mut self, out: &mut Vec<u8>) {
        if self.open_step.take().is_some() {
            emit("step.stop", json!({ "index": self.n_steps }), out);
            self.n_steps += 1;
        }
    }
}

fn emit(kind: &str, mut event: Value, out: &mut Vec<u8>) {
    event["event_type"] = kind.into();
    write(kind, event.to_string().as_bytes(), out);
}

fn write(kind: &str, data: &[u8], out: &mut Vec<u8>) {
    out.extend_from_slice(format!("event: {}\n", kind.escape_default()).as_bytes());
    write_json_event(data, out);
}
