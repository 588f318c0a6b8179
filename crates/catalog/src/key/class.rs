//! The priority of a key's requests when a provider's capacity is short.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The priority of a key's requests at a provider's rate limit or concurrency limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum KeyClass {
    /// The requests may use the whole limit.
    #[default]
    Interactive,
    /// The requests use the provider's `background_share` and idle capacity, and wait longer for them.
    Background,
}

impl KeyClass {
    /// Returns whether this is the default class.
    #[must_use]
    pub const fn is_interactive(&self) -> bool {
        matches!(self, Self::Interactive)
    }
}
