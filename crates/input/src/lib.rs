//! Reads values and files as people write them (docs/configuration.md#values). The CLI, configuration files and the
//! admin API all use these parsers. An error is a sentence for the person who wrote the input.
//!
//! A [`Document`] is parsed from TOML, YAML or JSON. [`normalize`] rewrites its values into the one form that a type's
//! JSON Schema describes, and [`find_problems`] lists all that the type still refuses.

pub mod address;
mod document;
pub mod duration;
mod limit;
mod normalize;
pub mod number;
mod problem;
pub mod text;
pub mod time;

pub use document::{Document, Format};
pub use limit::Limit;
pub use normalize::normalize;
pub use problem::{Problem, find_problems, misspelt};
