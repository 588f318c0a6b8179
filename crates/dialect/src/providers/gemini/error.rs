//! Decodes Google's errors, in a response body or a stream, into OpenAI's error format.

use crate::chat::response::error_classification::ErrorHints;
use crate::wire::error_body::{ErrorBody, ErrorKind};
use bytes::Bytes;
use serde::Deserialize;
use std::time::Duration;

/// A refusal.
#[derive(Debug, Deserialize)]
struct Refusal {
    error: Cause,
}

#[derive(Debug, Deserialize)]
struct Cause {
    #[serde(default)]
    message: String,
    status: String,
    #[serde(default)]
    details: Vec<Detail>,
}

/// What Google adds, of many kinds.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Detail {
    /// Of an `ErrorInfo`.
    reason: String,
    /// Of a `RetryInfo`: seconds, as `34.07s`.
    retry_delay: String,
}

impl Cause {
    /// Reads a body, which may be a list of one: streams that never began are refused so.
    fn read(body: &[u8]) -> Option<Self> {
        let alone = serde_json::from_slice::<Refusal>(body).ok();
        let refusal = alone.or_else(|| serde_json::from_slice::<Vec<Refusal>>(body).ok()?.pop());
        refusal.map(|refusal| refusal.error)
    }

    /// The same as OpenAI's SDKs read it.
    fn told(self) -> Bytes {
        let kind = match self.status.as_str() {
            "RESOURCE_EXHAUSTED" => ErrorKind::RateLimitExceeded,
            "DEADLINE_EXCEEDED" => ErrorKind::TimeoutError,
            "UNAVAILABLE" | "INTERNAL" | "UNKNOWN" | "ABORTED" | "DATA_LOSS" => ErrorKind::ServerError,
            _ => ErrorKind::InvalidRequestError,
        };
        ErrorBody::new(kind, self.message).with_code(self.status).to_bytes()
    }
}

/// The body of a refusal; `None` if it is none.
pub(crate) fn decode(body: &[u8]) -> Option<Bytes> {
    Cause::read(body).map(Cause::told)
}

/// What a refusal says in its body alone. Google answers 400 to a key that it does not know, and to an account that has to be paid for.
pub(crate) fn hints(body: &[u8]) -> ErrorHints {
    let Some(cause) = Cause::read(body) else { return ErrorHints::default() };
    let is_of_key = cause.details.iter().any(|detail| detail.reason.starts_with("API_KEY_"));
    let seconds = cause.details.iter().find_map(|detail| detail.retry_delay.strip_suffix('s')?.parse().ok());
    ErrorHints {
        retry_after: seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()),
        refuses_us: is_of_key || cause.status == "FAILED_PRECONDITION",
    }
}
