//! Clients of OpenAI's legacy completions API, served through chat where the provider has nothing else.
//!
//! Source: <https://platform.openai.com/docs/api-reference/completions>.

pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod stream;
