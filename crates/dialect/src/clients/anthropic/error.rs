//! Encodes errors for a Messages API client.

use crate::chat::response::provider_error::ProviderError;
use bytes::Bytes;
use serde::Serialize;

/// An error.
#[derive(Serialize)]
pub(super) struct ErrorResponse {
    #[serde(rename = "type")]
    kind: &'static str,
    error: Cause,
}

#[derive(Serialize)]
struct Cause {
    #[serde(rename = "type")]
    kind: &'static str,
    message: String,
    /// What OpenAI's dialect says more exactly. Anthropic has no such field, and its SDKs pass it on.
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<String>,
}

impl ErrorResponse {
    /// `status` is that of the answer, if it has one of its own.
    pub(super) fn of(error: ProviderError, status: Option<u16>) -> Self {
        let kind = match status.or_else(|| error.status()) {
            Some(status) => kind_of_status(status),
            None => [&error.kind, &error.code]
                .into_iter()
                .flatten()
                .find_map(|word| kind_of(word))
                .unwrap_or("api_error"),
        };
        Self { kind: "error", error: Cause { kind, message: error.message, code: error.code } }
    }
}

/// Source: Anthropic's page on errors.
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
        // A model of Bedrock's that failed says 424.
        424 | 500..=599 => "api_error",
        _ => "invalid_request_error",
    }
}

fn kind_of(openais: &str) -> Option<&'static str> {
    match openais {
        "rate_limit_exceeded" | "insufficient_quota" => Some("rate_limit_error"),
        "timeout_error" => Some("timeout_error"),
        "invalid_request_error" => Some("invalid_request_error"),
        _ => None,
    }
}

/// A refusal that was answered with this status.
pub(crate) fn encode(body: &[u8], status: u16) -> Bytes {
    let refusal = ErrorResponse::of(ProviderError::from_body(body), Some(status));
    serde_json::to_vec(&refusal).expect("texts always serialise").into()
}
