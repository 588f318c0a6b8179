//! Encodes usage for a Gemini API client.

use crate::chat::response::parse_usage::ReportedUsage;
use quorate_raw_json::RawValue;
use serde::Serialize;

#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Usage {
    prompt_token_count: u64,
    cached_content_token_count: u64,
    candidates_token_count: u64,
    thoughts_token_count: u64,
    total_token_count: u64,
}

impl Usage {
    pub(super) fn of(usage: Option<&RawValue>) -> Option<Self> {
        let usage = ReportedUsage::read(usage?.get()).found()?;
        Some(Self {
            prompt_token_count: usage.prompt.get(),
            cached_content_token_count: usage.cached_total().get(),
            candidates_token_count: usage.completion.saturating_sub(usage.reasoning).get(),
            thoughts_token_count: usage.reasoning.get(),
            total_token_count: usage.total().get(),
        })
    }
}
