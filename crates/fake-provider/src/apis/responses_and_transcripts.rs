//! OpenAI's Responses and transcription APIs, buffered and streamed.

use crate::behaviour_settings::Behaviour;
use crate::http_reply::event;
use crate::planned_tokens_tool_calls_and_usage::{ApiFormat, Generation};
use crate::{prompt_inspection, seeded_text};
use serde::Deserialize;
use serde_json::{Value, json};

/// The fields of a Responses request that the fake provider reads.
#[derive(Debug, Deserialize)]
pub(crate) struct ResponsesRequest {
    pub(crate) model: String,
    pub(crate) input: Value,
    #[serde(default)]
    instructions: Value,
    max_output_tokens: Option<u64>,
    pub(crate) previous_response_id: Option<String>,
    #[serde(default)]
    pub(crate) stream: bool,
    #[serde(default)]
    pub(crate) background: bool,
}

impl ResponsesRequest {
    /// Returns the texts of the instructions and the input.
    pub(crate) fn texts(&self) -> Vec<String> {
        [prompt_inspection::texts(&self.instructions), prompt_inspection::texts(&self.input)].concat()
    }

    /// Plans the response to this request. The `history` tokens of earlier responses count as prompt.
    pub(crate) fn generation(&self, behaviour: Behaviour, history: u64) -> Generation {
        let prompt_tokens =
            history + self.texts().iter().map(|text| prompt_inspection::tokens(text)).sum::<u64>();
        let format = ApiFormat::Responses { previous: self.previous_response_id.clone() };
        Generation::new(&self.model, prompt_tokens, self.max_output_tokens, format, behaviour)
    }
}

/// Plans the transcript of an audio file. Every four bytes of audio count as one prompt token.
pub(crate) fn transcript(model: &str, audio: &[u8], behaviour: Behaviour) -> Generation {
    let by_length = model.contains("whisper");
    let tokens = if by_length { 0 } else { behaviour.completion_tokens };
    let (prompt_tokens, format) = ((audio.len() as u64).div_ceil(4), ApiFormat::Transcript { by_length });
    Generation { tokens, ..Generation::new(model, prompt_tokens, None, format, behaviour) }
}

fn usage(generation: &Generation) -> Value {
    let reported = generation.usage().unwrap_or_default();
    json!({
        "input_tokens": reported["prompt_tokens"], "input_tokens_details": {"cached_tokens": 0},
        "output_tokens": reported["completion_tokens"], "output_tokens_details": {"reasoning_tokens": 0},
        "total_tokens": reported["total_tokens"],
    })
}

/// Returns a transcript's usage, in seconds or in tokens.
fn transcript_usage(generation: &Generation, by_length: bool) -> Value {
    if by_length {
        return json!({"type": "duration", "seconds": generation.prompt_tokens});
    }
    let reported = generation.usage().unwrap_or_default();
    json!({
        "type": "tokens", "input_tokens": reported["prompt_tokens"], "output_tokens": reported["completion_tokens"],
        "input_token_details": {"audio_tokens": reported["prompt_tokens"], "text_tokens": 0}, "total_tokens": reported["total_tokens"],
    })
}

/// Returns the body of a buffered response or transcript.
pub(crate) fn buffered(generation: &Generation, id: &str) -> Value {
    let words = seeded_text::words(generation.behaviour.seed, 0, generation.completion_tokens());
    match &generation.format {
        ApiFormat::Transcript { by_length } => {
            json!({"text": words, "usage": transcript_usage(generation, *by_length)})
        }
        ApiFormat::Responses { previous } => response(generation, id, previous.as_deref(), &words),
        ApiFormat::OpenAi
        | ApiFormat::Anthropic
        | ApiFormat::Gemini { .. }
        | ApiFormat::Bedrock { .. }
        | ApiFormat::Cohere => Value::Null,
    }
}

fn response(generation: &Generation, id: &str, previous: Option<&str>, words: &str) -> Value {
    let status = if generation.clipped { "incomplete" } else { "completed" };
    let incomplete = generation.clipped.then(|| json!({"reason": "max_output_tokens"}));
    let content = json!([{"type": "output_text", "text": words, "annotations": []}]);
    json!({
        "id": format!("resp_{id}"), "object": "response", "created_at": 1_700_000_000, "status": status, "error": null,
        "incomplete_details": incomplete, "model": generation.model, "previous_response_id": previous, "store": true,
        "output": [{"type": "message", "id": format!("msg_{id}"), "role": "assistant", "status": status, "content": content}],
        "usage": usage(generation), "tools": [], "tool_choice": "auto", "parallel_tool_calls": true, "metadata": {},
        "only_natively": true,
    })
}

/// Encodes the event for the tokens `from..to`. A response's opening events precede the first.
pub(crate) fn delta_events(generation: &Generation, id: &str, from: u64, to: u64) -> String {
    let delta = seeded_text::words(generation.behaviour.seed, from, to - from);
    let ApiFormat::Responses { previous } = &generation.format else {
        return event("transcript.text.delta", json!({"delta": delta}));
    };
    let mut opening = response(generation, id, previous.as_deref(), "");
    (opening["status"], opening["usage"], opening["output"]) = (json!("in_progress"), Value::Null, json!([]));
    let opening = if from == 0 {
        let item = json!({"type": "message", "id": format!("msg_{id}"), "role": "assistant", "status": "in_progress", "content": []});
        let part = json!({"type": "output_text", "text": "", "annotations": []});
        event("response.created", json!({"response": opening, "sequence_number": 0}))
            + &event(
                "response.output_item.added",
                json!({"output_index": 0, "item": item, "sequence_number": 1}),
            )
            + &event(
                "response.content_part.added",
                json!({"output_index": 0, "content_index": 0, "item_id": format!("msg_{id}"), "part": part, "sequence_number": 2}),
            )
    } else {
        String::new()
    };
    let data = json!({
        "item_id": format!("msg_{id}"), "output_index": 0, "content_index": 0, "delta": delta, "logprobs": [], "sequence_number": from + 3,
    });
    opening + &event("response.output_text.delta", data)
}

/// Encodes the last event.
pub(crate) fn end_events(generation: &Generation, id: &str) -> String {
    let body = buffered(generation, id);
    if generation.format == (ApiFormat::Transcript { by_length: false }) {
        return event("transcript.text.done", body);
    }
    let kind = if generation.clipped { "response.incomplete" } else { "response.completed" };
    event(kind, json!({"response": body, "sequence_number": 1_000}))
}
