//! Translates between the internal format and each provider's API.
//!
//! Every folder uses the same file name for the same job, and omits the files that it does not need.
//!
//! - `request` encodes a chat request, with the help of `messages`, `tools` and `params`.
//! - `response` and `stream` decode the provider's output, with the help of `usage`.
//! - `error` decodes error responses.
//! - `embeddings` and `rerank` translate those operations in both directions.

pub(crate) mod anthropic;
pub(crate) mod bedrock;
pub(crate) mod cohere;
pub(crate) mod gemini;
pub(crate) mod openai;
pub(crate) mod openai_non_chat_streams;
pub(crate) mod responses;
