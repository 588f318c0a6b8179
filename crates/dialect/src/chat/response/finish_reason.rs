//! Reads a choice's finish reason, in the words of OpenAI and of the servers that imitate it.

/// Why a response ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Finish<'a> {
    /// The model finished, or reached a stop sequence.
    Stop,
    ToolCalls,
    /// The output limit or the context window was reached.
    Length,
    ContentFilter,
    /// A provider's own reason. The response may be incomplete.
    Other(&'a str),
}

impl<'a> Finish<'a> {
    pub(crate) fn of(reason: &'a str) -> Self {
        match reason {
            "" | "stop" | "STOP" | "end" | "end_turn" | "eos" | "eos_token" | "stop_sequence" => Self::Stop,
            "tool_calls" | "function_call" | "tool_use" => Self::ToolCalls,
            "length" | "max_tokens" | "model_length" | "model_context_window_exceeded" => Self::Length,
            "content_filter" | "sensitive" => Self::ContentFilter,
            other => Self::Other(other),
        }
    }
}
