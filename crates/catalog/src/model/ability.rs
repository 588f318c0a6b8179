//! The capabilities that a model may have besides text.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Something that not every model takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Ability {
    /// Functions that it may ask to be called.
    Tools,
    /// Pictures in a prompt.
    Images,
    /// Sound in a prompt.
    Audio,
    /// Files in a prompt.
    Files,
    /// A schema that its answer must follow.
    JsonSchema,
}

impl Ability {
    /// Each of them.
    pub const ALL: [Self; 5] = [Self::Tools, Self::Images, Self::Audio, Self::Files, Self::JsonSchema];
}
