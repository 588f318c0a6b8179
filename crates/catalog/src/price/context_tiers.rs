//! Context tiers: the rates that apply to a whole request once its prompt passes a length.

use super::{TokenClass, serde_usd_per_million};
use quorate_domain::{PicoUsdPerToken, Tokens};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::ops::Deref;

/// The rates for prompts that are longer than a threshold.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ContextTier {
    /// The threshold of the tier. A request with more prompt tokens than this is charged wholly at this tier.
    /// Cached tokens count towards it.
    pub above: Tokens,
    /// The rate for prompt tokens in this tier.
    #[serde(with = "serde_usd_per_million")]
    #[schemars(with = "String")]
    pub input: PicoUsdPerToken,
    /// The rate for output tokens in this tier.
    #[serde(with = "serde_usd_per_million")]
    #[schemars(with = "String")]
    pub output: PicoUsdPerToken,
    /// The rate for cache reads in this tier. The default is the base rate, raised in the same proportion as
    /// `input`.
    #[serde(default, with = "serde_usd_per_million::optional", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub cached_input: Option<PicoUsdPerToken>,
    /// The rate for cache writes in this tier. The default is the base rate, raised in the same proportion as
    /// `input`.
    #[serde(default, with = "serde_usd_per_million::optional", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub cache_write: Option<PicoUsdPerToken>,
    /// The rate for one-hour cache writes in this tier. The default is the base rate, raised in the same
    /// proportion as `input`.
    #[serde(default, with = "serde_usd_per_million::optional", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub cache_write_1h: Option<PicoUsdPerToken>,
    /// The rate for reasoning tokens in this tier. The default is the base rate, raised in the same
    /// proportion as `output`.
    #[serde(default, with = "serde_usd_per_million::optional", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub reasoning: Option<PicoUsdPerToken>,
    /// The rate for audio in the prompt in this tier. The default is the base rate, raised in the same
    /// proportion as `input`.
    #[serde(default, with = "serde_usd_per_million::optional", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub audio_input: Option<PicoUsdPerToken>,
}

impl ContextTier {
    /// Returns the rate of a class if this tier states it.
    #[must_use]
    pub const fn stated(&self, class: TokenClass) -> Option<PicoUsdPerToken> {
        match class {
            TokenClass::Input => Some(self.input),
            TokenClass::Output => Some(self.output),
            TokenClass::CachedInput => self.cached_input,
            TokenClass::CacheWrite => self.cache_write,
            TokenClass::CacheWrite1h => self.cache_write_1h,
            TokenClass::Reasoning => self.reasoning,
            TokenClass::AudioInput => self.audio_input,
            TokenClass::CachedAudioInput
            | TokenClass::AudioOutput
            | TokenClass::ImageInput
            | TokenClass::CachedImageInput
            | TokenClass::ImageOutput => None,
        }
    }
}

/// A model's context tiers, in ascending order of their thresholds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "Vec<ContextTier>", into = "Vec<ContextTier>")]
pub struct ContextTiers {
    len: u8,
    tiers: [ContextTier; Self::MAX],
}

/// The error for a list of context tiers that cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ContextTiersError {
    /// There are more than [`ContextTiers::MAX`].
    #[error("a model can have at most {} context tiers", ContextTiers::MAX)]
    TooMany,
    /// Two have the same threshold.
    #[error("two context tiers start above {0} tokens")]
    Duplicate(Tokens),
}

impl ContextTiers {
    /// The most tiers that a model can have above its base rates.
    pub const MAX: usize = 3;
}

impl Deref for ContextTiers {
    type Target = [ContextTier];

    fn deref(&self) -> &[ContextTier] {
        &self.tiers[..self.len.into()]
    }
}

impl TryFrom<Vec<ContextTier>> for ContextTiers {
    type Error = ContextTiersError;

    fn try_from(mut list: Vec<ContextTier>) -> Result<Self, ContextTiersError> {
        list.sort_by_key(|tier| tier.above);
        if let Some(pair) = list.windows(2).find(|pair| pair[0].above == pair[1].above) {
            return Err(ContextTiersError::Duplicate(pair[0].above));
        }
        let mut all = Self::default();
        for tier in list {
            *all.tiers.get_mut(usize::from(all.len)).ok_or(ContextTiersError::TooMany)? = tier;
            all.len += 1;
        }
        Ok(all)
    }
}

impl From<ContextTiers> for Vec<ContextTier> {
    fn from(tiers: ContextTiers) -> Self {
        tiers.to_vec()
    }
}
