//! Encodes usage for a Messages API client.

use crate::chat::response::usage::ReportedUsage;
use serde::Serialize;
use serde_json::value::RawValue;

/// What a message cost. What was read from or written into a cache stands beside the rest of the prompt, not in it.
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
        let written = usage.written.min(usage.prompt);
        let read = usage.cached_total().min(usage.prompt.saturating_sub(written));
        Some(Self {
            input_tokens: usage.prompt.saturating_sub(written).saturating_sub(read).get(),
            cache_creation_input_tokens: written.get(),
            cache_read_input_tokens: read.get(),
            output_tokens: usage.completion.get(),
        })
    }
}
