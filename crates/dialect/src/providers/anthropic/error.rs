//! Decodes Anthropic's errors, in a response body or a stream, into OpenAI's error format.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// An error as Anthropic says it, whole or within a stream.
#[derive(Debug, Deserialize)]
pub(super) struct ErrorResponse {
    error: Cause,
}

#[derive(Debug, Deserialize)]
struct Cause {
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    message: String,
}

#[derive(Serialize)]
struct Refusal {
    error: Told,
}

#[derive(Serialize)]
struct Told {
    message: String,
    #[serde(rename = "type")]
    kind: &'static str,
    param: Option<&'static str>,
    code: String,
}

impl ErrorResponse {
    /// The same as OpenAI's SDKs read it.
    pub(super) fn into_openai(self) -> impl Serialize + use<> {
        let Cause { kind: code, message } = self.error;
        let kind = match code.as_str() {
            "rate_limit_error" => "rate_limit_exceeded",
            "billing_error" => "insufficient_quota",
            "timeout_error" => "timeout_error",
            "api_error" | "overloaded_error" => "server_error",
            _ => "invalid_request_error",
        };
        Refusal { error: Told { message, kind, param: None, code } }
    }
}

/// The body of a refusal; `None` if it is none.
pub(crate) fn decode(body: &[u8]) -> Option<Bytes> {
    let failure: ErrorResponse = serde_json::from_slice(body).ok()?;
    serde_json::to_vec(&failure.into_openai()).ok().map(Bytes::from)
}
