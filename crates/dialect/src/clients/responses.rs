//! Clients of OpenAI's Responses API.

mod call_item;
pub(crate) mod detect_stored_state;
mod error;
mod logprobs;
mod messages;
pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod stream;
mod tools;
mod usage;
