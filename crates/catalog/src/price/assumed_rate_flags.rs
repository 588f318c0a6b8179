//! Records which rates had to be assumed because a model's prices lack them.

/// A rate that was needed and is not known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissingRate {
    /// `cache_write`. Only [`super::Prices::cost`] reports it.
    CacheWrite,
    /// `cache_write_1h`.
    CacheWrite1h,
    /// `audio_input`.
    AudioInput,
    /// `audio_output`.
    AudioOutput,
    /// `image_output`.
    ImageOutput,
    /// An entry of `service_tiers`.
    ServiceTier,
    /// An entry of `regions`.
    Region,
    /// An entry of `per_call`.
    ToolFee,
    /// `per_image`, `per_second`, `per_character` or `per_search`.
    Unit,
    /// All prices of another model that worked on the request, such as an adviser.
    OtherModel,
}

impl MissingRate {
    /// Every kind.
    pub const ALL: [Self; 10] = [
        Self::CacheWrite,
        Self::CacheWrite1h,
        Self::AudioInput,
        Self::AudioOutput,
        Self::ImageOutput,
        Self::ServiceTier,
        Self::Region,
        Self::ToolFee,
        Self::Unit,
        Self::OtherModel,
    ];

    /// Returns the name for metrics and messages: the field of `price`, where there is a single one.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::CacheWrite => "cache_write",
            Self::CacheWrite1h => "cache_write_1h",
            Self::AudioInput => "audio_input",
            Self::AudioOutput => "audio_output",
            Self::ImageOutput => "image_output",
            Self::ServiceTier => "service_tiers",
            Self::Region => "regions",
            Self::ToolFee => "per_call",
            Self::Unit => "per_unit",
            Self::OtherModel => "other_model",
        }
    }
}

/// A set of missing rates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MissingRates(u16);

impl MissingRates {
    /// Returns whether every rate was known.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns whether this rate was missing.
    #[must_use]
    pub const fn contains(self, rate: MissingRate) -> bool {
        self.0 & (1 << rate as u16) != 0
    }

    /// Adds a rate.
    pub const fn insert(&mut self, rate: MissingRate) {
        self.0 |= 1 << rate as u16;
    }

    /// Returns the rates that are in either set.
    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Lists the rates.
    pub fn iter(self) -> impl Iterator<Item = MissingRate> {
        MissingRate::ALL.into_iter().filter(move |rate| self.contains(*rate))
    }
}
