//! The classes of token that have their own rates.

use serde::{Deserialize, Serialize};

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

    pub(super) const fn is_cache_read(self) -> bool {
        matches!(self, Self::CachedInput | Self::CachedAudioInput | Self::CachedImageInput)
    }
}
