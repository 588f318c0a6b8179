//! The requests that the benchmark sends. The model's name tells the canned provider how to respond.

use crate::http::request;
use serde_json::{Value, json};

/// The models of the chat provider, and those of the Anthropic provider.
pub(crate) const CHAT_MODELS: [&str; 3] = ["bench", "chat", "chat-held"];
pub(crate) const MESSAGES_MODELS: [&str; 4] = ["claude", "claude-paced", "claude-held", "claude-idle"];

/// A file as a tool returns it: many escapes, a URL, and some text that is not ASCII.
const SOURCE: &str = "/// See https://example.com/limits → quotas.\nfn check(key: &Key) -> Result<(), Error> {\n    \
    let left = key.budget().saturating_sub(key.spent());\n    if left == 0 {\n        \
    return Err(Error::new(\"the budget is spent\"));\n    }\n    Ok(())\n}\n";
const TURN_BYTES: usize = 3_000;
const TOOLS: usize = 20;

/// One kind of request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Workload {
    pub(crate) name: &'static str,
    pub(crate) model: &'static str,
    /// The approximate size of an agent's conversation in the Messages API. `None` for a small chat request.
    pub(crate) conversation_bytes: Option<usize>,
}

pub(crate) const SMALL: Workload = Workload { name: "small", model: "bench", conversation_bytes: None };
pub(crate) const NATIVE: Workload = Workload::agent("agent, native", "claude", 200_000);
pub(crate) const TRANSLATED: Workload = Workload::agent("agent, translated", "chat", 200_000);
pub(crate) const PACED: Workload = Workload::agent("paced stream", "claude-paced", 0);
pub(crate) const HUGE: Workload = Workload::agent("4 MB, native", "claude", 4_000_000);
pub(crate) const WORKLOADS: [Workload; 5] = [SMALL, NATIVE, TRANSLATED, PACED, HUGE];

impl Workload {
    pub(crate) const fn agent(name: &'static str, model: &'static str, bytes: usize) -> Self {
        Self { name, model, conversation_bytes: Some(bytes) }
    }

    /// Returns the whole HTTP request.
    pub(crate) fn request(&self, key: &str) -> Vec<u8> {
        let path = if self.conversation_bytes.is_some() { "/v1/messages" } else { "/v1/chat/completions" };
        request("POST", path, key, &self.body())
    }

    /// Returns the body, with the model as its first field.
    pub(crate) fn body(&self) -> String {
        let prompt: String = "The quick brown fox reads budgets. ".chars().cycle().take(300).collect();
        let mut rest = json!({ "messages": [{ "role": "user", "content": prompt }], "max_tokens": 100 });
        if let Some(bytes) = self.conversation_bytes {
            (rest["stream"], rest["max_tokens"]) = (true.into(), 4_000.into());
            if bytes > 0 {
                rest["system"] = "You are a careful programmer. Read before you edit. ".repeat(150).into();
                rest["tools"] = (0..TOOLS).map(tool).collect();
                let n_turns = (bytes - rest.to_string().len()) / TURN_BYTES;
                let first = rest["messages"][0].take();
                rest["messages"] = std::iter::once(first).chain((0..n_turns).flat_map(turn)).collect();
            }
        }
        format!(r#"{{"model":"{}",{}"#, self.model, &rest.to_string()[1..])
    }
}

fn tool(number: usize) -> Value {
    let parameter =
        json!({ "type": "string", "description": "The path of a file, relative to the project. ".repeat(2) });
    json!({
        "name": format!("tool_{number}"),
        "description": "Reads or changes a file in the project. ".repeat(15),
        "input_schema": { "type": "object", "properties": { "path": parameter, "old": parameter, "new": parameter } },
    })
}

/// Returns a tool call and its result, which have about [`TURN_BYTES`].
fn turn(number: usize) -> [Value; 2] {
    let id = format!("toolu_{number:020}");
    let call =
        json!({ "type": "tool_use", "id": id, "name": "tool_1", "input": { "path": "src/limits.rs" } });
    let result = json!({ "type": "tool_result", "tool_use_id": id, "content": SOURCE.repeat(11) });
    [
        json!({ "role": "assistant", "content": [{ "type": "text", "text": "I will read the next file." }, call] }),
        json!({ "role": "user", "content": [result] }),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_conversation_has_the_size_that_its_name_says() {
        for workload in [NATIVE, HUGE] {
            let (body, wanted) = (workload.body(), workload.conversation_bytes.unwrap());
            assert!(body.len().abs_diff(wanted) < wanted / 20, "{} bytes for {wanted}", body.len());
            assert_eq!(serde_json::from_str::<Value>(&body).unwrap()["model"], workload.model);
        }
    }
}
