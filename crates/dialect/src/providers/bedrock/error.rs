//! Decodes Bedrock's errors, in a response body or a stream, into OpenAI's error format.

use crate::wire::error_body::{ErrorBody, ErrorKind};
use bytes::Bytes;
use serde::Deserialize;

#[derive(Deserialize)]
struct Refusal {
    #[serde(alias = "Message")]
    message: String,
}

/// The body of a refusal of this status; `None` if it is none. What kind it is stands nowhere in it.
pub(crate) fn decode(status: u16, body: &[u8]) -> Option<Bytes> {
    let Refusal { message } = serde_json::from_slice(body).ok()?;
    Some(ErrorBody::new(ErrorKind::of_status(status), message).to_bytes())
}

/// What ends a stream.
pub(super) fn decode_exception(exception: &str, said: &[u8]) -> ErrorBody {
    let kind = match exception {
        "throttlingException" => ErrorKind::RateLimitExceeded,
        "validationException" => ErrorKind::InvalidRequestError,
        "modelTimeoutException" => ErrorKind::TimeoutError,
        _ => ErrorKind::ServerError,
    };
    let message = serde_json::from_slice(said)
        .map_or_else(|_| "the provider broke its answer off".to_owned(), |Refusal { message }| message);
    ErrorBody::new(kind, message).with_code(exception.to_owned())
}
