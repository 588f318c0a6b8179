//! Encodes usage for a Messages API client.

use crate::chat::response::parse_usage::ReportedUsage;
use quorate_raw_json::RawValue;
use serde::Serialize;

/// The token usage of a message. Cache reads and writes are not part of `input_tokens`.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Usage {
    input_tokens: u64,
    cache_creation_input_tokens: u64,
    cache_read_input_tokens: u64,
    output_tokens: u64,
}

impl Usage {
    pub(super) fn of(usage: Option<&RawValue>) -> Option<Self> {
        let usage = ReportedUsage::read(usage?.get()).found()?;
        let cache_write = usage.written.min(usage.prompt);
        let cache_read = usage.cached_total().min(usage.prompt.saturating_sub(cache_write));
        Some(Self {
            input_tokens: usage.prompt.saturating_sub(cache_write).saturating_sub(cache_read).get(),
            cache_creation_input_tokens: cache_write.get(),
            cache_read_input_tokens: cache_read.get(),
            output_tokens: usage.completion.get(),
        })
    }
}
