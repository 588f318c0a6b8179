//! A model's prices: rates per token class, and everything that changes or adds to them.
//!
//! [`Prices::cost`] prices a usage and [`Prices::bound`] the most that a request can use. A field that is
//! `None` was left out, and may be completed from the model catalogue.

mod config_input;
mod context_tiers;
mod cost;
mod missing_rates;
mod multiplier;
mod service_tiers_and_regions;
mod tool_fees;

pub(crate) use config_input::WrittenPrices;
pub use context_tiers::{ContextTier, ContextTiers, ContextTiersError};
pub use cost::{BillableUsage, Priced, UsageLimits};
pub use missing_rates::{MissingRate, MissingRates};
pub use multiplier::{Multiplier, MultiplierError};
pub use service_tiers_and_regions::{RegionPrices, ServiceTierPrice, ServiceTierPrices};
pub use tool_fees::ToolFees;

use quorate_domain::{PicoUsdPerToken, UnitPrice};
use serde::{Deserialize, Serialize};

/// The highest published rate for image output: USD 120 per million tokens.
const IMAGE_OUTPUT_MAX: u64 = 120_000_000;
/// The highest published ratio of a model's image output rate to its text output rate.
const IMAGE_OUTPUT_TIMES: u64 = 20;

/// The kind of token that a provider bills.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TokenClass {
    /// Prompt tokens that are in no other class.
    Input,
    /// Prompt tokens read from the provider's cache.
    CachedInput,
    /// Prompt tokens written to the provider's cache for its default duration.
    CacheWrite,
    /// Output tokens that are in no other class.
    Output,
    /// Reasoning tokens.
    Reasoning,
    /// Audio tokens of the prompt.
    AudioInput,
    /// Audio tokens of the prompt, read from the provider's cache.
    CachedAudioInput,
    /// Audio tokens of the output.
    AudioOutput,
    /// Prompt tokens written to the provider's cache for an hour.
    #[serde(rename = "cache_write_1h")]
    CacheWrite1h,
    /// Image tokens of the prompt.
    ImageInput,
    /// Image tokens of the prompt, read from the provider's cache.
    CachedImageInput,
    /// Image tokens of the output.
    ImageOutput,
}

impl TokenClass {
    /// Every class.
    pub const ALL: [Self; 12] = [
        Self::Input,
        Self::CachedInput,
        Self::CacheWrite,
        Self::Output,
        Self::Reasoning,
        Self::AudioInput,
        Self::CachedAudioInput,
        Self::AudioOutput,
        Self::CacheWrite1h,
        Self::ImageInput,
        Self::CachedImageInput,
        Self::ImageOutput,
    ];

    /// Returns whether tokens of this class are generated, rather than part of the prompt.
    #[must_use]
    pub const fn is_output(self) -> bool {
        matches!(self, Self::Output | Self::Reasoning | Self::AudioOutput | Self::ImageOutput)
    }

    const fn is_cache_read(self) -> bool {
        matches!(self, Self::CachedInput | Self::CachedAudioInput | Self::CachedImageInput)
    }
}

/// A model's prices. Token rates are written in US dollars per million tokens, other prices in US dollars
/// each. The version of a price is the revision of its model.
///
/// The default is free of charge.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "WrittenPrices")]
pub struct Prices {
    /// Prompt tokens.
    #[serde(with = "usd_per_million")]
    pub input: PicoUsdPerToken,
    /// Prompt tokens read from the cache. Default: `input`.
    #[serde(with = "usd_per_million::optional")]
    pub cached_input: Option<PicoUsdPerToken>,
    /// Prompt tokens written to the cache. Default: `input`.
    #[serde(with = "usd_per_million::optional")]
    pub cache_write: Option<PicoUsdPerToken>,
    /// Output tokens.
    #[serde(with = "usd_per_million")]
    pub output: PicoUsdPerToken,
    /// Reasoning tokens. Default: `output`.
    #[serde(with = "usd_per_million::optional")]
    pub reasoning: Option<PicoUsdPerToken>,
    /// Audio tokens of the prompt. Default: `input`.
    #[serde(with = "usd_per_million::optional")]
    pub audio_input: Option<PicoUsdPerToken>,
    /// Audio tokens read from the cache. Default: `audio_input`.
    #[serde(with = "usd_per_million::optional")]
    pub cached_audio_input: Option<PicoUsdPerToken>,
    /// Audio tokens of the output. Default: `output`.
    #[serde(with = "usd_per_million::optional")]
    pub audio_output: Option<PicoUsdPerToken>,
    /// Prompt tokens written to the cache for an hour. Default: twice `input`, and at least `cache_write`.
    #[serde(with = "usd_per_million::optional", skip_serializing_if = "Option::is_none")]
    pub cache_write_1h: Option<PicoUsdPerToken>,
    /// Image tokens of the prompt. Default: `input`.
    #[serde(with = "usd_per_million::optional", skip_serializing_if = "Option::is_none")]
    pub image_input: Option<PicoUsdPerToken>,
    /// Image tokens read from the cache. Default: `cached_input`.
    #[serde(with = "usd_per_million::optional", skip_serializing_if = "Option::is_none")]
    pub cached_image_input: Option<PicoUsdPerToken>,
    /// Image tokens of the output. Default: 20 times `output` up to USD 120, and at least `output`.
    #[serde(with = "usd_per_million::optional", skip_serializing_if = "Option::is_none")]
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
    pub fn dearest_input(self) -> PicoUsdPerToken {
        self.input.max(self.of(TokenClass::CachedInput)).max(self.of(TokenClass::CacheWrite))
    }

    /// Returns the highest base rate of a prompt token that may be audio.
    #[must_use]
    pub fn dearest_sound(self) -> PicoUsdPerToken {
        let sound = self.of(TokenClass::AudioInput).max(self.of(TokenClass::CachedAudioInput));
        self.dearest_input().max(sound)
    }

    /// Returns the highest base rate of a text token in the output.
    #[must_use]
    pub fn dearest_output(self) -> PicoUsdPerToken {
        self.output.max(self.of(TokenClass::Reasoning))
    }

    /// Returns the highest base rate of an output token that may be audio.
    #[must_use]
    pub fn dearest_speech(self) -> PicoUsdPerToken {
        self.dearest_output().max(self.of(TokenClass::AudioOutput))
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// A text for people, an integer for machines.
mod usd_per_million {
    use quorate_domain::PicoUsdPerToken;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(super) fn serialize<S: Serializer>(price: &PicoUsdPerToken, out: S) -> Result<S::Ok, S::Error> {
        if out.is_human_readable() { price.usd_per_million().serialize(out) } else { price.serialize(out) }
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<PicoUsdPerToken, D::Error> {
        if !input.is_human_readable() {
            return PicoUsdPerToken::deserialize(input);
        }
        let text = String::deserialize(input)?;
        PicoUsdPerToken::parse_usd_per_million(&text).map_err(D::Error::custom)
    }

    pub(super) mod optional {
        use super::{Deserialize, Deserializer, PicoUsdPerToken, Serialize, Serializer};

        #[derive(Serialize, Deserialize)]
        struct Price(#[serde(with = "super")] PicoUsdPerToken);

        pub(in super::super) fn serialize<S: Serializer>(
            price: &Option<PicoUsdPerToken>,
            out: S,
        ) -> Result<S::Ok, S::Error> {
            price.map(Price).serialize(out)
        }

        pub(in super::super) fn deserialize<'de, D: Deserializer<'de>>(
            input: D,
        ) -> Result<Option<PicoUsdPerToken>, D::Error> {
            Ok(Option::<Price>::deserialize(input)?.map(|Price(price)| price))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_write_dollars_per_million_as_text() {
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
    fn a_price_that_is_no_exact_text_is_refused() {
        for wrong in
            [r#"{"input":0.1,"output":"1"}"#, r#"{"input":"0.0000001","output":"1"}"#, r#"{"input":"1"}"#]
        {
            assert!(serde_json::from_str::<Prices>(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_bound_is_made_of_the_dearest_class() {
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
        assert_eq!((prices.dearest_input(), prices.dearest_output()), (picos(12), picos(50)));
        assert_eq!((prices.dearest_sound(), prices.dearest_speech()), (picos(90), picos(100)));
        let muffled = Prices { audio_input: Some(picos(9)), ..prices };
        assert_eq!(muffled.dearest_sound(), picos(12), "it may be cheaper than text");
    }
}
