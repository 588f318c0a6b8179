//! Decodes Cohere's usage. Cohere bills neither its own prompt template nor the model's special tokens.

use crate::chat::response::unknown_counters::UnknownCounters;
use crate::chat::response::usage_builder::UsageBuilder;
use crate::wire::json_scan::token_count;
use quorate_raw_json::RawValue;
use serde::{Deserialize, Deserializer};

/// The `usage` object of a chat response, or the `meta` object of an embeddings response.
#[derive(Debug, Default, Deserialize)]
#[serde(default, remote = "Self")]
pub(super) struct Usage<'a> {
    #[serde(borrow)]
    billed_units: Option<Units<'a>>,
    #[serde(borrow)]
    tokens: Option<Units<'a>>,
    #[serde(borrow)]
    cached_tokens: Option<&'a RawValue>,
    #[serde(skip)]
    unknown: UnknownCounters,
}

impl<'de: 'a, 'a> Deserialize<'de> for Usage<'a> {
    fn deserialize<D: Deserializer<'de>>(usage: D) -> Result<Self, D::Error> {
        let mut unknown = UnknownCounters::NONE;
        let usage = Self::deserialize(unknown.watch("", usage))?;
        Ok(Self { unknown, ..usage })
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Units<'a> {
    #[serde(borrow)]
    input_tokens: Option<&'a RawValue>,
    #[serde(borrow)]
    output_tokens: Option<&'a RawValue>,
}

impl Usage<'_> {
    /// Converts the usage of a chat response, which must count its output.
    pub(super) fn chat_to_openai(&self) -> Option<UsageBuilder> {
        self.billed_units.as_ref()?.output_tokens.and_then(|_| self.to_openai())
    }

    /// Converts the usage to OpenAI's format. Returns `None` if the billed units are missing.
    pub(super) fn to_openai(&self) -> Option<UsageBuilder> {
        let units = self.billed_units.as_ref()?;
        let (billed, output) =
            (token_count(units.input_tokens?)?, units.output_tokens.map_or(Some(0), token_count)?);
        let total_input = self.tokens.as_ref().and_then(|tokens| token_count(tokens.input_tokens?));
        let cached = self.cached_tokens.and_then(token_count);
        // The cached tokens may include unbilled ones, so assume that every uncached token is among the
        // billed ones.
        let uncached = total_input.unwrap_or(u64::MAX).saturating_sub(cached.unwrap_or(0));
        let usage = UsageBuilder::new(billed, output, (billed.saturating_sub(uncached), 0));
        Some(usage.with_unknown(self.unknown.clone()))
    }
}
