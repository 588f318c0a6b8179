//! Measures the output in a stream's events without decoding them. No token is shorter than a byte.

use crate::wire::attach_native_response::with_output_once;
use memchr::memmem::Finder;
use std::sync::LazyLock;

static DELTA: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(br#""delta":"#));
/// Legacy completions have this field in place of a delta.
static TEXT: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(br#""text":"#));
/// The Responses API tells reasoning from the answer only by the event's type.
static REASONING_EVENT: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(b"response.reasoning"));

/// The output that a stream has shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OutputSize {
    /// The bytes of its text, its tool calls and its visible reasoning.
    pub bytes: u64,
    /// The events that did not continue the answer. The model may have reasoned unseen around each of them.
    pub n_pauses: u64,
}

impl OutputSize {
    /// Adds one event.
    pub(super) fn add(&mut self, event: &[u8]) {
        let (event, before) = (with_output_once(event), self.bytes);
        let mut has_delta = false;
        for at in DELTA.find_iter(event) {
            has_delta = true;
            let delta = event[at + DELTA.needle().len()..].trim_ascii_start();
            self.n_pauses += u64::from(delta.starts_with(b"\"") && REASONING_EVENT.find(event).is_some());
            self.add_value(delta);
        }
        if !has_delta && event.starts_with(b"data:") {
            TEXT.find_iter(event).for_each(|at| self.add_value(&event[at + TEXT.needle().len()..]));
        }
        self.n_pauses += u64::from(self.bytes == before);
    }

    /// Adds the strings in the JSON value at the start of `json`.
    fn add_value(&mut self, mut json: &[u8]) {
        let (mut depth, mut field) = (0, &b"text"[..]);
        while let Some((first, rest)) = json.split_first() {
            json = rest;
            match first {
                b'{' | b'[' => depth += 1,
                b'}' | b']' => depth -= 1,
                b'"' => {
                    let text;
                    (text, json) = split_string(rest);
                    if json.starts_with(b":") { field = text } else { self.add_string(field, text) }
                }
                b',' => {}
                _ => continue,
            }
            if depth <= 0 {
                return;
            }
        }
    }

    const fn add_string(&mut self, field: &[u8], text: &[u8]) {
        match field {
            _ if text.is_empty() => {}
            b"type" | b"role" => {}
            b"content" | b"text" | b"arguments" | b"partial_json" => self.bytes += text.len() as u64,
            b"signature" | b"encrypted_content" => self.n_pauses += 1,
            // Visible reasoning may be only a summary.
            _ => (self.bytes, self.n_pauses) = (self.bytes + text.len() as u64, self.n_pauses + 1),
        }
    }
}

/// Splits the text after an opening quote at the closing one.
fn split_string(json: &[u8]) -> (&[u8], &[u8]) {
    let mut at = 0;
    while let Some(byte) = json.get(at) {
        match byte {
            b'"' => return (&json[..at], &json[at + 1..]),
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
    (json, &[])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::attach_native_response::attach_to_progress;
    use proptest::prelude::*;
    use serde_json::{Value, json};

    fn size(data: &Value) -> OutputSize {
        let (mut size, mut event) = (OutputSize::default(), format!("data: {data}\n\n").into_bytes());
        if data["type"].is_string() {
            attach_to_progress(&std::mem::take(&mut event), &mut event);
        }
        size.add(&event);
        size
    }

    proptest! {
        #[test]
        fn only_the_text_counts_and_only_reasoning_is_a_pause(text in r#"([a-z"\\{}:,é ]|"delta":){1,40}"#) {
            let bytes = json!(text).to_string().len() as u64 - 2;
            let chat = |delta: Value| json!({"choices": [{"delta": delta, "index": 0}], "obfuscation": "pad"});
            let block = |delta: Value| json!({"type": "content_block_delta", "delta": delta});
            for (event, n_pauses) in [
                (chat(json!({"role": "assistant", "content": text, "refusal": null})), 0),
                (chat(json!({"tool_calls": [{"index": 0, "function": {"arguments": text}}]})), 0),
                (chat(json!({"content": "", "reasoning_content": text})), 1),
                (json!({"choices": [{"text": text}], "model": "m"}), 0),
                (block(json!({"type": "text_delta", "text": text})), 0),
                (block(json!({"type": "input_json_delta", "partial_json": text})), 0),
                (block(json!({"type": "thinking_delta", "thinking": text})), 1),
                (json!({"type": "response.output_text.delta", "delta": text, "item_id": "msg_1"}), 0),
                (json!({"type": "response.reasoning_summary_text.delta", "delta": text}), 1),
            ] {
                prop_assert_eq!(size(&event), OutputSize { bytes, n_pauses }, "{}", event);
            }
        }
    }

    #[test]
    fn every_choice_counts_and_an_event_without_output_is_a_pause() {
        let choices =
            json!({"choices": [{"delta": {"content": "ab"}}, {"delta": null}, {"delta": {"content": "c"}}]});
        assert_eq!(size(&choices), OutputSize { bytes: 3, n_pauses: 0 });
        assert_eq!(size(&json!({"type": "ping"})), OutputSize { bytes: 0, n_pauses: 1 });
    }
}
