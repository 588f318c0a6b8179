//! The parts of a `usage` object that OpenAI's own does not have: cache durations, hosted tools, other
//! models and the provider's own bill. Translated responses write them and `usage.rs` reads them.

use quorate_domain::{HostedTool, NanoUsd, Tokens, ToolCalls};
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize, Serializer};
use std::fmt;

/// The highest plausible cost of one response, in US dollars.
const STATED_USD_MAX: f64 = 10_000.0;

/// xAI counts 10^10 ticks to the dollar.
const TICKS_PER_NANO_USD: u64 = 10;

/// The split of cache writes by duration, as Anthropic reports it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct CacheCreation {
    /// OpenAI's long lifetime is twelve hours. Prices have one rate for a vendor's long lifetime.
    #[serde(alias = "ttl_12h_tokens")]
    pub(crate) ephemeral_1h_input_tokens: Option<u64>,
}

impl CacheCreation {
    pub(crate) fn one_hour(split: Option<Self>) -> u64 {
        split.and_then(|split| split.ephemeral_1h_input_tokens).unwrap_or(0)
    }
}

/// The calls of hosted tools, under Anthropic's and OpenRouter's names. The aliases are xAI's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ServerToolUse {
    #[serde(alias = "web_search_calls", skip_serializing_if = "Option::is_none")]
    web_search_requests: Option<u32>,
    #[serde(skip_serializing)]
    x_search_calls: Option<u32>,
    #[serde(alias = "file_search_calls", skip_serializing_if = "Option::is_none")]
    file_search_requests: Option<u32>,
    #[serde(alias = "code_interpreter_calls", skip_serializing_if = "Option::is_none")]
    code_execution_requests: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    image_generation_requests: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    maps_search_requests: Option<u32>,
}

impl ServerToolUse {
    /// Returns `None` if there were no calls.
    pub(crate) fn of(calls: ToolCalls) -> Option<Self> {
        let of = |tool| Some(calls.of(tool)).filter(|count| *count > 0);
        (calls != ToolCalls::NONE).then(|| Self {
            web_search_requests: of(HostedTool::WebSearch),
            x_search_calls: None,
            file_search_requests: of(HostedTool::FileSearch),
            code_execution_requests: of(HostedTool::CodeExecution),
            image_generation_requests: of(HostedTool::ImageGeneration),
            maps_search_requests: of(HostedTool::MapsSearch),
        })
    }

    pub(crate) fn calls(used: Option<Self>) -> ToolCalls {
        let Some(used) = used else { return ToolCalls::NONE };
        [
            (HostedTool::WebSearch, used.web_search_requests),
            (HostedTool::WebSearch, used.x_search_calls),
            (HostedTool::FileSearch, used.file_search_requests),
            (HostedTool::CodeExecution, used.code_execution_requests),
            (HostedTool::ImageGeneration, used.image_generation_requests),
            (HostedTool::MapsSearch, used.maps_search_requests),
        ]
        .into_iter()
        .fold(ToolCalls::NONE, |calls, (tool, count)| calls.plus(tool, count.unwrap_or(0)))
    }
}

/// The part of a usage that another model produced, such as an adviser. It is billed at that model's prices.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OtherModelUsage {
    /// The provider's name for the model. Empty if several models took part.
    pub model: ModelName,
    /// Prompt tokens that were neither read from the cache nor written to it.
    pub input_tokens: Tokens,
    /// Prompt tokens read from the cache.
    pub cached_tokens: Tokens,
    /// Prompt tokens written to the cache, for any duration.
    pub cache_write_tokens: Tokens,
    /// The written tokens that are kept for an hour.
    pub cache_write_1h_tokens: Tokens,
    /// Output tokens.
    pub output_tokens: Tokens,
}

/// A model's name, stored inline so that a usage stays `Copy`. A name that is too long becomes empty.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "String")]
pub struct ModelName {
    len: u8,
    bytes: [[u8; 21]; 3],
}

impl ModelName {
    /// Returns the name.
    #[must_use]
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.bytes.as_flattened()[..self.len.into()]).unwrap_or_default()
    }
}

impl From<String> for ModelName {
    fn from(text: String) -> Self {
        let mut name = Self::default();
        if let Some(buffer) = name.bytes.as_flattened_mut().get_mut(..text.len()) {
            buffer.copy_from_slice(text.as_bytes());
            name.len = u8::try_from(text.len()).unwrap_or(0);
        }
        name
    }
}

impl Serialize for ModelName {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.serialize_str(self.as_str())
    }
}

impl fmt::Debug for ModelName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_str().fmt(f)
    }
}

/// A field of `usage` in which a provider states its own bill.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CostField {
    /// `cost`.
    #[default]
    Cost,
    /// `cost_in_usd_ticks`.
    Ticks,
    /// `estimated_cost`.
    Estimated,
}

impl CostField {
    /// Returns the field in which a vendor is known to state its whole bill in US dollars.
    #[must_use]
    pub fn of_vendor(vendor: &str) -> Option<Self> {
        match vendor {
            "openrouter" | "perplexity" | "requesty" | "vercel" => Some(Self::Cost),
            "xai" => Some(Self::Ticks),
            "deepinfra" => Some(Self::Estimated),
            _ => None,
        }
    }
}

/// The fields in which providers state their own bill.
pub(super) struct StatedCost<'a> {
    /// A number of dollars, or an object with `total_cost` at Perplexity.
    pub(super) cost: Option<&'a RawValue>,
    /// The `cost_details` of OpenRouter and Vercel.
    pub(super) details: Option<&'a RawValue>,
    /// Their `is_byok`: `cost` is only the reseller's fee, and the model's vendor bills the rest.
    pub(super) is_byok: bool,
    /// xAI's `cost_in_usd_ticks`.
    pub(super) ticks: Option<u64>,
    /// DeepInfra's `estimated_cost`.
    pub(super) estimated: Option<&'a RawValue>,
}

impl StatedCost<'_> {
    /// Returns the total cost and its field. The cost is `None` if it is missing or implausible.
    pub(super) fn total(&self) -> (CostField, Option<NanoUsd>) {
        if let Some(ticks) = self.ticks {
            let cost = NanoUsd::new(ticks.div_ceil(TICKS_PER_NANO_USD));
            return (CostField::Ticks, (Some(cost) <= nano_usd(STATED_USD_MAX)).then_some(cost));
        }
        match self.estimated {
            Some(estimated) => (CostField::Estimated, dollars(estimated).and_then(nano_usd)),
            None => (CostField::Cost, self.with_upstream()),
        }
    }

    /// Returns `cost`, plus what the model's vendor bills for the operator's own key.
    fn with_upstream(&self) -> Option<NanoUsd> {
        #[derive(Deserialize)]
        struct Itemised {
            #[serde(alias = "upstream_inference_cost")]
            total_cost: f64,
        }
        let itemised = |value: &RawValue| serde_json::from_str::<Itemised>(value.get()).ok();
        let cost = self.cost?;
        let own = nano_usd(dollars(cost).or_else(|| Some(itemised(cost)?.total_cost))?)?;
        if !self.is_byok {
            return Some(own);
        }
        // Zero means that the reseller does not know the vendor's price.
        let upstream = nano_usd(itemised(self.details?)?.total_cost).filter(|cost| *cost != NanoUsd::ZERO)?;
        Some(own.saturating_add(upstream))
    }
}

/// Reads a number, which may be in quotes.
fn dollars(value: &RawValue) -> Option<f64> {
    value.get().trim_matches('"').parse().ok()
}

/// Converts a provider's floating-point dollars. Rounding to pico-USD first removes the noise of its
/// arithmetic, as in `4.1400000000000003e-05`; the result is then rounded up like every charge.
fn nano_usd(dollars: f64) -> Option<NanoUsd> {
    (0.0..=STATED_USD_MAX).contains(&dollars).then(|| NanoUsd::from_picos((dollars * 1e12).round() as u128))
}
