//! OpenAI's `/v1/chat/completions`: the request and the buffered response.

use crate::behaviour_settings::Behaviour;
use crate::planned_tokens_tool_calls_and_usage::{ApiFormat, Generation};
use crate::{prompt_inspection, seeded_text};
use serde::Deserialize;
use serde_json::{Value, json};

/// The fields of a chat request that the fake provider reads.
#[derive(Debug, Deserialize)]
pub(crate) struct ChatRequest {
    pub(crate) model: String,
    messages: Value,
    #[serde(default)]
    tools: Value,
    #[serde(default)]
    tool_choice: Value,
    #[serde(default)]
    pub(crate) stream: bool,
    #[serde(default)]
    stream_options: StreamOptions,
    max_tokens: Option<u64>,
    max_completion_tokens: Option<u64>,
    n: Option<u64>,
}

#[derive(Debug, Default, Deserialize)]
struct StreamOptions {
    #[serde(default)]
    include_usage: bool,
}

impl ChatRequest {
    /// Returns the texts of the messages.
    pub(crate) fn texts(&self) -> Vec<String> {
        prompt_inspection::texts(&self.messages)
    }

    /// Returns the error for tool calls and results that do not pair up.
    pub(crate) fn pairing_error(&self) -> Option<&'static str> {
        prompt_inspection::pairing_error(&self.messages)
    }

    /// Counts the tokens of the messages and tool declarations.
    pub(crate) fn prompt_tokens(&self) -> u64 {
        let messages: u64 = self.texts().iter().map(|text| prompt_inspection::tokens(text)).sum();
        let tools = if self.tools.is_null() { 0 } else { prompt_inspection::tokens(&self.tools.to_string()) };
        messages + tools
    }

    /// Plans the response to this request.
    pub(crate) fn generation(&self, behaviour: Behaviour) -> Generation {
        let limit = self.max_completion_tokens.or(self.max_tokens);
        Generation {
            choices: self.n.unwrap_or(1).max(1),
            include_usage: self.stream_options.include_usage,
            calls: self.forced_calls(),
            ..Generation::new(&self.model, self.prompt_tokens(), limit, ApiFormat::OpenAi, behaviour)
        }
    }

    fn forced_calls(&self) -> Vec<String> {
        let only = self.tool_choice["function"]["name"].as_str();
        let tools = self.tools.as_array().into_iter().flatten();
        prompt_inspection::forced_calls(tools, "/function/name", self.tool_choice == "required", only)
    }
}

pub(crate) fn completion(generation: &Generation, id: &str) -> Value {
    let choice = |index| {
        let content = seeded_text::words(generation.behaviour.seed + index, 0, generation.tokens);
        let mut message = json!({"role": "assistant", "content": content, "refusal": null});
        if !generation.calls.is_empty() {
            message["tool_calls"] = json!(generation.complete_calls());
        }
        json!({"index": index, "message": message, "logprobs": null, "finish_reason": generation.finish_reason()})
    };
    let mut response = json!({
        "id": format!("chatcmpl-{id}"), "object": "chat.completion", "created": 1_700_000_000,
        "model": generation.model, "choices": (0..generation.choices).map(choice).collect::<Vec<_>>(),
    });
    if let Some(usage) = generation.usage() {
        response["usage"] = usage;
    }
    generation.add_service_tier(&mut response);
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::behaviour_settings::UsageReport;

    fn request(fields: &str) -> ChatRequest {
        let text = format!("{{\"model\": \"m\", \"messages\": [{{\"content\": \"12345678\"}}]{fields}}}");
        serde_json::from_str(&text).expect("a chat request")
    }

    #[test]
    fn the_output_limit_applies_unless_the_behaviour_ignores_it() {
        let limited = request(", \"max_tokens\": 3, \"n\": 2").generation(Behaviour::default());
        assert_eq!((limited.completion_tokens(), limited.finish_reason()), (6, "length"));
        let careless = Behaviour { ignores_max_tokens: true, ..Behaviour::default() };
        let unlimited = request(", \"max_tokens\": 3").generation(careless);
        assert_eq!((unlimited.completion_tokens(), unlimited.finish_reason()), (20, "stop"));
    }

    #[test]
    fn false_usage_is_reported_but_the_true_counts_remain() {
        let lie = UsageReport::Lie {
            prompt_tokens: 0,
            completion_tokens: 1,
            audio_prompt_tokens: 0,
            cache_write_tokens: 0,
        };
        let generation = request("").generation(Behaviour { usage: lie, ..Behaviour::default() });
        assert_eq!(generation.usage().expect("a claim")["total_tokens"], 1);
        assert_eq!((generation.prompt_tokens, generation.completion_tokens()), (2, 20));
    }
}
