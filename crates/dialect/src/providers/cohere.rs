//! Providers of Cohere's API (`v2`).

pub(crate) mod embeddings;
pub(crate) mod error;
mod messages;
mod params;
pub(crate) mod request;
pub(crate) mod rerank;
pub(crate) mod response;
pub(crate) mod stream;
mod tools;
mod usage;
