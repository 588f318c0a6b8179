//! Reads the usage and the error of a buffered response or a chunk, and skips its content.

use super::count_hosted_calls;
use super::image_usage::{with_image_tool, with_svg_author, with_svg_calls};
use super::parse_usage::{ReportedUsage, Usage, of_seconds, read_tier, started_seconds};
use super::provider_error::ProviderError;
use super::unknown_counters::UnknownCounters;
use super::usage_extensions::ServerToolUse;
use crate::wire::json_scan::{from_slice, string_value, token_count};
use memchr::memmem::Finder;
use quorate_domain::{BilledUnits, HostedTool, ServiceTier};
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::LazyLock;

pub(super) static ERROR_KEY: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(br#""error""#));

/// The usage and error state of a buffered response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResponseSummary {
    /// The reported usage.
    pub usage: ReportedUsage,
    /// The error in the body. Some providers send one with a success status.
    pub error: Option<ProviderError>,
    /// Whether a choice has the finish reason `error`, so its output is incomplete.
    pub is_broken_off: bool,
    /// The response's id.
    pub id: Option<String>,
}

/// The top-level fields that responses and chunks share. All others are skipped.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Envelope<'a> {
    #[serde(borrow, default)]
    id: Option<&'a RawValue>,
    #[serde(borrow, default)]
    usage: Option<&'a RawValue>,
    #[serde(borrow, default)]
    error: Option<&'a RawValue>,
    #[serde(borrow, default)]
    pub(super) choices: Option<&'a RawValue>,
    #[serde(borrow, default)]
    service_tier: Option<&'a RawValue>,
    /// The items of a Responses API response, among them the calls of hosted tools.
    #[serde(borrow, default)]
    pub(super) output: Option<&'a RawValue>,
    /// Those calls, already counted, in the last chunk of a translated Responses stream.
    #[serde(borrow, default)]
    server_tool_use: Option<&'a RawValue>,
    /// What the hosted tools of a Responses API response have used, and their definitions.
    #[serde(borrow, default)]
    tool_usage: Option<&'a RawValue>,
    #[serde(borrow, default)]
    tools: Option<&'a RawValue>,
    #[serde(borrow, default)]
    svg_usage: Option<&'a RawValue>,
    /// Holds the usage of some of Groq's streams.
    #[serde(borrow, default)]
    x_groq: Option<&'a RawValue>,
    /// Holds the billed units of a rerank response.
    #[serde(borrow, default)]
    meta: Option<&'a RawValue>,
    /// The length of the audio, in a verbose transcript.
    #[serde(borrow, default)]
    duration: Option<&'a RawValue>,
    #[serde(borrow, default)]
    text: Option<&'a RawValue>,
    /// The vectors of an embeddings response.
    #[serde(default)]
    pub(super) data: Option<serde::de::IgnoredAny>,
}

/// Summarises a buffered response. A body that is not JSON gives an empty summary.
#[must_use]
pub fn read_response(body: &[u8]) -> ResponseSummary {
    read_response_noting(body, &mut UnknownCounters::default())
}

/// Does the same as [`read_response`], and notes the usage counters that it does not know.
pub fn read_response_noting(body: &[u8], unknown: &mut UnknownCounters) -> ResponseSummary {
    Envelope::read(body).unwrap_or_default().summary(unknown)
}

impl<'a> Envelope<'a> {
    pub(super) fn summary(&self, unknown: &mut UnknownCounters) -> ResponseSummary {
        let is_broken_off = self.endings().any(|ending| ending.is_broken_off());
        let id = self.id.and_then(string_value).map(Cow::into_owned);
        ResponseSummary { usage: self.usage(unknown), error: self.error(), is_broken_off, id }
    }

    pub(super) fn read(json: &'a [u8]) -> Option<Self> {
        from_slice(json).ok()
    }

    pub(super) fn usage(&self, unknown: &mut UnknownCounters) -> ReportedUsage {
        let mut usage = match self.usage {
            Some(value) => ReportedUsage::read_noting("", value.get(), unknown),
            None => self.usage_elsewhere(unknown).unwrap_or_default(),
        };
        if let ReportedUsage::Found(usage) = &mut usage {
            let counted = self.server_tool_use.and_then(|value| serde_json::from_str(value.get()).ok());
            let calls = count_hosted_calls::count(self.output, self.tool_usage, unknown)
                .max(ServerToolUse::calls(counted));
            usage.tool_calls = usage.tool_calls.max(calls);
            if calls.of(HostedTool::ImageGeneration) > 0 {
                *usage = with_image_tool(usage, self.tool_usage, self.tools, unknown).unwrap_or(*usage);
                *usage = with_svg_calls(usage, self.output, unknown);
            } else if let Some(svg_usage) = self.svg_usage {
                *usage = with_svg_author(usage, svg_usage, unknown).unwrap_or(*usage);
            }
            if let Some(seconds) = self.audio_length().and_then(started_seconds)
                && usage.units.seconds == 0
            {
                usage.units.seconds = seconds;
            }
        }
        usage.with_tier(self.tier().unwrap_or_default())
    }

    /// Finds the usage of a response that has no `usage` field.
    fn usage_elsewhere(&self, unknown: &mut UnknownCounters) -> Option<ReportedUsage> {
        if let Some(usage) = self.x_groq.and_then(|groq| member(groq, "usage")) {
            return Some(ReportedUsage::read_noting("", usage.get(), unknown));
        }
        if let Some(billed) = self.meta.and_then(|meta| member(meta, "billed_units")) {
            let RerankUnits { search_units } = unknown.read("billed_units", billed.get()).ok()?;
            let searches = token_count(search_units)?.try_into().ok()?;
            let units = BilledUnits { searches, ..BilledUnits::NONE };
            return Some(ReportedUsage::Found(Usage { units, ..Usage::default() }));
        }
        of_seconds(self.audio_length()?).map(ReportedUsage::of)
    }

    /// Returns the seconds of audio that a transcript states outside its usage.
    fn audio_length(&self) -> Option<f64> {
        let duration = self.duration.filter(|_| self.text.is_some() && self.choices.is_none())?;
        duration.get().trim_matches('"').parse().ok()
    }

    /// Returns the service tier, if the response names one.
    pub(super) fn tier(&self) -> Option<ServiceTier> {
        self.service_tier.map(read_tier)
    }

    pub(super) fn error(&self) -> Option<ProviderError> {
        self.raw_error().map(|value| ProviderError::read(value.get()))
    }

    /// Returns the provider's error as raw JSON.
    pub(super) fn raw_error(&self) -> Option<&'a RawValue> {
        self.error.or_else(|| self.endings().find_map(|ending| ending.error))
    }

    /// Returns each choice's error and finish reason. Parses the choices only if they contain `"error"`.
    fn endings(&self) -> impl Iterator<Item = ChoiceEnding<'a>> {
        let choices = self.choices.map(RawValue::get);
        let choices = choices.filter(|text| ERROR_KEY.find(text.as_bytes()).is_some());
        choices.and_then(|text| serde_json::from_str::<Vec<_>>(text).ok()).into_iter().flatten()
    }

    /// Checks whether `choices` is missing or empty, as in a usage-only chunk.
    pub(super) fn has_no_choices(&self) -> bool {
        self.choices.is_none_or(|choices| {
            choices.get().strip_prefix('[').is_some_and(|rest| rest.trim_ascii_start().starts_with(']'))
        })
    }
}

/// Returns a member of a JSON object.
fn member<'a>(object: &'a RawValue, name: &str) -> Option<&'a RawValue> {
    serde_json::from_str::<BTreeMap<&str, &RawValue>>(object.get()).ok()?.remove(name)
}

/// The `billed_units` of a rerank response.
#[derive(Deserialize)]
struct RerankUnits<'a> {
    #[serde(borrow)]
    search_units: &'a RawValue,
}

/// The fields in which a choice reports a failure during generation.
#[derive(Deserialize)]
struct ChoiceEnding<'a> {
    /// The cause, which OpenRouter provides.
    #[serde(borrow, default)]
    error: Option<&'a RawValue>,
    #[serde(borrow, default)]
    finish_reason: Option<&'a RawValue>,
}

impl ChoiceEnding<'_> {
    fn is_broken_off(&self) -> bool {
        self.finish_reason.is_some_and(|reason| reason.get() == r#""error""#)
    }
}

impl ProviderError {
    /// Parses any error response body, including one without `error`, a list, or text that is not JSON.
    pub(crate) fn from_body(body: &[u8]) -> Self {
        if let Some(error) = Envelope::read(body).and_then(|envelope| envelope.error()) {
            return error;
        }
        let text = String::from_utf8_lossy(body);
        let listed = serde_json::from_str::<Vec<&RawValue>>(&text).unwrap_or_default();
        match listed.first() {
            Some(first) => Self::from_body(first.get().as_bytes()),
            None => Some(Self::read(&text))
                .filter(|error| !error.message.is_empty())
                .unwrap_or_else(|| Self { message: text.into_owned(), ..Self::default() }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::Tokens;

    #[test]
    fn reads_only_top_level_usage() {
        let body = br#"{"choices":[{"usage":{"prompt_tokens":9}}],"x":{"usage":{}},
            "usage":{"prompt_tokens":3,"completion_tokens":4}}"#;
        assert_eq!(read_response(body).usage.found().unwrap().total(), Tokens::new(7));
        assert_eq!(read_response(br#"{"choices":[]}"#), ResponseSummary::default());
        assert_eq!(read_response(b"<html>"), ResponseSummary::default());
    }

    #[test]
    fn a_transcripts_duration_completes_a_usage_of_tokens() {
        let body = br#"{"text":"Hi","duration":3.7,"usage":{"input_tokens":37,"output_tokens":4}}"#;
        let usage = read_response(body).usage.found().unwrap();
        assert_eq!((usage.total(), usage.units.seconds), (Tokens::new(41), 4));
    }

    #[test]
    fn reads_the_service_tier() {
        let tier = |field: &str| {
            let body = format!(r#"{{"usage":{{"prompt_tokens":3}}{field}}}"#);
            read_response(body.as_bytes()).usage.found().unwrap().tier
        };
        for field in ["", r#","service_tier":null"#, r#","service_tier":"default""#, r#","service_tier":"""#]
        {
            assert_eq!(tier(field), ServiceTier::Ordinary, "{field}");
        }
        assert_eq!(tier(r#","service_tier":"flex""#), ServiceTier::Flex);
        assert_eq!(tier(r#","service_tier":"priority""#), ServiceTier::Priority);
        for field in [r#","service_tier":"new""#, r#","service_tier":2"#] {
            assert_eq!(tier(field), ServiceTier::Other, "{field}");
        }
    }

    #[test]
    fn detects_an_error_in_a_success_response() {
        let error = read_response(br#"{"error":{"code":429,"message":"slow down"}}"#).error.unwrap();
        assert_eq!((error.status(), error.message.as_str()), (Some(429), "slow down"));
        let error = read_response(br#"{"error":{"code":"overloaded","type":"server_error"}}"#).error.unwrap();
        assert_eq!((error.status(), error.code.as_deref()), (None, Some("overloaded")));
        let error =
            read_response(br#"{"error":{"code":"overloaded_error","type":"server_error"}}"#).error.unwrap();
        assert_eq!(error.status(), Some(529));
        assert_eq!(read_response(br#"{"error":"out of memory"}"#).error.unwrap().message, "out of memory");
        assert_eq!(read_response(br#"{"error":null}"#).error, None);
        let of_choice = br#"{"choices":[{"error":{"code":502,"message":"cut"},"finish_reason":"error"}]}"#;
        assert_eq!(read_response(of_choice).error.unwrap().status(), Some(502));
    }

    #[test]
    fn only_the_finish_reason_marks_a_response_as_broken_off() {
        let broken = read_response(br#"{"choices":[{},{"error":null,"finish_reason":"error"}]}"#);
        assert_eq!(broken, ResponseSummary { is_broken_off: true, ..ResponseSummary::default() });
        assert!(!read_response(br#"{"choices":[{"text":"error","finish_reason":"stop"}]}"#).is_broken_off);
    }
}
