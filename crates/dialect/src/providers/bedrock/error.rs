//! Decodes Bedrock's errors, in a response body or a stream, into OpenAI's error format.

use crate::wire::openai_error_body::{ErrorBody, ErrorKind};
use bytes::Bytes;
use serde::Deserialize;

#[derive(Deserialize)]
struct ErrorResponse {
    #[serde(alias = "Message")]
    message: String,
}

/// Converts an error body to OpenAI's format. Returns `None` if the body is not an error.
///
/// The body has no error type, so the type is derived from `status`.
pub(crate) fn decode(status: u16, body: &[u8]) -> Option<Bytes> {
    let ErrorResponse { message } = serde_json::from_slice(body).ok()?;
    Some(ErrorBody::new(ErrorKind::of_status(status), message).to_bytes())
}

/// Converts an exception that ends a stream.
pub(super) fn decode_exception(exception: &str, payload: &[u8]) -> ErrorBody {
    let kind = match exception {
        "throttlingException" => ErrorKind::RateLimitExceeded,
        "validationException" => ErrorKind::InvalidRequestError,
        "modelTimeoutException" => ErrorKind::TimeoutError,
        _ => ErrorKind::ServerError,
    };
    let message = serde_json::from_slice(payload)
        .map_or_else(|_| "the provider broke its answer off".to_owned(), |ErrorResponse { message }| message);
    ErrorBody::new(kind, message).with_code(exception.to_owned())
}
