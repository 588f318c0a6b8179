//! Clients of OpenAI's Responses API.

pub(super) mod call_item;
pub(crate) mod detect_stored_state;
mod error;
mod logprobs;
mod messages;
pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod stream;
pub(super) mod tools;
mod usage;
