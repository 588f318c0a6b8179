//! Decodes Anthropic's errors, in a response body or a stream, into OpenAI's error format.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// An Anthropic error, in a response body or a stream event.
#[derive(Debug, Deserialize)]
pub(super) struct ErrorResponse {
    error: ErrorDetail,
}

#[derive(Debug, Deserialize)]
struct ErrorDetail {
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    message: String,
}

#[derive(Serialize)]
struct OpenAiErrorResponse {
    error: OpenAiError,
}

#[derive(Serialize)]
struct OpenAiError {
    message: String,
    #[serde(rename = "type")]
    kind: &'static str,
    param: Option<&'static str>,
    code: String,
}

impl ErrorResponse {
    /// Converts the error to OpenAI's format.
    pub(super) fn into_openai(self) -> impl Serialize + use<> {
        let ErrorDetail { kind: code, message } = self.error;
        let kind = match code.as_str() {
            "rate_limit_error" => "rate_limit_exceeded",
            "billing_error" => "insufficient_quota",
            "timeout_error" => "timeout_error",
            "api_error" | "overloaded_error" => "server_error",
            _ => "invalid_request_error",
        };
        OpenAiErrorResponse { error: OpenAiError { message, kind, param: None, code } }
    }
}

/// Converts an error body to OpenAI's format. Returns `None` if the body is not an error.
pub(crate) fn decode(body: &[u8]) -> Option<Bytes> {
    let response: ErrorResponse = serde_json::from_slice(body).ok()?;
    serde_json::to_vec(&response.into_openai()).ok().map(Bytes::from)
}
