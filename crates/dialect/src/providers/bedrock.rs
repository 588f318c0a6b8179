//! Providers of Amazon Bedrock's Converse API. It streams binary AWS events instead of server-sent events.

pub(crate) mod embeddings;
pub(crate) mod error;
mod messages;
mod params;
pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod stream;
mod tools;
mod usage;
