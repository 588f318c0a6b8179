//! Decodes Bedrock's usage. Its cache reads and writes are not part of `inputTokens`.

use crate::chat::response::unknown_counters::UnknownCounters;
use crate::chat::response::usage_builder::UsageBuilder;
use quorate_domain::ServiceTier as Tier;
use serde::{Deserialize, Deserializer};

/// The `usage` object.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", remote = "Self")]
pub(super) struct Usage {
    input_tokens: u64,
    output_tokens: u64,
    #[serde(default)]
    cache_read_input_tokens: Option<u64>,
    #[serde(default)]
    cache_write_input_tokens: Option<u64>,
    #[serde(default)]
    cache_details: Option<Vec<CacheDetail>>,
    #[serde(skip)]
    unknown: UnknownCounters,
}

impl<'de> Deserialize<'de> for Usage {
    fn deserialize<D: Deserializer<'de>>(usage: D) -> Result<Self, D::Error> {
        let mut unknown = UnknownCounters::NONE;
        let usage = Self::deserialize(unknown.watch("", usage))?;
        Ok(Self { unknown, ..usage })
    }
}

/// The tokens that were written to the cache for one duration.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct CacheDetail {
    ttl: String,
    input_tokens: u64,
}

/// The service tier that handled the request, which affects the price.
#[derive(Debug, Deserialize)]
pub(super) struct ServiceTier {
    #[serde(rename = "type")]
    kind: String,
}

impl Usage {
    /// Converts the usage to OpenAI's format.
    pub(super) fn into_openai(self, tier: Option<&ServiceTier>) -> UsageBuilder {
        let cached = self.cache_read_input_tokens.unwrap_or(0);
        let cache_write = self.cache_write_input_tokens.unwrap_or(0);
        let prompt = self.input_tokens.saturating_add(cached).saturating_add(cache_write);
        let one_hour = self.cache_details.iter().flatten().filter(|detail| detail.ttl == "1h");
        UsageBuilder::new(prompt, self.output_tokens, (cached, cache_write))
            .with_cache_write_1h(one_hour.map(|detail| detail.input_tokens).fold(0, u64::saturating_add))
            .with_tier(tier.map(|tier| Tier::named(&tier.kind)).unwrap_or_default())
            .with_unknown(self.unknown)
    }
}
