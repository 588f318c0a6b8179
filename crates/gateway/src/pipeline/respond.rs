//! Prepares a finished response for the client's connection: request id, client format, output guardrails,
//! cache and keep-alive comments.
//!
//! This runs in the connection's task, outside the task that owns the reservation.

mod capture_bodies;
pub(crate) mod client_format;
mod guardrail_and_cache_steps;
mod keep_alive;
mod read_ahead;
mod restore_placeholders;
pub(crate) mod retrieval;
mod screen_and_store;

use super::cache::Fill;
use super::finish::ExchangeGuard;
use super::run_input_guardrails::OutputGuardrails;
use super::services::Services;
use super::stored_items::ItemWriter;
use crate::node_context::NodeContext;
use crate::request::{Admitted, Exchange, Payer, RequestId, X_REQUEST_ID};
use crate::request_caps_and_timeouts::Limits;
use axum::body::HttpBody;
use axum::response::Response;
use capture_bodies::Capture;
use guardrail_and_cache_steps::ContentWork;
use http::header::CONNECTION;
use http::{HeaderName, HeaderValue, StatusCode, Version};
use quorate_dialect::ClientApi;
use quorate_dialect::internal::FreeTextCalls;
use retrieval::OriginWriter;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// Without this header, nginx holds a stream back until its buffer is full.
const X_ACCEL_BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

/// The connection's side of a request.
pub(crate) struct Responder {
    /// The API whose format the response is converted to.
    pub(crate) api: ClientApi,
    node: Arc<NodeContext>,
    id: RequestId,
    is_http1: bool,
    keep_alive: Option<Duration>,
    capture: Option<Box<Capture>>,
    content: Option<Box<ContentWork>>,
    items: Option<Box<ItemWriter>>,
    origin: Option<Box<OriginWriter>>,
    free_text: Option<Box<FreeTextCalls>>,
}

impl Responder {
    pub(super) fn new(node: &Arc<NodeContext>, exchange: &Exchange, version: Version) -> Self {
        let (id, is_http1) = (exchange.label.id.clone(), version <= Version::HTTP_11);
        Self {
            api: exchange.api,
            node: Arc::clone(node),
            id,
            is_http1,
            keep_alive: None,
            capture: None,
            content: None,
            items: None,
            origin: None,
            free_text: None,
        }
    }

    /// Turns on keep-alive comments if the request streams and its API has them.
    pub(super) fn enable_keep_alive(&mut self, limits: &Limits, request: &mut Admitted) {
        let inference = &request.inference;
        self.keep_alive = limits
            .keep_alive
            .filter(|_| inference.is_stream() && keep_alive::is_supported(self.api, inference.operation()));
        if let Some(interval) = self.keep_alive {
            // A duplicate must give up before the first comment, while it can still get a status of its own.
            request.options.duplicate_wait = request.options.duplicate_wait.min(interval / 2);
        }
    }

    /// Records the bodies of the request and its response, if its key or route asks for that.
    pub(super) fn capture_bodies(
        &mut self,
        services: &Services,
        exchange: &mut Exchange,
        request: &mut Admitted,
    ) {
        self.capture = Capture::start(services, exchange, request);
    }

    /// Stores the response's items, if the client may refer to them. Takes the request before guardrails edit it.
    pub(super) fn store_items(&mut self, services: &Services, exchange: &Exchange, request: &Admitted) {
        if self.api == ClientApi::Responses {
            self.items = ItemWriter::of(services, exchange, request);
        }
        if self.api == ClientApi::Responses || request.interaction().is_some() {
            self.origin = OriginWriter::of(services, request);
        }
        let tools =
            request.directives.as_ref().map(|it| &it.free_text_tools).filter(|tools| !tools.is_empty());
        self.free_text = tools.map(|tools| Box::new(FreeTextCalls::new(tools.clone())));
    }

    /// Takes on what guardrails and the cache have left to do with the response.
    pub(super) fn take_on(
        &mut self,
        services: &Arc<Services>,
        (exchange, payer): (&mut ExchangeGuard, &Payer),
        guardrails: Option<Box<OutputGuardrails>>,
        fill: Option<Box<Fill>>,
    ) {
        self.content = ContentWork::of(services, exchange, payer, guardrails, fill);
    }

    /// Waits for the response of the request's task, and prepares it.
    pub(crate) async fn respond_when_ready(self, response: oneshot::Receiver<Response>) -> Response {
        let Some(interval) = self.keep_alive else {
            return self.respond(keep_alive::received(response.await)).await;
        };
        let (api, (response, schedule)) = (self.api, keep_alive::wait(response, interval).await);
        keep_alive::add_comments(self.respond(response).await, api, schedule)
    }

    /// Prepares a response.
    pub(crate) async fn respond(self, mut response: Response) -> Response {
        if self.is_http1
            && self.node.drain.is_draining()
            && response.status() != StatusCode::SWITCHING_PROTOCOLS
        {
            // The client's next request opens a new connection, which reaches another node.
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response.headers_mut().insert(X_REQUEST_ID, self.id.header());
        if response.body().size_hint().exact().is_none() {
            response.headers_mut().insert(X_ACCEL_BUFFERING, HeaderValue::from_static("no"));
        }
        if let Some(content) = self.content {
            response = Box::pin(content.apply(self.api, response, self.capture)).await;
        } else {
            response = client_format::for_client(self.api, response).await;
            if let Some(capture) = self.capture {
                response = response.map(|body| capture.wrap(body));
            }
        }
        if let Some(calls) = self.free_text {
            response = Box::pin(client_format::with_free_text(calls, response)).await;
        }
        if let Some(origin) = self.origin {
            response = Box::pin(origin.store(response)).await;
        }
        match self.items {
            None => response,
            Some(items) => Box::pin(items.store(response)).await,
        }
    }
}
