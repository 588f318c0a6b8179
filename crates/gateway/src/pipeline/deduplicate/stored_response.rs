//! Converts between HTTP responses and the form in which idempotency records store them.

use crate::error::discourage_retry;
use crate::pipeline::response_headers::X_MAX_TOKENS;
use crate::request::response_from;
use axum::response::Response;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use quorate_idempotency::StoredResponse;

/// Marks a response that was replayed, not executed.
const X_IDEMPOTENT_REPLAY: HeaderName = HeaderName::from_static("x-quorate-idempotent-replay");

/// Rebuilds the original response. A stream is replayed all at once.
pub(crate) fn to_response(stored: StoredResponse) -> Response {
    let mut headers = HeaderMap::new();
    let content_type = stored.content_type.and_then(|text| HeaderValue::from_bytes(text.as_bytes()).ok());
    if let Some(content_type) = content_type {
        headers.insert(CONTENT_TYPE, content_type);
    }
    if let Some(cut_to) = stored.cut_to {
        headers.insert(X_MAX_TOKENS, cut_to.into());
    }
    headers.insert(X_IDEMPOTENT_REPLAY, HeaderValue::from_static("true"));
    let status = StatusCode::from_u16(stored.status).unwrap_or(StatusCode::BAD_GATEWAY);
    if !status.is_success() {
        // Only a failure that was charged is stored.
        discourage_retry(&mut headers);
    }
    response_from(status, headers, stored.body.into())
}

/// Returns the status and the headers that are stored, with an empty body.
pub(crate) fn head_of(status: StatusCode, headers: &HeaderMap) -> StoredResponse {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
    StoredResponse {
        status: status.as_u16(),
        content_type: text(CONTENT_TYPE).map(str::to_owned),
        cut_to: text(X_MAX_TOKENS).and_then(|tokens| tokens.parse().ok()),
        body: bytes::Bytes::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replay_equals_the_original_and_is_marked() {
        let headers = [(CONTENT_TYPE, "text/event-stream"), (X_MAX_TOKENS, "17")];
        let headers =
            headers.map(|(name, value)| (name, HeaderValue::from_static(value))).into_iter().collect();
        let head = head_of(StatusCode::OK, &headers);
        let response = to_response(StoredResponse { body: "data: 1".into(), ..head });
        let header = |name| response.headers().get(name).and_then(|value: &HeaderValue| value.to_str().ok());
        assert_eq!(response.status(), StatusCode::OK);
        assert_eq!(header(CONTENT_TYPE), Some("text/event-stream"));
        assert_eq!(header(X_MAX_TOKENS), Some("17"));
        assert_eq!(header(X_IDEMPOTENT_REPLAY), Some("true"));
        assert_eq!(header(HeaderName::from_static("x-should-retry")), None);
        let failure = to_response(head_of(StatusCode::GATEWAY_TIMEOUT, &HeaderMap::new()));
        assert_eq!(failure.headers().get("x-should-retry").unwrap(), "false");
    }
}
