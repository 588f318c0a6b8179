//! Gives the lists of what is safe to cache all that a provider gets and returns.

use super::controls::Controls;
use crate::node_context::NodeContext;
use crate::request::{Admitted, Endpoint, is_event_stream};
use axum::body::Body;
use axum::response::Response;
use http::HeaderMap;
use http_body_util::BodyExt as _;
use parking_lot::Mutex;
use quorate_dialect::content::{AnswerCheck, has_vectors, is_cacheable_answer, is_free_of_side_effects};
use quorate_dialect::{ClientApi, Operation};
use std::sync::Arc;

/// The check of a response before it is stored.
pub(super) struct ResponseCheck {
    api: ClientApi,
    is_embeddings: bool,
    untranslated: Arc<Mutex<Option<AnswerCheck>>>,
}

/// Returns whether a request is known to have no side effects, with the parameters that its route and models add.
pub(super) fn has_no_side_effects(
    node: &NodeContext,
    endpoint: &Endpoint,
    controls: &Controls,
    request: &Admitted,
) -> bool {
    let is_ignored = |field: &str| controls.ignored_fields.iter().any(|ignored| ignored == field);
    endpoint.operation == Operation::Embeddings || is_repeatable(node, endpoint.api, request, is_ignored)
}

/// Does the same for a chat request. An unknown field passes if it `is_ignored`.
pub(in crate::pipeline) fn is_repeatable(
    node: &NodeContext,
    api: ClientApi,
    request: &Admitted,
    is_ignored: impl Fn(&str) -> bool,
) -> bool {
    // A client cannot excuse a field that the operator adds.
    let is_clients = |part: &[u8]| std::ptr::eq(part, &*request.body);
    // An interaction has an id of its own, and neither the cache nor a judge reads its steps.
    request.interaction().is_none()
        && !request.any_part(node, |part| {
            !is_free_of_side_effects(api, part, |name| is_clients(part) && is_ignored(name))
        })
}

impl ResponseCheck {
    pub(super) fn new(endpoint: &Endpoint) -> Self {
        let is_embeddings = endpoint.operation == Operation::Embeddings;
        Self { api: endpoint.api, is_embeddings, untranslated: Arc::default() }
    }

    /// Checks a response in the internal format as it passes. The client's format may have no place for a refusal,
    /// a vendor's finish reason or a tool that the provider ran unasked.
    pub(super) fn watch_untranslated(&self, response: Response) -> Response {
        if self.api == ClientApi::OpenAi || self.is_embeddings || !response.status().is_success() {
            return response;
        }
        let (check, is_stream) = (Arc::clone(&self.untranslated), is_event_stream(response.headers()));
        response.map(|body| {
            Body::new(body.map_frame(move |frame| {
                if let Some(chunk) = frame.data_ref() {
                    check
                        .lock()
                        .get_or_insert_with(|| AnswerCheck::of_internal_format(is_stream))
                        .feed(chunk);
                }
                frame
            }))
        })
    }

    /// Returns whether a whole response in the client's format may be stored.
    pub(super) fn passes(&self, headers: &HeaderMap, body: &[u8]) -> bool {
        if self.is_embeddings {
            return has_vectors(body);
        }
        !self.untranslated.lock().as_ref().is_some_and(AnswerCheck::has_flaw)
            && is_cacheable_answer(self.api, body, is_event_stream(headers))
    }
}
