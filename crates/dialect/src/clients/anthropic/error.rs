//! Encodes errors for a Messages API client.

use crate::chat::response::provider_error::ProviderError;
use bytes::Bytes;
use serde::Serialize;

/// The body of an error response or of an `error` event.
#[derive(Serialize)]
pub(super) struct ErrorResponse {
    #[serde(rename = "type")]
    kind: &'static str,
    error: ErrorDetail,
}

#[derive(Serialize)]
struct ErrorDetail {
    #[serde(rename = "type")]
    kind: &'static str,
    message: String,
    /// OpenAI's more specific error code. Anthropic has no such field, but its SDKs pass it through.
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<String>,
}

impl ErrorResponse {
    /// Converts an error. `status` is the HTTP status, or `None` for an error inside a stream.
    pub(super) fn of(error: ProviderError, status: Option<u16>) -> Self {
        let kind = match status.or_else(|| error.status()) {
            Some(status) => kind_of_status(status),
            None => [&error.kind, &error.code]
                .into_iter()
                .flatten()
                .find_map(|name| kind_of(name))
                .unwrap_or("api_error"),
        };
        // Claude Code compacts a conversation only on these words.
        let message = error.message_for_overflow("", "prompt is too long");
        Self { kind: "error", error: ErrorDetail { kind, message, code: error.code } }
    }
}

/// Maps an HTTP status to an error type, as listed in Anthropic's error documentation.
const fn kind_of_status(status: u16) -> &'static str {
    match status {
        401 => "authentication_error",
        402 => "billing_error",
        403 => "permission_error",
        404 => "not_found_error",
        413 => "request_too_large",
        429 => "rate_limit_error",
        408 | 504 => "timeout_error",
        503 | 529 => "overloaded_error",
        // Bedrock reports a model failure as 424.
        424 | 500..=599 => "api_error",
        _ => "invalid_request_error",
    }
}

fn kind_of(openai_code: &str) -> Option<&'static str> {
    match openai_code {
        "rate_limit_exceeded" | "insufficient_quota" => Some("rate_limit_error"),
        "timeout_error" => Some("timeout_error"),
        "invalid_request_error" => Some("invalid_request_error"),
        _ => None,
    }
}

/// Encodes the body of an error response that has this HTTP status.
pub(crate) fn encode(body: &[u8], status: u16) -> Bytes {
    let response = ErrorResponse::of(ProviderError::from_body(body), Some(status));
    serde_json::to_vec(&response).expect("strings always serialise").into()
}
