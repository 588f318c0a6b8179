//! Reads the usage in a `response.done` event, whose field names differ from chat's.

use crate::chat::response::parse_usage::{ReportedUsage, Usage};
use crate::chat::response::unknown_counters::UnknownCounters;
use quorate_domain::Tokens;
use quorate_raw_json::RawValue;
use serde::Deserialize;

#[derive(Deserialize)]
struct Done<'a> {
    #[serde(borrow)]
    response: Response<'a>,
}

#[derive(Deserialize)]
struct Response<'a> {
    #[serde(default)]
    status: Option<String>,
    #[serde(borrow, default)]
    usage: Option<&'a RawValue>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct RealtimeUsage {
    input_tokens: Option<u64>,
    output_tokens: Option<u64>,
    total_tokens: Option<u64>,
    input_token_details: Option<Details>,
    output_token_details: Option<Details>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Details {
    image_tokens: Option<u64>,
    audio_tokens: Option<u64>,
    cached_tokens: Option<u64>,
    cached_tokens_details: Option<Cached>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Cached {
    image_tokens: Option<u64>,
    audio_tokens: Option<u64>,
}

/// Returns the usage in a `response.done` event, and whether the response failed.
pub(super) fn read(event: &str, unknown: &mut UnknownCounters) -> (ReportedUsage, bool) {
    let Ok(Done { response }) = serde_json::from_str::<Done<'_>>(event) else {
        return (ReportedUsage::Unreadable, false);
    };
    let has_failed = response.status.as_deref() == Some("failed");
    let read = |usage: &RawValue| {
        unknown.read("", usage.get()).map_or(ReportedUsage::Unreadable, RealtimeUsage::usage)
    };
    (response.usage.map_or(ReportedUsage::Absent, read), has_failed)
}

impl RealtimeUsage {
    fn usage(self) -> ReportedUsage {
        let (Some(prompt), Some(output)) = (self.input_tokens, self.output_tokens) else {
            return ReportedUsage::Unreadable;
        };
        // Tokens that appear only in the total count as output, which costs more.
        let completion = output.max(self.total_tokens.unwrap_or(0).saturating_sub(prompt));
        let (input_details, output_details) =
            (self.input_token_details.unwrap_or_default(), self.output_token_details.unwrap_or_default());
        let part = |part: Option<u64>, total: u64| part.unwrap_or(0).min(total);
        let audio_prompt = part(input_details.audio_tokens, prompt);
        let cached = part(input_details.cached_tokens, prompt);
        let cached_details = input_details.cached_tokens_details.unwrap_or_default();
        let cached_audio = part(cached_details.audio_tokens, cached.min(audio_prompt));
        let image_prompt = part(input_details.image_tokens, prompt);
        ReportedUsage::of(Usage {
            prompt: Tokens::new(prompt),
            cached: Tokens::new(cached - cached_audio),
            audio_prompt: Tokens::new(audio_prompt),
            cached_audio: Tokens::new(cached_audio),
            image_prompt: Tokens::new(image_prompt),
            cached_image: Tokens::new(part(
                cached_details.image_tokens,
                image_prompt.min(cached - cached_audio),
            )),
            completion: Tokens::new(completion),
            audio_completion: Tokens::new(part(output_details.audio_tokens, completion)),
            ..Usage::default()
        })
    }
}
