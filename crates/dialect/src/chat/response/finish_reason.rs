//! Reads a choice's finish reason, in the words of OpenAI and of the servers that imitate it.
//!
//! SDKs accept only OpenAI's words. Another is replaced, and kept in `native_finish_reason`.

use crate::wire::editable_json::Json;
use bytes::Bytes;
use memchr::memmem::Finder;
use std::sync::LazyLock;

pub(super) static FINISH_KEY: LazyLock<Finder<'static>> =
    LazyLock::new(|| Finder::new(br#""finish_reason""#));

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
    /// Reads a finish reason. `native` tells whether it stands for a reason that OpenAI has no word for.
    pub(crate) fn of(reason: &'a str, native: Option<&'a str>) -> Self {
        match (Self::named(reason), native) {
            (Self::Length, Some(native)) if Self::named(native) == Self::Other(native) => Self::Other(native),
            (Self::Stop, Some(native)) if leaves_text_whole(native) => Self::Other(native),
            (finish, _) => finish,
        }
    }

    fn named(reason: &'a str) -> Self {
        if reason == "stop" {
            return Self::Stop;
        }
        match &*reason.to_ascii_lowercase() {
            "" | "stop" | "complete" | "completed" | "end" | "end_turn" | "eos" | "eos_token" | "normal"
            | "stop_sequence" => Self::Stop,
            "tool_calls" | "function_call" | "tool_call" | "tool_use" => Self::ToolCalls,
            "length"
            | "max_output_tokens"
            | "max_tokens"
            | "model_length"
            | "model_context_window_exceeded" => Self::Length,
            "content_filtered"
            | "guardrail_intervened"
            | "recitation"
            | "refusal"
            | "safety"
            | "sensitive" => Self::ContentFilter,
            // Google's compatible API appends the filter's name.
            word if word.starts_with("content_filter") => Self::ContentFilter,
            _ => Self::Other(reason),
        }
    }

    /// Returns OpenAI's word. Only `length` tells a client that the text may be cut off.
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Stop => "stop",
            Self::Other(reason) if leaves_text_whole(reason) => "stop",
            Self::ToolCalls => "tool_calls",
            Self::Length | Self::Other(_) => "length",
            Self::ContentFilter => "content_filter",
        }
    }
}

/// Checks whether a provider's own reason is a failed tool call or a pause. A higher output limit would not help.
pub(crate) fn leaves_text_whole(reason: &str) -> bool {
    [
        "malformed_function_call",
        "malformed_tool_use",
        "pause_turn",
        "too_many_tool_calls",
        "unexpected_tool_call",
    ]
    .iter()
    .any(|known| reason.eq_ignore_ascii_case(known))
}

/// Returns the provider's own word for an early end, which clients of the other APIs get beside theirs.
pub(crate) fn early_end(reason: Option<&str>, native: Option<&str>) -> Option<String> {
    let (reason, native) = (reason?, native.or(reason).filter(|word| !is_standard(word.as_bytes()))?);
    (!matches!(Finish::of(reason, Some(native)), Finish::Stop | Finish::ToolCalls)).then(|| native.to_owned())
}

/// Checks whether a reason needs no replacement. The gateway turns `error` into an error of its own.
pub(super) const fn is_standard(reason: &[u8]) -> bool {
    matches!(
        reason,
        b"stop" | b"tool_calls" | b"length" | b"content_filter" | b"function_call" | b"error" | b""
    )
}

/// Replaces the finish reasons that SDKs reject, in a response or chunk that is valid JSON. Returns `None` if it has
/// none.
pub(super) fn standardised(json: &[u8]) -> Option<Bytes> {
    let reason_at = |at: usize| {
        let value = json[at + FINISH_KEY.needle().len()..].trim_ascii_start().strip_prefix(b":")?;
        value.trim_ascii_start().strip_prefix(b"\"")?.split(|byte| *byte == b'"').next()
    };
    FINISH_KEY.find_iter(json).filter_map(reason_at).find(|reason| !is_standard(reason))?;
    let mut response = Json::of(json);
    for choice in response.items_of("choices") {
        if let Some(reason) = choice.text_at("finish_reason").filter(|it| !is_standard(it.as_bytes())) {
            choice.set("finish_reason", Json::string(Finish::named(&reason).word()));
            choice.set("native_finish_reason", Json::string(&reason));
        }
    }
    response.edited()
}
