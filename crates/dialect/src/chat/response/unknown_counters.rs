//! Finds the counters in a provider's usage that no decoder reads, so that an operator learns of them.
//!
//! They are noticed while the usage is decoded, so a known counter is not read twice. A translation passes them on
//! in the field `unknown_counters` of its usage.

mod watch;

use crate::wire::json_scan::borrowed_value::Node;
use quorate_raw_json::RawValue;
use serde::Serialize;

/// The most counters that are kept of one response.
const COUNTERS_MAX: usize = 8;
const NAME_CHARS_MAX: usize = 96;

/// The unknown counters of a response that are not zero, each as a path such as `server_tool_use.fax_requests`.
///
/// A path is short, and has only ASCII letters, digits and `_.-`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct UnknownCounters(Vec<String>);

impl UnknownCounters {
    /// No counters.
    pub const NONE: Self = Self(Vec::new());

    /// Checks whether every counter was known.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the paths.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// Notes the counters that a translation has passed on.
    #[cold]
    pub(super) fn add_listed(&mut self, names: &RawValue) {
        Node::of_text(names.get()).items().filter_map(Node::text).for_each(|name| self.add(&name));
    }

    /// Notes a counter, unless it is noted already.
    #[cold]
    pub(crate) fn add(&mut self, path: &str) {
        let plain =
            |letter: char| if letter.is_ascii_alphanumeric() || ".-".contains(letter) { letter } else { '_' };
        let path: String = path.chars().take(NAME_CHARS_MAX).map(plain).collect();
        if self.0.len() < COUNTERS_MAX && !path.is_empty() && !self.0.contains(&path) {
            self.0.push(path);
        }
    }
}

/// Checks whether a field that no decoder reads is known to add nothing to the bill.
#[rustfmt::skip]
fn is_harmless(field: &str) -> bool {
    matches!(
        field,
        // Parts of a total that is charged, without a rate of their own.
        "accepted_prediction_tokens" | "rejected_prediction_tokens" | "text_tokens" | "thinking_tokens"
        | "video_tokens" | "multimodal_tokens" | "prompt_cache_miss_tokens" | "ephemeral_5m_input_tokens"
        | "ttl_30m_tokens" | "cached_image_tokens" | "cached_text_tokens"
        // Bedrock repeats its counters.
        | "totalTokens" | "cacheReadInputTokenCount" | "cacheWriteInputTokenCount"
        // Calls that cost only their tokens.
        | "web_fetch_requests" | "tool_search_requests" | "tool_calls_requested" | "tool_calls_executed"
        | "request_count"
        // The timings of Groq, Azure and SambaNova.
        | "queue_time" | "prompt_time" | "completion_time" | "total_time" | "latency_checkpoint"
        | "acceptance_rate" | "start_time" | "end_time" | "time_to_first_token" | "time_to_first_token_graph"
        | "total_latency" | "total_tokens_per_sec" | "completion_tokens_per_sec"
        | "completion_tokens_after_first_per_sec" | "completion_tokens_after_first_per_sec_first_ten"
        | "completion_tokens_after_first_per_sec_graph"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;

    #[derive(Debug, Default, PartialEq, Deserialize)]
    #[serde(default)]
    struct Known {
        tokens: Option<u64>,
        parts: Vec<Self>,
    }

    fn unknown(usage: &str) -> Vec<String> {
        let mut counters = UnknownCounters::NONE;
        assert_eq!(counters.read::<Known>("", usage).unwrap(), serde_json::from_str(usage).unwrap());
        counters.0
    }

    #[test]
    fn only_unread_numbers_other_than_zero_are_noted() {
        let quiet = r#"{"tokens":3,"a":0,"b":0.0,"c":null,"d":"7\n","e":true,"f":{"g":[0]},"text_tokens":4}"#;
        assert_eq!(unknown(quiet), [""; 0]);
        let loud =
            r#"{"a":1,"parts":[{"tokens":1,"b":0.5},{"b":2}],"\u0063":{"d":[{"e":-1}],"queue_time":1}}"#;
        assert_eq!(unknown(loud), ["a", "parts.b", "c.d.e"]);
    }

    #[test]
    fn a_provider_cannot_choose_many_or_odd_names() {
        let many: Vec<_> = (0..100).map(|number| format!(r#""n{number}":1"#)).collect();
        assert_eq!(unknown(&format!("{{{}}}", many.join(","))).len(), COUNTERS_MAX);
        assert_eq!(unknown(r#"{"a\"\n<é":1}"#), ["a____"]);
        assert_eq!(unknown(&format!(r#"{{"{}":1}}"#, "x".repeat(999))), ["x".repeat(NAME_CHARS_MAX)]);
    }
}
