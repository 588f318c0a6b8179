//! The requests that the benchmark sends. The model's name tells the canned provider how to respond.

use crate::http::request;
use serde_json::{Value, json};
use std::time::Duration;

const CHAT_MODELS: [&str; 3] = ["bench", "chat", "chat-held"];
const MESSAGES_MODELS: [&str; 5] = ["claude", "claude-long", "claude-paced", "claude-held", "claude-idle"];
pub(crate) const DEPLOYMENTS: u32 = 80;

/// A file as a tool returns it: many escapes, a URL, and some text that is not ASCII.
const SOURCE: &str = "/// See https://example.com/limits → quotas.\nfn check(key: &Key) -> Result<(), Error> {\n    \
    let left = key.budget().saturating_sub(key.spent());\n    if left == 0 {\n        \
    return Err(Error::new(\"the budget is spent\"));\n    }\n    Ok(())\n}\n";
/// A tool call, and a result with eleven such files.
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
        let prompt = small_prompt();
        let mut rest = json!({ "messages": [{ "role": "user", "content": prompt }], "max_tokens": 100 });
        if let Some(bytes) = self.conversation_bytes {
            (rest["stream"], rest["max_tokens"]) = (true.into(), 4_000.into());
            if bytes > 0 {
                let mut instructions = instructions("");
                (rest["system"], rest["tools"]) =
                    (instructions["system"].take(), instructions["tools"].take());
                let n_turns = (bytes - rest.to_string().len()) / TURN_BYTES;
                let (first, result) = (rest["messages"][0].take(), SOURCE.repeat(11));
                rest["messages"] = std::iter::once(first)
                    .chain((0..n_turns).flat_map(|it| tool_turn(it, "", &result)))
                    .collect();
            }
        }
        format!(r#"{{"model":"{}",{}"#, self.model, &rest.to_string()[1..])
    }
}

/// Returns the text of a small request.
pub(crate) fn small_prompt() -> String {
    "The quick brown fox reads budgets. ".chars().cycle().take(300).collect()
}

/// Returns each model's name, and whether its provider has the Messages API rather than chat completions.
pub(crate) fn models() -> impl Iterator<Item = (String, bool)> {
    let (chat, messages) =
        (CHAT_MODELS.map(|it| (it.to_owned(), false)), MESSAGES_MODELS.map(|it| (it.to_owned(), true)));
    chat.into_iter()
        .chain(messages)
        .chain((0..DEPLOYMENTS).map(Deployment).map(|it| (it.model(), it.is_messages())))
}

/// A model of LiteLLM's published workload. Its number decides how it is called, and how it responds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deployment(pub(crate) u32);

impl Deployment {
    pub(crate) fn named(model: &str) -> Option<Self> {
        model.strip_prefix("timed-")?.parse().ok().map(Self)
    }

    fn model(self) -> String {
        format!("timed-{}", self.0)
    }

    pub(crate) const fn is_messages(self) -> bool {
        self.0 % 2 == 1
    }

    pub(crate) const fn is_stream(self) -> bool {
        self.0 % 4 >= 2
    }

    pub(crate) const fn path(self) -> &'static str {
        if self.is_messages() { "/v1/messages" } else { "/v1/chat/completions" }
    }

    /// Returns the time from the request's arrival to the end of its response: one to five seconds.
    pub(crate) fn duration(self) -> Duration {
        Duration::from_secs(1) + Duration::from_secs(4) * self.0 / (DEPLOYMENTS - 1)
    }

    /// Returns a conversation of 40 to 200 kB, which is 10,000 to 50,000 tokens. Its size is unrelated to the duration.
    pub(crate) fn body(self) -> String {
        let bytes = 40_000 + 160_000 * (self.0 * 37 % DEPLOYMENTS) / (DEPLOYMENTS - 1);
        let message = |number: usize| json!({ "role": (["user", "assistant"][number % 2]), "content": SOURCE.repeat(12) });
        let messages: Value = (0..(bytes as usize / TURN_BYTES) | 1).map(message).collect();
        format!(
            r#"{{"model":"{}","max_tokens":1000,"stream":{},"messages":{messages}}}"#,
            self.model(),
            self.is_stream()
        )
    }
}

/// Returns an agent's system prompt and tools. Both end with `mark`.
pub(crate) fn instructions(mark: &str) -> Value {
    let system = "You are a careful programmer. Read before you edit. ".repeat(150) + mark;
    json!({ "system": system, "tools": (0..TOOLS).map(|number| tool(number, mark)).collect::<Value>() })
}

fn tool(number: usize, mark: &str) -> Value {
    let parameter =
        json!({ "type": "string", "description": "The path of a file, relative to the project. ".repeat(2) });
    json!({
        "name": format!("tool_{number}"),
        "description": "Reads or changes a file in the project. ".repeat(15) + mark,
        "input_schema": { "type": "object", "properties": { "path": parameter, "old": parameter, "new": parameter } },
    })
}

/// Returns a tool call, whose id ends with `mark`, and its result.
pub(crate) fn tool_turn(number: usize, mark: &str, result: &str) -> [Value; 2] {
    let id = format!("toolu_{number:020}{mark}");
    let call =
        json!({ "type": "tool_use", "id": id, "name": "tool_1", "input": { "path": "src/limits.rs" } });
    let result = json!({ "type": "tool_result", "tool_use_id": id, "content": result });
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
