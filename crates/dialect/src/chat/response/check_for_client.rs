//! Checks that a buffered response or error is one that the client's SDK can act on.

use super::error_classification::{CONTEXT_LENGTH_EXCEEDED, RejectionReason};
use super::finish_reason::standardised;
use super::provider_error::ProviderError;
use super::read_usage_and_error::{Envelope, ResponseSummary};
use super::unknown_counters::UnknownCounters;
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::operation::Operation;
use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::openai_error_body::{ErrorBody, ErrorKind};
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::de::IgnoredAny;

/// Summarises a decoded response with a success status, and gives its finish reasons OpenAI's words.
///
/// Also returns whether the body is a response to `operation` at all, rather than a login page or an empty object.
#[must_use]
pub fn check_response(body: &mut Bytes, api: ClientApi, operation: Operation) -> (ResponseSummary, bool) {
    check_response_noting(body, api, operation, &mut UnknownCounters::default())
}

/// Does the same as [`check_response`], and notes the usage counters that it does not know.
pub fn check_response_noting(
    body: &mut Bytes,
    api: ClientApi,
    operation: Operation,
    unknown: &mut UnknownCounters,
) -> (ResponseSummary, bool) {
    let envelope = Envelope::read(body).unwrap_or_default();
    let is_list = |field: Option<&RawValue>| field.is_some_and(|it| it.get().starts_with('['));
    let (summary, has_choices) = (envelope.summary(unknown), is_list(envelope.choices));
    let is_readable = match operation {
        Operation::Chat | Operation::Completions => {
            has_choices || (api == ClientApi::Responses && is_list(envelope.output)) || is_native(body, api)
        }
        Operation::Embeddings => envelope.data.is_some(),
        Operation::Moderations
        | Operation::Rerank
        | Operation::Images
        | Operation::ImageEdits
        | Operation::ImageVariations => {
            envelope.data.is_some()
                || parse(body).is_some_and(|it| it.is_list() || it.fields().next().is_some())
        }
        // Audio and plain text have no form to check.
        Operation::Speech | Operation::Transcriptions | Operation::Translations => true,
    };
    if has_choices && let Some(edited) = standardised(body) {
        *body = edited;
    }
    (summary, is_readable)
}

/// Checks whether a body that the gateway could not decode is in the client's own API, which may know more.
fn is_native(body: &[u8], api: ClientApi) -> bool {
    let field = match api {
        ClientApi::Responses => "id",
        ClientApi::Anthropic => "content",
        ClientApi::Gemini => "candidates",
        // Some servers send a stream under another content type.
        ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions => {
            return body.starts_with(b"data:");
        }
    };
    parse(body).and_then(|root| root.get(field)).is_some_and(|it| it.is_list() || api == ClientApi::Responses)
}

fn parse(body: &[u8]) -> Option<Node<'_>> {
    serde_json::from_slice::<IgnoredAny>(body).ok().map(|_| Node::of(body))
}

/// Gives an error about an exceeded context window OpenAI's code for it. Any other body is returned unchanged.
#[must_use]
pub fn with_overflow_code(body: Bytes) -> Bytes {
    let (error, root) = (ProviderError::from_body(&body), parse(&body).unwrap_or_default());
    // A list of validation errors quotes the prompt.
    let is_validation = root.get("message").unwrap_or(root).get("detail").is_some_and(Node::is_list);
    if is_validation || error.rejection_reason() != Some(RejectionReason::ContextWindow) {
        return body;
    }
    let mut edited = Json::of_node(root);
    let Some(fields) = edited.get("error").filter(|fields| fields.is_object()) else {
        return ErrorBody::new(ErrorKind::InvalidRequestError, error.message)
            .with_code(CONTEXT_LENGTH_EXCEEDED)
            .to_bytes();
    };
    if !fields.is("code", CONTEXT_LENGTH_EXCEEDED) {
        fields.set("code", Json::string(CONTEXT_LENGTH_EXCEEDED));
    }
    edited.edited().unwrap_or_else(|| body.clone())
}
