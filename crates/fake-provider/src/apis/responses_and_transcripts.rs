//! OpenAI's Responses and transcription APIs, buffered and streamed.

use crate::behaviour::Behaviour;
use crate::generation::{Generation, Words};
use crate::http_reply::event;
use crate::{prompt, seeded_text};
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
        [prompt::texts(&self.instructions), prompt::texts(&self.input)].concat()
    }

    /// Plans the response to this request. The `history` tokens of earlier responses count as prompt.
    pub(crate) fn generation(&self, behaviour: Behaviour, before: u64) -> Generation {
        let prompt_tokens = before + self.texts().iter().map(|text| prompt::tokens(text)).sum::<u64>();
        let format = Words::Responses { previous: self.previous_response_id.clone() };
        Generation::new(&self.model, prompt_tokens, self.max_output_tokens, format, behaviour)
    }
}

/// Plans the transcript of an audio file. Every four bytes of audio count as one prompt token.
pub(crate) fn transcript(model: &str, sound: &[u8], behaviour: Behaviour) -> Generation {
    let by_length = model.contains("whisper");
    Generation {
        model: model.to_owned(),
        prompt_tokens: (sound.len() as u64).div_ceil(4),
        tokens: if by_length { 0 } else { behaviour.completion_tokens },
        clipped: false,
        choices: 1,
        include_usage: true,
        calls: Vec::new(),
        words: Words::Transcript { by_length },
        behaviour,
    }
}

fn usage(generation: &Generation) -> Value {
    let claimed = generation.usage().unwrap_or_default();
    json!({
        "input_tokens": claimed["prompt_tokens"], "input_tokens_details": {"cached_tokens": 0},
        "output_tokens": claimed["completion_tokens"], "output_tokens_details": {"reasoning_tokens": 0},
        "total_tokens": claimed["total_tokens"],
    })
}

/// Returns a transcript's usage, in seconds or in tokens.
fn cost(generation: &Generation, by_length: bool) -> Value {
    if by_length {
        return json!({"type": "duration", "seconds": generation.prompt_tokens});
    }
    let claimed = generation.usage().unwrap_or_default();
    json!({
        "type": "tokens", "input_tokens": claimed["prompt_tokens"], "output_tokens": claimed["completion_tokens"],
        "input_token_details": {"audio_tokens": claimed["prompt_tokens"], "text_tokens": 0}, "total_tokens": claimed["total_tokens"],
    })
}

/// Returns the body of a buffered response or transcript.
pub(crate) fn whole(generation: &Generation, id: &str) -> Value {
    let words = seeded_text::words(generation.behaviour.seed, 0, generation.completion_tokens());
    match &generation.words {
        Words::Transcript { by_length } => json!({"text": words, "usage": cost(generation, *by_length)}),
        Words::Responses { previous } => response(generation, id, previous.as_deref(), &words),
        Words::OpenAi | Words::Anthropic | Words::Gemini { .. } | Words::Bedrock { .. } | Words::Cohere => {
            Value::Null
        }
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
pub(crate) fn grown(generation: &Generation, id: &str, from: u64, to: u64) -> String {
    let delta = seeded_text::words(generation.behaviour.seed, from, to - from);
    let Words::Responses { previous } = &generation.words else {
        return event("transcript.text.delta", json!({"delta": delta}));
    };
    let mut begun = response(generation, id, previous.as_deref(), "");
    (begun["status"], begun["usage"], begun["output"]) = (json!("in_progress"), Value::Null, json!([]));
    let begun = if from == 0 {
        let item = json!({"type": "message", "id": format!("msg_{id}"), "role": "assistant", "status": "in_progress", "content": []});
        let part = json!({"type": "output_text", "text": "", "annotations": []});
        event("response.created", json!({"response": begun, "sequence_number": 0}))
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
    let grown = json!({
        "item_id": format!("msg_{id}"), "output_index": 0, "content_index": 0, "delta": delta, "logprobs": [], "sequence_number": from + 3,
    });
    begun + &event("response.output_text.delta", grown)
}

/// Encodes the last event.
pub(crate) fn ended(generation: &Generation, id: &str) -> String {
    let whole = whole(generation, id);
    if generation.words == (Words::Transcript { by_length: false }) {
        return event("transcript.text.done", whole);
    }
    let kind = if generation.clipped { "response.incomplete" } else { "response.completed" };
    event(kind, json!({"response": whole, "sequence_number": 1_000}))
}
