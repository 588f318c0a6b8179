//! Translates between each client API and the internal format. OpenAI's chat API needs no translation.
//!
//! Every folder uses the same file name for the same job, and omits the files that it does not need.
//!
//! - `request` decodes the client's request, with the help of `messages`, `tools` and `params`.
//! - `response` and `stream` encode the response, with the help of `usage`.
//! - `error` encodes errors.

pub(crate) mod anthropic;
pub(crate) mod completions;
mod field_names;
pub(crate) mod gemini;
pub(crate) mod mixed_chat;
pub(crate) mod responses;
pub(crate) mod unsupported_fields;
pub(crate) mod url_model_and_stream;
