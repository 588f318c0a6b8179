//! The plan of a response, which every API encodes: its token counts, tool calls and reported usage.

use crate::behaviour_settings::{Behaviour, UsageReport};
use serde_json::{Value, json};

/// The API format of a response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ApiFormat {
    OpenAi,
    Anthropic,
    /// Gemini's, with reasoning if `thinks` is set.
    Gemini {
        thinks: bool,
    },
    /// Converse, with reasoning if `thinks` is set.
    Bedrock {
        thinks: bool,
    },
    Cohere,
    /// The Responses API, with the id of the previous response.
    Responses {
        previous: Option<String>,
    },
    /// A transcript, which is billed by duration if `by_length` is set.
    Transcript {
        by_length: bool,
    },
}

impl ApiFormat {
    /// Returns the media type of a stream.
    pub(crate) const fn stream_type(&self) -> &'static str {
        match self {
            Self::OpenAi | Self::Anthropic | Self::Gemini { .. } | Self::Cohere => "text/event-stream",
            Self::Responses { .. } | Self::Transcript { .. } => "text/event-stream",
            Self::Bedrock { .. } => "application/vnd.amazon.eventstream",
        }
    }
}

/// A planned response, before it is encoded.
#[derive(Debug)]
pub(crate) struct Generation {
    pub(crate) model: String,
    pub(crate) prompt_tokens: u64,
    /// Tokens of each choice.
    pub(crate) tokens: u64,
    /// Whether the request's limit cut it short.
    pub(crate) clipped: bool,
    pub(crate) choices: u64,
    /// Whether a stream ends with a usage chunk.
    pub(crate) include_usage: bool,
    /// The names of the tools that it calls.
    pub(crate) calls: Vec<String>,
    pub(crate) format: ApiFormat,
    pub(crate) behaviour: Behaviour,
}

impl Generation {
    /// Plans one choice without tool calls. `limit` is the request's output limit, if it has one.
    pub(crate) fn new(
        model: &str,
        prompt_tokens: u64,
        limit: Option<u64>,
        format: ApiFormat,
        behaviour: Behaviour,
    ) -> Self {
        let limit = limit.filter(|_| !behaviour.ignores_max_tokens).unwrap_or(u64::MAX);
        Self {
            model: model.to_owned(),
            prompt_tokens,
            tokens: limit.min(behaviour.completion_tokens),
            clipped: limit < behaviour.completion_tokens,
            choices: 1,
            include_usage: true,
            calls: Vec::new(),
            format,
            behaviour,
        }
    }

    /// Returns the billed output tokens of all choices.
    pub(crate) const fn completion_tokens(&self) -> u64 {
        self.tokens * self.choices
    }

    /// Returns OpenAI's `finish_reason`.
    pub(crate) const fn finish_reason(&self) -> &'static str {
        match (self.clipped, self.calls.is_empty()) {
            (true, _) => "length",
            (false, false) => "tool_calls",
            (false, true) => "stop",
        }
    }

    /// Returns each tool call in the shape that OpenAI and Cohere stream: its opening delta and its
    /// arguments.
    pub(crate) fn function_calls(&self) -> impl Iterator<Item = (Value, String)> {
        self.calls.iter().map(|name| {
            let function = json!({"name": name, "arguments": ""});
            let opening = json!({"id": format!("{name}_x1"), "type": "function", "function": function});
            (opening, json!({"of": name}).to_string())
        })
    }

    /// Returns the complete tool calls, for a buffered response.
    pub(crate) fn complete_calls(&self) -> Vec<Value> {
        let complete = |(mut call, arguments): (Value, String)| {
            call["function"]["arguments"] = json!(arguments);
            call
        };
        self.function_calls().map(complete).collect()
    }

    /// Returns the usage to report in OpenAI's shape, or `None` for [`UsageReport::Missing`].
    pub(crate) fn usage(&self) -> Option<Value> {
        let (prompt, completion, details) = match self.behaviour.usage {
            UsageReport::Right => (self.prompt_tokens, self.completion_tokens(), None),
            UsageReport::Missing => return None,
            UsageReport::Lie {
                prompt_tokens,
                completion_tokens,
                audio_prompt_tokens: audio,
                cache_write_tokens: cache_writes,
            } => {
                let details = json!({"audio_tokens": audio, "cache_write_tokens": cache_writes});
                (prompt_tokens, completion_tokens, (audio.max(cache_writes) > 0).then_some(details))
            }
        };
        let total = prompt.saturating_add(completion);
        let mut usage =
            json!({"prompt_tokens": prompt, "completion_tokens": completion, "total_tokens": total});
        if let Some(details) = details {
            usage["prompt_tokens_details"] = details;
        }
        Some(usage)
    }

    /// Adds the configured service tier to a response or chunk.
    pub(crate) fn add_service_tier(&self, response: &mut Value) {
        if let Some(tier) = &self.behaviour.service_tier {
            response["service_tier"] = json!(tier);
        }
    }
}
