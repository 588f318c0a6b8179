//! Providers of OpenAI's chat completions. Their responses already are in the internal format.

mod messages;
pub(crate) mod request;
