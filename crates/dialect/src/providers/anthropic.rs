//! Providers of Anthropic's Messages API (`anthropic-version: 2023-06-01`).

pub(crate) mod error;
mod messages;
mod params;
pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod stream;
mod tools;
mod usage;
