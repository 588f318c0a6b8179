//! The errors that clients get.
//!
//! Bodies, types and codes follow OpenAI's where it defines one. Its SDKs retry by status alone unless
//! `x-should-retry` overrides that, so every error sets the header. `docs/errors` explains each code.

mod advice;
mod attempt;
mod code;
mod denial;
mod not_executed;
mod request_error;
mod response;

pub use advice::{Retry, Source};
pub(crate) use attempt::attempt_error;
pub use code::ErrorCode;
pub use denial::Denial;
pub use not_executed::NotExecuted;
pub use request_error::RequestError;
pub(crate) use request_error::excerpt;
pub(crate) use response::{discourage_retry, discourages_retry, mark_as_providers};
