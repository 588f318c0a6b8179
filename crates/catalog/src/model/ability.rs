//! The capabilities that a model may have besides text.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A capability that only some models have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Ability {
    /// Tool calls.
    Tools,
    /// Images in a prompt.
    Images,
    /// Audio in a prompt.
    Audio,
    /// Files in a prompt.
    Files,
    /// Output that follows a JSON Schema.
    JsonSchema,
}

impl Ability {
    /// Every capability.
    pub const ALL: [Self; 5] = [Self::Tools, Self::Images, Self::Audio, Self::Files, Self::JsonSchema];
}
