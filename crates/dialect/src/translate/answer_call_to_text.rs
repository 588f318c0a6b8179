//! Turns the call of the tool that stands in for a response's schema back into the response's text.

use crate::fit_request_to_model::target_and_dropped_fields::AnswerTool;
use crate::wire::editable_json::Json;
use std::mem;

/// The state of one choice of a response.
#[derive(Debug, Default)]
pub(super) struct AnswerCall {
    /// The indexes of the answer tool's calls. Only the first becomes text: two would not be valid JSON.
    answers: Vec<usize>,
    has_other_calls: bool,
    /// The model's own text. It would spoil the answer's JSON, so the client gets it only if no answer comes.
    held_text: String,
    /// The end of a wrapped answer so far, if that may close the wrapper. `None` until the value begins.
    wrapper_end: Option<String>,
}

impl AnswerCall {
    /// Rewrites a buffered choice, or the next chunk's. `field` is `message` or `delta`.
    pub(super) fn rewrite(&mut self, choice: &mut Json<'_>, field: &str, tool: &AnswerTool) {
        let is_last = field == "message" || choice.get("finish_reason").is_some();
        if is_last && choice.get(field).is_none() {
            choice.set(field.to_owned(), Json::object([]));
        }
        if let Some(message) = choice.get(field) {
            if let Some(text) = message.text_at("content").filter(|text| !text.is_empty()) {
                self.held_text.push_str(&text);
                message.set("content", Json::string(""));
            }
            // The sources stay, but their spans are not those of the answer.
            for citation in message.items_of("annotations").filter_map(|it| it.get("url_citation")) {
                ["start_index", "end_index"]
                    .into_iter()
                    .for_each(|name| citation.set(name, Json::literal("0")));
            }
            self.move_arguments(message, tool);
            if is_last && self.answers.is_empty() && !self.held_text.is_empty() {
                message.set("content", Json::string(&mem::take(&mut self.held_text)));
            }
        }
        if !self.has_other_calls && choice.is("finish_reason", "tool_calls") {
            choice.set("finish_reason", Json::string("stop"));
        }
    }

    fn move_arguments(&mut self, message: &mut Json<'_>, tool: &AnswerTool) {
        let Some(calls) = message.get("tool_calls") else { return };
        let (mut text, mut positions) = (String::new(), 0..);
        calls.retain(|call| {
            let stated = call.get("index").and_then(|index| index.raw().parse().ok());
            let index = stated.or(positions.next()).unwrap_or_default();
            if call.get("function").is_some_and(|function| function.is("name", &tool.name)) {
                self.answers.push(index);
            }
            if self.answers.first() == Some(&index) {
                text.extend(call.get("function").and_then(|function| function.text_at("arguments")));
            }
            let is_other = !self.answers.contains(&index);
            self.has_other_calls |= is_other;
            if is_other && stated.is_some() {
                // SDKs expect the indexes of a stream's calls to have no gaps.
                let removed = self.answers.iter().filter(|answer| **answer < index).count();
                call.set("index", Json::literal(index.saturating_sub(removed).to_string()));
            }
            is_other
        });
        if calls.is_empty() {
            message.remove("tool_calls");
        }
        let text = if tool.is_wrapped { self.unwrapped(&text) } else { text };
        if !text.is_empty() {
            message.set("content", Json::string(&text));
        }
    }

    /// Takes the next fragment of `{"value": …}`, and returns what is certain to belong to the value.
    fn unwrapped(&mut self, fragment: &str) -> String {
        let mut text = match (self.wrapper_end.take(), fragment.split_once(':')) {
            (Some(held), _) => held + fragment,
            (None, Some((_, value))) => value.trim_start().to_owned(),
            (None, None) => return String::new(),
        };
        let end = text.trim_end().strip_suffix('}').map_or(text.len(), str::len);
        self.wrapper_end = Some(text.split_off(end));
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn rewrite(state: &mut AnswerCall, field: &str, choice: &Value) -> Value {
        let text = choice.to_string();
        let mut choice = Json::of(text.as_bytes());
        state.rewrite(&mut choice, field, &AnswerTool { name: "answer".to_owned(), is_wrapped: false });
        serde_json::from_str(&choice.to_string()).unwrap()
    }

    fn call(name: &str, arguments: &str) -> Value {
        json!({"function": {"name": name, "arguments": arguments}})
    }

    #[test]
    fn the_first_answer_becomes_the_text() {
        let calls = [call("answer", r#"{"a":1}"#), call("answer", r#"{"a":2}"#)];
        let choice =
            json!({"message": {"content": null, "tool_calls": calls}, "finish_reason": "tool_calls"});
        assert_eq!(
            rewrite(&mut AnswerCall::default(), "message", &choice),
            json!({"message": {"content": r#"{"a":1}"#}, "finish_reason": "stop"})
        );
    }

    #[test]
    fn other_text_reaches_the_client_only_without_an_answer() {
        for (last, text) in [(json!({"tool_calls": [call("answer", "{}")]}), "{}"), (json!({}), "Sorry")] {
            let mut state = AnswerCall::default();
            let first = rewrite(&mut state, "delta", &json!({"delta": {"content": "Sorry"}}));
            let last = rewrite(&mut state, "delta", &json!({"delta": last, "finish_reason": "stop"}));
            assert_eq!([&first["delta"]["content"], &last["delta"]["content"]], ["", text]);
        }
    }

    #[test]
    fn a_stream_keeps_its_other_calls_without_a_gap() {
        let mut state = AnswerCall::default();
        let mut next = |index: u32, function: Value| {
            let choice = json!({"delta": {"tool_calls": [{"index": index, "function": function}]}});
            rewrite(&mut state, "delta", &choice)["delta"].take()
        };
        assert_eq!(next(0, json!({"name": "answer", "arguments": "{"})), json!({"content": "{"}));
        assert_eq!(next(0, json!({"arguments": "}"})), json!({"content": "}"}));
        assert_eq!(
            next(1, json!({"name": "f"})),
            json!({"tool_calls": [{"index": 0, "function": {"name": "f"}}]})
        );
        let last = json!({"delta": {}, "finish_reason": "tool_calls"});
        assert_eq!(rewrite(&mut state, "delta", &last), last);
    }
}
