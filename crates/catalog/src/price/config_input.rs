//! Reads prices as people write them: a model that is billed by units needs no token rates.

use super::{ContextTiers, Prices, RegionPrices, ServiceTierPrices, ToolFees, usd_per_million};
use quorate_domain::{PicoUsdPerToken, UnitPrice};
use schemars::JsonSchema;
use serde::Deserialize;

/// The fields of [`Prices`], all optional.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields, rename = "Prices")]
pub(crate) struct WrittenPrices {
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    input: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    cached_input: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    cache_write: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    output: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    reasoning: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    audio_input: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    cached_audio_input: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    audio_output: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    cache_write_1h: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    image_input: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    cached_image_input: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    image_output: Option<PicoUsdPerToken>,
    context_tiers: Option<ContextTiers>,
    service_tiers: ServiceTierPrices,
    regions: RegionPrices,
    per_call: ToolFees,
    per_request: Option<UnitPrice>,
    per_image: Option<UnitPrice>,
    per_second: Option<UnitPrice>,
    per_character: Option<UnitPrice>,
    per_search: Option<UnitPrice>,
}

impl TryFrom<WrittenPrices> for Prices {
    type Error = &'static str;

    fn try_from(written: WrittenPrices) -> Result<Self, Self::Error> {
        let units = [written.per_image, written.per_second, written.per_character, written.per_search];
        let free = units.iter().any(Option::is_some).then_some(PicoUsdPerToken::FREE);
        Ok(Self {
            input: written.input.or(free).ok_or("missing field `input`")?,
            output: written.output.or(free).ok_or("missing field `output`")?,
            cached_input: written.cached_input,
            cache_write: written.cache_write,
            reasoning: written.reasoning,
            audio_input: written.audio_input,
            cached_audio_input: written.cached_audio_input,
            audio_output: written.audio_output,
            cache_write_1h: written.cache_write_1h,
            image_input: written.image_input,
            cached_image_input: written.cached_image_input,
            image_output: written.image_output,
            context_tiers: written.context_tiers,
            service_tiers: written.service_tiers,
            regions: written.regions,
            per_call: written.per_call,
            per_request: written.per_request,
            per_image: written.per_image,
            per_second: written.per_second,
            per_character: written.per_character,
            per_search: written.per_search,
        })
    }
}
