//! Encodes errors for a Gemini API client.

use crate::chat::response::provider_error::ProviderError;
use bytes::Bytes;
use serde::Serialize;

#[derive(Serialize)]
pub(super) struct ErrorResponse {
    error: ErrorDetail,
}

#[derive(Serialize)]
struct ErrorDetail {
    code: u16,
    message: String,
    status: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    details: Option<[Detail; 1]>,
}

#[derive(Serialize)]
struct Detail {
    #[serde(rename = "@type")]
    kind: &'static str,
    reason: String,
    domain: &'static str,
}

impl ErrorResponse {
    pub(super) fn of(error: ProviderError, status: Option<u16>) -> Self {
        let code = status.or_else(|| error.status()).unwrap_or_else(|| {
            [&error.kind, &error.code].into_iter().flatten().find_map(|name| code_of(name)).unwrap_or(500)
        });
        let reason =
            |reason| Detail { kind: "type.googleapis.com/google.rpc.ErrorInfo", reason, domain: "quorate" };
        Self {
            error: ErrorDetail {
                code,
                message: error.message_for_overflow(
                    "The input token count ",
                    "exceeds the maximum number of tokens allowed",
                ),
                status: status_name(code),
                details: error.code.map(|code| [reason(code)]),
            },
        }
    }
}

/// Returns the HTTP status for an error inside a stream. Clients use it to decide whether to retry.
fn code_of(openai_code: &str) -> Option<u16> {
    match openai_code {
        "rate_limit_exceeded" | "insufficient_quota" => Some(429),
        "timeout_error" => Some(504),
        "invalid_request_error" => Some(400),
        _ => None,
    }
}

/// Returns the name of the `google.rpc.Code` for an HTTP status.
const fn status_name(code: u16) -> &'static str {
    match code {
        401 => "UNAUTHENTICATED",
        403 => "PERMISSION_DENIED",
        404 => "NOT_FOUND",
        409 => "ABORTED",
        429 => "RESOURCE_EXHAUSTED",
        499 => "CANCELLED",
        502 | 503 | 529 => "UNAVAILABLE",
        408 | 504 => "DEADLINE_EXCEEDED",
        // Bedrock reports a model failure as 424.
        424 | 500..=599 => "INTERNAL",
        _ => "INVALID_ARGUMENT",
    }
}

/// Encodes the body of an error response that has this HTTP status.
pub(crate) fn encode(body: &[u8], status: u16) -> Bytes {
    let response = ErrorResponse::of(ProviderError::from_body(body), Some(status));
    serde_json::to_vec(&response).expect("strings and numbers always serialise").into()
}
