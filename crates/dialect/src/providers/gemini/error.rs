//! Decodes Google's errors, in a response body or a stream, into OpenAI's error format.

use crate::chat::response::error_classification::ErrorHints;
use crate::wire::openai_error_body::{ErrorBody, ErrorKind};
use bytes::Bytes;
use serde::Deserialize;
use std::time::Duration;

/// The body of an error response.
#[derive(Debug, Deserialize)]
struct ErrorResponse {
    error: Status,
}

#[derive(Debug, Deserialize)]
struct Status {
    #[serde(default)]
    message: String,
    status: String,
    #[serde(default)]
    details: Vec<Detail>,
}

/// An error detail of any type.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Detail {
    /// The reason of an `ErrorInfo`.
    reason: String,
    /// The delay of a `RetryInfo` in seconds, such as `34.07s`.
    retry_delay: String,
}

impl Status {
    /// Parses an error body. A stream that fails before it starts returns the error in a one-element list.
    fn read(body: &[u8]) -> Option<Self> {
        let single = serde_json::from_slice::<ErrorResponse>(body).ok();
        let response = single.or_else(|| serde_json::from_slice::<Vec<ErrorResponse>>(body).ok()?.pop());
        response.map(|response| response.error)
    }

    /// Converts the error to OpenAI's format.
    fn into_openai(self) -> Bytes {
        let kind = match self.status.as_str() {
            "RESOURCE_EXHAUSTED" => ErrorKind::RateLimitExceeded,
            "DEADLINE_EXCEEDED" => ErrorKind::TimeoutError,
            "UNAVAILABLE" | "INTERNAL" | "UNKNOWN" | "ABORTED" | "DATA_LOSS" => ErrorKind::ServerError,
            _ => ErrorKind::InvalidRequestError,
        };
        ErrorBody::new(kind, self.message).with_code(self.status).to_bytes()
    }
}

/// Converts an error body to OpenAI's format. Returns `None` if the body is not an error.
pub(crate) fn decode(body: &[u8]) -> Option<Bytes> {
    Status::read(body).map(Status::into_openai)
}

/// Checks whether an error is about a file or a cache that has expired or was deleted. Google gives that the same
/// status as a rejected credential.
#[must_use]
pub fn is_missing_object(body: &[u8]) -> bool {
    const STARTS: [&str; 2] = ["You do not have permission to access the File", "CachedContent not found"];
    Status::read(body).is_some_and(|error| STARTS.iter().any(|start| error.message.starts_with(start)))
}

/// Extracts the hints that only the error body carries. Google returns 400 for an unknown API key and for an
/// account that needs billing enabled.
pub(crate) fn hints(body: &[u8]) -> ErrorHints {
    let Some(error) = Status::read(body) else { return ErrorHints::default() };
    let is_key_error = error.details.iter().any(|detail| detail.reason.starts_with("API_KEY_"));
    let seconds = error.details.iter().find_map(|detail| detail.retry_delay.strip_suffix('s')?.parse().ok());
    ErrorHints {
        retry_after: seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()),
        refuses_us: is_key_error || error.status == "FAILED_PRECONDITION",
    }
}
