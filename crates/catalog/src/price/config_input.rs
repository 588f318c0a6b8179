//! Reads prices as people write them: a model that is billed by units needs no token rates.

use super::{ContextTiers, RegionPrices, ServiceTierPrices, ToolFees, usd_per_million};
use quorate_domain::{PicoUsdPerToken, UnitPrice};
use schemars::JsonSchema;
use serde::Deserialize;

/// The fields of [`Prices`], all optional.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields, rename = "Prices")]
pub(crate) struct WrittenPrices {
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    pub(super) input: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    pub(super) cached_input: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    pub(super) cache_write: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    pub(super) output: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    pub(super) reasoning: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    pub(super) audio_input: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    pub(super) cached_audio_input: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    pub(super) audio_output: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    pub(super) cache_write_1h: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    pub(super) image_input: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    pub(super) cached_image_input: Option<PicoUsdPerToken>,
    #[serde(with = "usd_per_million::optional")]
    #[schemars(with = "Option<String>")]
    pub(super) image_output: Option<PicoUsdPerToken>,
    pub(super) context_tiers: Option<ContextTiers>,
    pub(super) service_tiers: ServiceTierPrices,
    pub(super) regions: RegionPrices,
    pub(super) per_call: ToolFees,
    pub(super) per_request: Option<UnitPrice>,
    pub(super) per_image: Option<UnitPrice>,
    pub(super) per_second: Option<UnitPrice>,
    pub(super) per_character: Option<UnitPrice>,
    pub(super) per_search: Option<UnitPrice>,
}
