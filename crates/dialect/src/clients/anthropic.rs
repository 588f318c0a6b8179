//! Clients of Anthropic's Messages API (`anthropic-version: 2023-06-01`).

mod citations;
pub(crate) mod error;
pub(crate) mod messages;
pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod stream;
mod tools;
mod usage;
