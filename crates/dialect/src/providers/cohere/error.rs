//! Decodes Cohere's errors and failed generations into OpenAI's error format.

use crate::chat::response::usage_builder::UsageBuilder;
use crate::wire::openai_error_body::{ErrorBody, ErrorKind};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

#[derive(Deserialize)]
struct ErrorResponse {
    message: String,
}

/// The error of a failed generation, with the usage that is still billed.
#[derive(Serialize)]
struct FailedGeneration {
    error: ErrorBody,
    #[serde(skip_serializing_if = "Option::is_none")]
    usage: Option<UsageBuilder>,
}

/// Converts an error body to OpenAI's format. Returns `None` if the body is not an error.
///
/// The body has no error type, so the type is derived from `status`.
pub(crate) fn decode(status: u16, body: &[u8]) -> Option<Bytes> {
    let ErrorResponse { message } = serde_json::from_slice(body).ok()?;
    Some(ErrorBody::new(ErrorKind::of_status(status), message).to_bytes())
}

/// Builds the error body for a generation that failed with this finish reason.
pub(super) fn failed_generation(reason: &str, message: Option<String>, usage: Option<UsageBuilder>) -> Bytes {
    let kind = if reason == "TIMEOUT" { ErrorKind::TimeoutError } else { ErrorKind::ServerError };
    let message = message.unwrap_or_else(|| "the provider broke its answer off".to_owned());
    let failed =
        FailedGeneration { error: ErrorBody::new(kind, message).with_code(reason.to_owned()), usage };
    serde_json::to_vec(&failed).expect("strings and numbers always serialise").into()
}
