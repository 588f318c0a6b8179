//! The request and response bodies of the providers' token counting endpoints.

use crate::wire::google_field_names::is_google_name;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::upstream_body::UpstreamBody;
use crate::wire::{JsonBody, attach_native_response};
use bytes::Bytes;
use quorate_domain::Tokens;

/// The field in which the Gemini API takes a whole request to count.
pub(crate) const GEMINI_WRAPPER: &str = "generateContentRequest";

/// A request to a counting endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountRequest {
    /// The path and the body.
    pub upstream: UpstreamBody,
    /// The size of the fields that the endpoint does not accept. Some of them, such as `output_format`, add
    /// to the prompt.
    pub omitted_bytes: u64,
}

/// Returns the request inside a Gemini client's `:countTokens` body, or else the body itself.
#[must_use]
pub fn unwrap_count_request(body: Bytes) -> Bytes {
    let is_json = || serde_json::from_slice::<serde::de::IgnoredAny>(&body).is_ok();
    let inner = Node::of(&body).fields().find(|(name, _)| is_google_name(name, GEMINI_WRAPPER));
    match inner.map(|(_, inner)| inner).filter(|inner| inner.is_object() && is_json()) {
        Some(inner) => body.slice(inner.span(&body)),
        None => body,
    }
}

/// Reads the response of a counting endpoint.
#[must_use]
pub fn counted_tokens(response: &[u8]) -> Option<Tokens> {
    const PLACES: [&str; 6] = [
        "/input_tokens",
        "/totalTokens",
        "/inputTokens",
        "/data/total_tokens",
        "/usage/prompt_tokens",
        "/count",
    ];
    let native = attach_native_response::extract_body(response).unwrap_or(response);
    let response = JsonBody::new(Bytes::copy_from_slice(native));
    let root = response.is_valid().then(|| response.root())?;
    let count =
        PLACES.iter().find_map(|place| place.split('/').skip(1).try_fold(root, Node::get)?.count())?;
    (count > 0).then_some(Tokens::new(count))
}
