//! Encodes usage for a Responses API client.

use crate::chat::response::parse_usage::ReportedUsage;
use quorate_raw_json::RawValue;
use serde::Serialize;

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Usage {
    input_tokens: u64,
    input_tokens_details: InputTokensDetails,
    output_tokens: u64,
    output_tokens_details: OutputTokensDetails,
    total_tokens: u64,
}

#[derive(Clone, Copy, Debug, Serialize)]
struct InputTokensDetails {
    cached_tokens: u64,
}

#[derive(Clone, Copy, Debug, Serialize)]
struct OutputTokensDetails {
    reasoning_tokens: u64,
}

impl Usage {
    pub(super) fn of(usage: Option<&RawValue>) -> Option<Self> {
        let usage = ReportedUsage::read(usage?.get()).found()?;
        Some(Self {
            input_tokens: usage.prompt.get(),
            input_tokens_details: InputTokensDetails { cached_tokens: usage.cached_total().get() },
            output_tokens: usage.completion.get(),
            output_tokens_details: OutputTokensDetails { reasoning_tokens: usage.reasoning.get() },
            total_tokens: usage.total().get(),
        })
    }
}
