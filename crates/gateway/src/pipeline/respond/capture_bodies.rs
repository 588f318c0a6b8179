//! Captures a request's body and its response's, for keys and routes with `record_bodies`.

use crate::pipeline::services::Services;
use crate::request::{Admitted, Exchange, trace_context};
use axum::body::Body;
use bytes::Bytes;
use http_body::{Body as HttpBody, Frame, SizeHint};
use quorate_catalog::internal::LEVEL_OPTIONS;
use quorate_dialect::internal::HashedRequest;
use quorate_records::internal::Turn;
use quorate_records::{Bodies, Store};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

/// One byte more than is kept, which shows that a body was longer.
const CAPTURE_BYTES: usize = Bodies::BYTES_MAX + 1;
/// A shorter request may be a slice of its connection's buffer, and has too little to store it in parts.
const SHARED_BYTES_MIN: usize = 2 << 10;

/// The bodies so far. Dropping it records them, so a disconnect keeps what the client was sent.
pub(super) struct Capture {
    store: Arc<Store>,
    id: u64,
    /// It has no parts if it is stored whole.
    turn: Turn,
}

impl Capture {
    /// Starts a capture if the request's key or route asks for one, and nothing asks for zero retention.
    pub(super) fn start(
        services: &Services,
        exchange: &mut Exchange,
        request: &mut Admitted,
    ) -> Option<Box<Self>> {
        let hashed = request.directives.as_mut().and_then(|directives| directives.hashed.take());
        let is_wanted = request.payer.key.spec.record_bodies || request.route.spec.record_bodies;
        let permit = is_wanted.then(|| request.caller().store_permit())??;
        let (node, body) = (&services.node, request.client_body());
        let store = Arc::clone(node.records_for(permit)?);
        // Parquet's integers are signed.
        let id = *exchange.bodies_id.insert(trace_context::seed(node.replica.boot(), exchange.number) >> 1);
        let kept = if (SHARED_BYTES_MIN..=CAPTURE_BYTES).contains(&body.len()) {
            body.clone()
        } else {
            Bytes::copy_from_slice(&body[..body.len().min(CAPTURE_BYTES)])
        };
        let parts = conversation(services, exchange, request, hashed)
            .map(|it| it.parts().to_vec())
            .unwrap_or_default();
        Some(Box::new(Self { store, id, turn: Turn { request: kept, parts, response: Vec::new() } }))
    }

    /// Returns a body that passes through the capture.
    pub(super) fn wrap(self: Box<Self>, body: Body) -> Body {
        Body::new(CapturedBody { body, capture: self })
    }
}

/// Returns a conversation with its parts, once every node can read bodies that share them.
fn conversation(
    services: &Services,
    exchange: &Exchange,
    request: &Admitted,
    screened: Option<HashedRequest>,
) -> Option<HashedRequest> {
    let (remembered, body) = (&services.remembered, request.client_body());
    let is_shared = body.len() >= SHARED_BYTES_MIN
        && request.inference.as_chat().is_some()
        && remembered.has_secret()
        && services.node.replica.membership().read().level() >= LEVEL_OPTIONS;
    is_shared.then(|| {
        let same = screened.filter(|it| std::ptr::eq(&**it.body().bytes(), &**body));
        same.unwrap_or_else(|| remembered.hash(exchange, request, request.indexed(body)))
    })
}

impl Drop for Capture {
    fn drop(&mut self) {
        if self.turn.parts.is_empty() {
            self.store.record_bodies(self.id, Bodies::new(&self.turn.request, &self.turn.response));
        } else {
            self.store.record_turn(self.id, std::mem::take(&mut self.turn));
        }
    }
}

struct CapturedBody {
    body: Body,
    capture: Box<Capture>,
}

impl HttpBody for CapturedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        if let Some(chunk) = frame.as_ref().and_then(|frame| frame.as_ref().ok()?.data_ref()) {
            let response = &mut self.capture.turn.response;
            response.extend_from_slice(&chunk[..chunk.len().min(CAPTURE_BYTES - response.len())]);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
