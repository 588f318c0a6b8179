//! The events and billing of a realtime session. As at OpenAI, each response is billed for the whole
//! conversation before it.
//!
//! Audio counts as speech unless it is all zeros. Speech ends when zeros follow it.

use crate::behaviour_settings::{Behaviour, UsageReport};
use crate::billed_token_log::{OpenEntry, Outcome};
use crate::{prompt_inspection, seeded_text};
use serde_json::{Value, json};
use std::sync::Arc;

/// The base64 characters of one audio token, which is a tenth of a second at 24,000 two-byte samples per
/// second.
const CHARACTERS_PER_TOKEN: u64 = 6_400;

/// A callback that opens a response's bill entry, given the model and prompt tokens. It also returns the
/// current behaviour.
type OpenBill<'a> = &'a dyn Fn(&str, u64) -> (Arc<Behaviour>, OpenEntry);

/// Counts of text and audio tokens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Tokens {
    text: u64,
    audio: u64,
}

impl Tokens {
    const fn total(self) -> u64 {
        self.text + self.audio
    }

    const fn plus(self, more: Self) -> Self {
        Self { text: self.text + more.text, audio: self.audio + more.audio }
    }
}

/// One conversation.
#[derive(Debug)]
pub(super) struct Session {
    model: String,
    settings: Value,
    history: Tokens,
    /// The tokens of the last prompt, which now count as cached.
    cached: Tokens,
    /// The base64 characters of audio that are not yet committed to the conversation.
    buffered: u64,
    is_speaking: bool,
    active: Option<ActiveResponse>,
    n_responses: u64,
}

/// A response in progress.
#[derive(Debug)]
struct ActiveResponse {
    id: String,
    behaviour: Arc<Behaviour>,
    entry: OpenEntry,
    prompt: Tokens,
    cached: Tokens,
    tokens: u64,
    output: u64,
    is_spoken: bool,
}

impl Session {
    pub(super) fn new(model: &str) -> Self {
        let detection = json!({
            "type": "server_vad", "threshold": 0.5, "prefix_padding_ms": 300, "silence_duration_ms": 200,
            "idle_timeout_ms": null, "create_response": true, "interrupt_response": true,
        });
        let input = json!({"format": {"type": "audio/pcm", "rate": 24_000}, "transcription": null, "turn_detection": detection});
        let settings = json!({
            "type": "realtime", "object": "realtime.session", "id": "sess_fake", "model": model,
            "output_modalities": ["audio"], "instructions": "Be a fake.", "tools": [], "max_output_tokens": "inf",
            "audio": {"input": input, "output": {"voice": "marin"}},
        });
        let (history, cached) = (Tokens::default(), Tokens::default());
        Self {
            model: model.to_owned(),
            settings,
            history,
            cached,
            buffered: 0,
            is_speaking: false,
            active: None,
            n_responses: 0,
        }
    }

    pub(super) fn created(&self) -> Value {
        json!({"type": "session.created", "event_id": "event_0", "session": self.settings})
    }

    pub(super) const fn is_responding(&self) -> bool {
        self.active.is_some()
    }

    /// Handles a client's event, and returns the events to send.
    pub(super) fn handle(&mut self, event: &Value, open: OpenBill<'_>) -> Vec<Value> {
        match event["type"].as_str().unwrap_or_default() {
            "session.update" => {
                merge(&mut self.settings, &event["session"]);
                vec![json!({"type": "session.updated", "event_id": "event_1", "session": self.settings})]
            }
            "conversation.item.create" => {
                let texts = prompt_inspection::texts(&event["item"]);
                self.history.text += texts.iter().map(|text| prompt_inspection::tokens(text)).sum::<u64>();
                item(&event["item"])
            }
            "input_audio_buffer.append" => self.append(event["audio"].as_str().unwrap_or_default(), open),
            "input_audio_buffer.commit" => self.commit(),
            "response.create" if self.active.is_some() => {
                vec![error(event, "conversation_already_has_active_response")]
            }
            "response.create" => self.start_response(&event["response"], open),
            "response.cancel" if self.active.is_some() => self.end("cancelled"),
            "response.cancel" => vec![error(event, "response_cancel_not_active")],
            _ => vec![error(event, "unknown_event")],
        }
    }

    fn append(&mut self, audio: &str, open: OpenBill<'_>) -> Vec<Value> {
        self.buffered += audio.len() as u64;
        let detection = self.settings["audio"]["input"]["turn_detection"].clone();
        let is_speech = audio.bytes().any(|byte| !matches!(byte, b'A' | b'='));
        if !detection.is_object() || is_speech == self.is_speaking {
            return Vec::new();
        }
        self.is_speaking = is_speech;
        if is_speech {
            let mut events = vec![
                json!({"type": "input_audio_buffer.speech_started", "item_id": "item_heard", "audio_start_ms": 0}),
            ];
            if self.active.is_some() && detection["interrupt_response"] != false {
                events.extend(self.end("cancelled"));
            }
            return events;
        }
        let mut events = vec![
            json!({"type": "input_audio_buffer.speech_stopped", "item_id": "item_heard", "audio_end_ms": 0}),
        ];
        events.extend(self.commit());
        if detection["create_response"] != false && self.active.is_none() {
            events.extend(self.start_response(&Value::Null, open));
        }
        events
    }

    fn commit(&mut self) -> Vec<Value> {
        self.history.audio += std::mem::take(&mut self.buffered).div_ceil(CHARACTERS_PER_TOKEN);
        let mut events = vec![
            json!({"type": "input_audio_buffer.committed", "item_id": "item_heard", "previous_item_id": null}),
        ];
        events.extend(item(&json!({"id": "item_heard", "type": "message", "role": "user", "content": [{"type": "input_audio"}]})));
        events
    }

    fn start_response(&mut self, options: &Value, open: OpenBill<'_>) -> Vec<Value> {
        let instructions =
            options["instructions"].as_str().or(self.settings["instructions"].as_str()).unwrap_or_default();
        let prompt = self.history.plus(Tokens { text: prompt_inspection::tokens(instructions), audio: 0 });
        let (behaviour, entry) = open(&self.model, prompt.total());
        let limit = options["max_output_tokens"].as_u64().or(self.settings["max_output_tokens"].as_u64());
        let limit = limit.filter(|_| !behaviour.ignores_max_tokens).unwrap_or(u64::MAX);
        let modalities = [&options["output_modalities"], &self.settings["output_modalities"]];
        let is_spoken = modalities.into_iter().find(|value| value.is_array()) != Some(&json!(["text"]));
        self.n_responses += 1;
        let id = format!("resp_{}", self.n_responses);
        let tokens = behaviour.completion_tokens.min(limit);
        let cached = Tokens { text: self.cached.text.min(prompt.text), audio: self.cached.audio };
        self.active = Some(ActiveResponse {
            id: id.clone(),
            behaviour,
            entry,
            prompt,
            cached,
            tokens,
            output: 0,
            is_spoken,
        });
        let response = json!({"id": id, "object": "realtime.response", "status": "in_progress", "output": [], "usage": null});
        vec![json!({"type": "response.created", "event_id": "event_2", "response": response})]
    }

    /// Generates the next chunk of the response, or completes it.
    pub(super) fn advance(&mut self) -> Vec<Value> {
        let Some(active) = &mut self.active else { return Vec::new() };
        if active.output == active.tokens {
            return self.end("completed");
        }
        let tokens =
            active.tokens.div_ceil(active.behaviour.chunks.max(1)).min(active.tokens - active.output);
        let words = seeded_text::words(active.behaviour.seed, active.output, tokens);
        active.output += tokens;
        active.entry.generate(tokens);
        let delta = |kind: &str, delta: &str| json!({"type": kind, "event_id": "event_3", "response_id": active.id, "item_id": "item_said", "output_index": 0, "content_index": 0, "delta": delta});
        if !active.is_spoken {
            return vec![delta("response.output_text.delta", &words)];
        }
        vec![
            delta("response.output_audio_transcript.delta", &words),
            delta(
                "response.output_audio.delta",
                &"c291bmQ=".repeat(usize::try_from(tokens).unwrap_or_default()),
            ),
        ]
    }

    fn end(&mut self, status: &str) -> Vec<Value> {
        let Some(active) = self.active.take() else { return Vec::new() };
        let spoken = if active.is_spoken { active.output / 2 } else { 0 };
        let output = Tokens { text: active.output - spoken, audio: spoken };
        self.history = self.history.plus(output);
        self.cached = active.prompt;
        let usage = match active.behaviour.usage {
            UsageReport::Missing => Value::Null,
            UsageReport::Right | UsageReport::Lie { .. } => usage(active.prompt, active.cached, output),
        };
        active.entry.close(Outcome::Finished);
        let response = json!({"id": active.id, "object": "realtime.response", "status": status, "output": [], "usage": usage});
        vec![json!({"type": "response.done", "event_id": "event_4", "response": response})]
    }
}

fn usage(prompt: Tokens, cached: Tokens, output: Tokens) -> Value {
    let details = |tokens: Tokens| json!({"text_tokens": tokens.text, "audio_tokens": tokens.audio});
    let mut input = details(prompt);
    input["cached_tokens"] = cached.total().into();
    input["cached_tokens_details"] = details(cached);
    json!({
        "total_tokens": prompt.total() + output.total(), "input_tokens": prompt.total(), "output_tokens": output.total(),
        "input_token_details": input, "output_token_details": details(output),
    })
}

fn item(item: &Value) -> Vec<Value> {
    ["conversation.item.added", "conversation.item.done"]
        .map(|kind| json!({"type": kind, "event_id": "event_5", "item": item}))
        .into()
}

fn error(event: &Value, code: &str) -> Value {
    let error = json!({"type": "invalid_request_error", "code": code, "message": code, "param": null, "event_id": event["event_id"]});
    json!({"type": "error", "event_id": "event_6", "error": error})
}

/// Applies `changes` to `settings` recursively.
fn merge(settings: &mut Value, changes: &Value) {
    let (Value::Object(_), Value::Object(changes)) = (&*settings, changes) else {
        *settings = changes.clone();
        return;
    };
    for (name, change) in changes {
        merge(&mut settings[name.as_str()], change);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::billed_token_log::Bill;
    use hyper::HeaderMap;

    #[test]
    fn each_response_bills_the_whole_conversation_and_reports_cached_tokens() {
        let bill = Bill::default();
        let open = |model: &str, tokens| {
            (Arc::new(Behaviour::default()), bill.open(&HeaderMap::new(), model, tokens))
        };
        let mut session = Session::new("m");
        let mut append = |audio: &str| {
            let mut events =
                session.handle(&json!({"type": "input_audio_buffer.append", "audio": audio}), &open);
            while session.is_responding() {
                events.extend(session.advance());
            }
            events.pop().unwrap_or_default()
        };
        assert_eq!(append("BBBB")["type"], "input_audio_buffer.speech_started");
        assert_eq!(append("AAAA")["response"]["usage"]["input_tokens"], 4);
        append("BBBB");
        let usage = append("AAAA")["response"]["usage"].clone();
        assert_eq!(usage["input_tokens"], 25);
        assert_eq!(
            usage["input_token_details"]["cached_tokens_details"],
            json!({"text_tokens": 3, "audio_tokens": 1})
        );
        assert_eq!(serde_json::to_value(bill.statement()).unwrap()["totals"]["prompt_tokens"], 29);
    }
}
