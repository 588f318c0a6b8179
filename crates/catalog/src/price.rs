//! A model's prices: rates per token class, and everything that changes or adds to them.
//!
//! [`Prices::cost`] prices actual usage, and [`Prices::bound`] prices the most that a request can use. A
//! field that is `None` was left out, and may be completed from the model catalogue.

mod assumed_rate_flags;
mod context_tiers;
mod multiplier;
mod operator_written_prices;
pub(crate) mod serde_usd_per_million;
mod service_tier_and_region_multipliers;
mod token_class;
mod tool_fees;
mod usage_cost_and_bound;

pub use assumed_rate_flags::{MissingRate, MissingRates};
pub use context_tiers::{ContextTier, ContextTiers, ContextTiersError};
pub use multiplier::{Multiplier, MultiplierError};
pub(crate) use operator_written_prices::WrittenPrices;
pub use service_tier_and_region_multipliers::{RegionPrices, ServiceTierPrice, ServiceTierPrices};
pub use token_class::TokenClass;
pub use tool_fees::ToolFees;
pub use usage_cost_and_bound::{BillableUsage, Priced, UsageLimits};

use multiplier::scale;
use quorate_domain::{PicoUsdPerToken, UnitPrice};
use serde::{Deserialize, Serialize};

/// The highest published rate for image output: USD 120 per million tokens.
const IMAGE_OUTPUT_MAX: u64 = 120_000_000;
/// The highest published ratio of a model's image output rate to its text output rate.
const IMAGE_OUTPUT_TIMES: u64 = 20;

/// A model's prices. Token rates are written in US dollars per million tokens, other prices in US dollars
/// each. The version of a price is the revision of its model.
///
/// The default is free of charge.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "WrittenPrices")]
pub struct Prices {
    /// Prompt tokens.
    #[serde(with = "serde_usd_per_million")]
    pub input: PicoUsdPerToken,
    /// Prompt tokens read from the cache. Default: `input`.
    #[serde(with = "serde_usd_per_million::optional")]
    pub cached_input: Option<PicoUsdPerToken>,
    /// Prompt tokens written to the cache. Default: `input`.
    #[serde(with = "serde_usd_per_million::optional")]
    pub cache_write: Option<PicoUsdPerToken>,
    /// Output tokens.
    #[serde(with = "serde_usd_per_million")]
    pub output: PicoUsdPerToken,
    /// Reasoning tokens. Default: `output`.
    #[serde(with = "serde_usd_per_million::optional")]
    pub reasoning: Option<PicoUsdPerToken>,
    /// Audio tokens of the prompt. Default: `input`.
    #[serde(with = "serde_usd_per_million::optional")]
    pub audio_input: Option<PicoUsdPerToken>,
    /// Audio tokens read from the cache. Default: `audio_input`.
    #[serde(with = "serde_usd_per_million::optional")]
    pub cached_audio_input: Option<PicoUsdPerToken>,
    /// Audio tokens of the output. Default: `output`.
    #[serde(with = "serde_usd_per_million::optional")]
    pub audio_output: Option<PicoUsdPerToken>,
    /// Prompt tokens written to the cache for an hour. Default: twice `input`, and at least `cache_write`.
    #[serde(with = "serde_usd_per_million::optional", skip_serializing_if = "Option::is_none")]
    pub cache_write_1h: Option<PicoUsdPerToken>,
    /// Image tokens of the prompt. Default: `input`.
    #[serde(with = "serde_usd_per_million::optional", skip_serializing_if = "Option::is_none")]
    pub image_input: Option<PicoUsdPerToken>,
    /// Image tokens read from the cache. Default: `cached_input`.
    #[serde(with = "serde_usd_per_million::optional", skip_serializing_if = "Option::is_none")]
    pub cached_image_input: Option<PicoUsdPerToken>,
    /// Image tokens of the output. Default: 20 times `output` up to USD 120, and at least `output`.
    #[serde(with = "serde_usd_per_million::optional", skip_serializing_if = "Option::is_none")]
    pub image_output: Option<PicoUsdPerToken>,
    /// Rates for long prompts. An empty list states that there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub context_tiers: Option<ContextTiers>,
    /// Multipliers of service tiers.
    #[serde(skip_serializing_if = "is_default")]
    pub service_tiers: ServiceTierPrices,
    /// Multipliers of regions.
    #[serde(skip_serializing_if = "is_default")]
    pub regions: RegionPrices,
    /// Fees of hosted tools.
    #[serde(skip_serializing_if = "is_default")]
    pub per_call: ToolFees,
    /// A fee for every request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub per_request: Option<UnitPrice>,
    /// A generated image, if the model is not billed by image tokens.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub per_image: Option<UnitPrice>,
    /// A second of transcribed audio.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub per_second: Option<UnitPrice>,
    /// A character of text to speak.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub per_character: Option<UnitPrice>,
    /// A search unit of a rerank request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub per_search: Option<UnitPrice>,
    /// The provider's `price_factor`, which multiplies every cost and bound. A node sets it when it completes a
    /// model, so it is never stored.
    #[serde(skip)]
    pub factor: Option<Multiplier>,
}

impl Prices {
    /// Checks whether there is a price per image, second, character or search.
    #[must_use]
    pub const fn has_unit_price(&self) -> bool {
        self.per_image.is_some()
            || self.per_second.is_some()
            || self.per_character.is_some()
            || self.per_search.is_some()
    }

    /// Checks whether only units have a price. Token rates of zero then mean that they are unknown, not free.
    #[must_use]
    pub fn is_by_units_only(&self) -> bool {
        self.input == PicoUsdPerToken::FREE && self.output == PicoUsdPerToken::FREE && self.has_unit_price()
    }

    /// Returns the rate of a class if it is stated, without any default.
    #[must_use]
    pub const fn stated(&self, class: TokenClass) -> Option<PicoUsdPerToken> {
        match class {
            TokenClass::Input => Some(self.input),
            TokenClass::CachedInput => self.cached_input,
            TokenClass::CacheWrite => self.cache_write,
            TokenClass::Output => Some(self.output),
            TokenClass::Reasoning => self.reasoning,
            TokenClass::AudioInput => self.audio_input,
            TokenClass::CachedAudioInput => self.cached_audio_input,
            TokenClass::AudioOutput => self.audio_output,
            TokenClass::CacheWrite1h => self.cache_write_1h,
            TokenClass::ImageInput => self.image_input,
            TokenClass::CachedImageInput => self.cached_image_input,
            TokenClass::ImageOutput => self.image_output,
        }
    }

    /// Returns the rate of a class for a short prompt, at the ordinary tier and in no particular region.
    #[must_use]
    pub fn of(self, class: TokenClass) -> PicoUsdPerToken {
        self.rate(None, class)
    }

    /// Returns the rate of a class in a context tier, or below all tiers.
    #[inline]
    fn rate(&self, tier: Option<&ContextTier>, class: TokenClass) -> PicoUsdPerToken {
        let stated = tier.map_or_else(|| self.stated(class), |tier| tier.stated_or_scaled(self, class));
        stated.unwrap_or_else(|| self.default_rate(tier, class))
    }

    fn default_rate(&self, tier: Option<&ContextTier>, class: TokenClass) -> PicoUsdPerToken {
        let (input, output) = tier.map_or((self.input, self.output), |tier| (tier.input, tier.output));
        match class {
            TokenClass::Input
            | TokenClass::CachedInput
            | TokenClass::CacheWrite
            | TokenClass::AudioInput
            | TokenClass::ImageInput => input,
            TokenClass::Output | TokenClass::Reasoning | TokenClass::AudioOutput => output,
            TokenClass::CachedAudioInput => self.rate(tier, TokenClass::AudioInput),
            TokenClass::CachedImageInput => self.rate(tier, TokenClass::CachedInput),
            TokenClass::CacheWrite1h => {
                Multiplier::times(2).of_rate(input).max(self.rate(tier, TokenClass::CacheWrite))
            }
            TokenClass::ImageOutput => {
                let highest = output.get().saturating_mul(IMAGE_OUTPUT_TIMES).min(IMAGE_OUTPUT_MAX);
                PicoUsdPerToken::new(highest).max(output)
            }
        }
    }

    /// Returns the highest base rate of a text token in the prompt. [`Self::bound`] also covers tiers.
    #[must_use]
    pub fn highest_input_rate(self) -> PicoUsdPerToken {
        self.input.max(self.of(TokenClass::CachedInput)).max(self.of(TokenClass::CacheWrite))
    }

    /// Returns the highest base rate of a prompt token that may be audio.
    #[must_use]
    pub fn highest_audio_input_rate(self) -> PicoUsdPerToken {
        let audio = self.of(TokenClass::AudioInput).max(self.of(TokenClass::CachedAudioInput));
        self.highest_input_rate().max(audio)
    }

    /// Returns the highest base rate of a text token in the output.
    #[must_use]
    pub fn highest_output_rate(self) -> PicoUsdPerToken {
        self.output.max(self.of(TokenClass::Reasoning))
    }

    /// Returns the highest base rate of an output token that may be audio.
    #[must_use]
    pub fn highest_audio_output_rate(self) -> PicoUsdPerToken {
        self.highest_output_rate().max(self.of(TokenClass::AudioOutput))
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl ContextTier {
    /// Returns this tier's rate, or else the base rate raised in proportion. `None` if neither is stated.
    fn stated_or_scaled(&self, base: &Prices, class: TokenClass) -> Option<PicoUsdPerToken> {
        self.stated(class).or_else(|| {
            let rate = base.stated(class)?;
            let (to, from) =
                if class.is_output() { (self.output, base.output) } else { (self.input, base.input) };
            Some(match from.get() {
                0 => rate.max(to),
                from => PicoUsdPerToken::new(scale(rate.get(), to.get(), from)),
            })
        })
    }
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
            factor: None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_written_as_dollars_per_million() {
        let written = r#"{"input":"0.15","cached_input":"0.075","cache_write":null,"output":"0.6","reasoning":null,"audio_input":"10","cached_audio_input":"0.3","audio_output":null}"#;
        let prices: Prices = serde_json::from_str(written).unwrap();
        assert_eq!(prices.of(TokenClass::Input).get(), 150_000);
        assert_eq!(prices.of(TokenClass::CachedInput).get(), 75_000);
        assert_eq!(prices.of(TokenClass::Reasoning).get(), 600_000);
        assert_eq!(prices.of(TokenClass::AudioInput).get(), 10_000_000);
        assert_eq!(prices.of(TokenClass::CachedAudioInput).get(), 300_000);
        assert_eq!(prices.of(TokenClass::AudioOutput).get(), 600_000);
        assert_eq!(serde_json::to_string(&prices).unwrap(), written);
    }

    #[test]
    fn an_inexact_or_incomplete_price_is_rejected() {
        for wrong in
            [r#"{"input":0.1,"output":"1"}"#, r#"{"input":"0.0000001","output":"1"}"#, r#"{"input":"1"}"#]
        {
            assert!(serde_json::from_str::<Prices>(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn the_highest_rate_covers_every_related_class() {
        let picos = PicoUsdPerToken::new;
        let prices = Prices {
            input: picos(10),
            cached_input: Some(picos(1)),
            cache_write: Some(picos(12)),
            output: picos(40),
            reasoning: Some(picos(50)),
            audio_input: Some(picos(90)),
            cached_audio_input: Some(picos(9)),
            audio_output: Some(picos(100)),
            ..Prices::default()
        };
        assert_eq!((prices.highest_input_rate(), prices.highest_output_rate()), (picos(12), picos(50)));
        assert_eq!(
            (prices.highest_audio_input_rate(), prices.highest_audio_output_rate()),
            (picos(90), picos(100))
        );
        let cheap_audio = Prices { audio_input: Some(picos(9)), ..prices };
        assert_eq!(cheap_audio.highest_audio_input_rate(), picos(12), "it may be cheaper than text");
    }
}
