//! Names the fields of the internal format as each client API does, for errors and `x-quorate-ignored`.

use crate::api_and_operation_enums::client_api::ClientApi;

/// An internal name, and the names in the Responses, Messages and Gemini APIs.
const NAMES: &[(&str, [&str; 3])] = &[
    ("frequency_penalty", ["frequency_penalty", "", "frequencyPenalty"]),
    ("logprobs", ["logprobs", "", "responseLogprobs"]),
    ("max_tokens", ["max_output_tokens", "max_tokens", "maxOutputTokens"]),
    ("messages", ["input", "messages", "contents"]),
    ("messages.content", ["input.content", "messages.content", "contents.parts"]),
    ("messages.content.cache_control", ["", "cache_control", ""]),
    ("messages.content.file", ["input.content.input_file", "messages.content.document", "contents.parts"]),
    ("messages.content.file.filename", ["input.content.filename", "messages.content.title", ""]),
    ("messages.content.image_url", ["input.content.input_image", "messages.content.image", "contents.parts"]),
    ("messages.content.image_url.detail", ["input.content.detail", "", ""]),
    ("messages.content.input_audio", ["input.content.input_audio", "", "contents.parts"]),
    ("messages.is_error", ["", "is_error", ""]),
    ("messages.thinking_blocks", ["input.reasoning", "messages.content.thinking", "thoughtSignature"]),
    ("n", ["", "", "candidateCount"]),
    ("parallel_tool_calls", ["parallel_tool_calls", "tool_choice.disable_parallel_tool_use", ""]),
    ("presence_penalty", ["presence_penalty", "", "presencePenalty"]),
    ("reasoning_effort", ["reasoning.effort", "output_config.effort", "thinkingLevel"]),
    ("response_format", ["text.format", "output_config.format", "responseSchema"]),
    (
        "response_format.strict",
        ["text.format.strict", "output_config.format.strict", "responseSchema.strict"],
    ),
    ("stop", ["", "stop_sequences", "stopSequences"]),
    ("thinking", ["reasoning.effort", "thinking", "thinkingBudget"]),
    ("tool_choice", ["tool_choice", "tool_choice", "toolConfig"]),
    ("tools.cache_control", ["", "cache_control", ""]),
    ("tools.function.strict", ["tools.strict", "tools.strict", ""]),
    ("tools.web_search", ["tools.web_search", "tools.web_search", "tools.googleSearch"]),
    ("top_k", ["", "top_k", "topK"]),
    ("top_p", ["top_p", "top_p", "topP"]),
    ("user", ["user", "metadata.user_id", ""]),
    ("verbosity", ["text.verbosity", "", ""]),
];

impl ClientApi {
    /// Returns the client's name for an internal field, if it differs. The name is empty if the client's API
    /// has no such field, so that the gateway must have written it.
    pub(crate) fn field_name(self, internal: &str) -> Option<&'static str> {
        let column = match self {
            Self::OpenAi | Self::OpenAiEvents | Self::Completions => {
                return (internal == "tools.web_search").then_some("web_search_options");
            }
            Self::Responses => 0,
            Self::Anthropic => 1,
            Self::Gemini => 2,
        };
        NAMES.iter().find(|(name, _)| *name == internal).map(|(_, names)| names[column])
    }
}
