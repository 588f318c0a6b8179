//! Builds the `usage` object of a translated response.

use super::unknown_counters::UnknownCounters;
use super::usage_extensions::{CacheCreation, OtherModelUsage, ServerToolUse};
use quorate_domain::{InferenceRegion, ServiceTier, ToolCalls};
use serde::Serialize;

/// The `usage` object of a translated response.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct UsageBuilder {
    prompt_tokens: u64,
    completion_tokens: u64,
    total_tokens: u64,
    prompt_tokens_details: Details,
    #[serde(skip_serializing_if = "Option::is_none")]
    cache_creation: Option<CacheCreation>,
    #[serde(skip_serializing_if = "Option::is_none")]
    server_tool_use: Option<ServerToolUse>,
    #[serde(skip_serializing_if = "Option::is_none")]
    inference_geo: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    other_model: Option<OtherModelUsage>,
    #[serde(skip_serializing_if = "UnknownCounters::is_empty")]
    unknown_counters: UnknownCounters,
    /// The service tier that served the response, unless it is the ordinary one.
    #[serde(skip)]
    pub(crate) tier: Option<&'static str>,
}

#[derive(Clone, Copy, Debug, Serialize)]
struct Details {
    cached_tokens: u64,
    cache_write_tokens: u64,
}

impl UsageBuilder {
    /// Creates a usage. `prompt` includes the cache reads (`cached`) and cache writes (`written`).
    pub(crate) const fn new(prompt: u64, completion: u64, (cached, written): (u64, u64)) -> Self {
        Self {
            prompt_tokens: prompt,
            completion_tokens: completion,
            total_tokens: prompt.saturating_add(completion),
            prompt_tokens_details: Details { cached_tokens: cached, cache_write_tokens: written },
            cache_creation: None,
            server_tool_use: None,
            inference_geo: None,
            other_model: None,
            unknown_counters: UnknownCounters::NONE,
            tier: None,
        }
    }

    pub(crate) fn with_tier(self, tier: ServiceTier) -> Self {
        Self { tier: (tier != ServiceTier::Ordinary).then(|| tier.name()), ..self }
    }

    pub(crate) fn with_region(self, region: InferenceRegion) -> Self {
        Self { inference_geo: (region != InferenceRegion::Global).then(|| region.name()), ..self }
    }

    /// Sets how many of the cache-write tokens are cached for an hour.
    pub(crate) fn with_cache_write_1h(self, tokens: u64) -> Self {
        let split = CacheCreation { ephemeral_1h_input_tokens: Some(tokens) };
        Self { cache_creation: (tokens > 0).then_some(split), ..self }
    }

    pub(crate) fn with_tool_calls(self, calls: ToolCalls) -> Self {
        Self { server_tool_use: ServerToolUse::of(calls), ..self }
    }

    pub(crate) fn with_unknown(self, unknown_counters: UnknownCounters) -> Self {
        Self { unknown_counters, ..self }
    }

    pub(crate) fn with_other_model(self, other_model: Option<OtherModelUsage>) -> Self {
        Self { other_model, ..self }
    }
}
