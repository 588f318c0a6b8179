//! Clients of Google's Gemini API (`v1beta`).

pub(crate) mod embeddings;
pub(crate) mod error;
mod grounding;
pub(crate) mod interaction;
pub(crate) mod json_array_stream;
mod messages;
mod params;
pub(crate) mod request;
pub(crate) mod response;
mod schema_conversion;
pub(crate) mod stream;
mod tools;
mod usage;
