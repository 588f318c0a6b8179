//! Clients of OpenAI's Responses API.

mod error;
mod logprobs;
mod messages;
pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod stored_state;
pub(crate) mod stream;
mod tools;
mod usage;
