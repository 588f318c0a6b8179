//! `GET /v1/responses`: OpenAI's Responses API over a WebSocket.
//!
//! Each `response.create` becomes an ordinary streamed request with the headers of the handshake. It passes every
//! stage of the pipeline, so the connection itself holds no budget and has no provider.

mod closing;
mod connection;
mod metered;
mod session;
mod turn;

use super::model_lists_and_unknown_urls::reject;
use crate::drain::detach;
use crate::error::RequestError;
use crate::pipeline::{Accepted, Authenticated, Services, accept, authenticate, finish};
use crate::request::{Kind, response_from};
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::Response;
use http::header::{
    CONNECTION, CONTENT_ENCODING, CONTENT_LENGTH, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY,
    SEC_WEBSOCKET_VERSION, UPGRADE,
};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use hyper::upgrade::OnUpgrade;
use metered::Metered;
use quorate_dialect::ClientApi;
use std::sync::Arc;
use std::time::Duration;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;

const OPENAI_BETA: HeaderName = HeaderName::from_static("openai-beta");
/// A client completes the upgrade at once, or never.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn open(State(services): State<Arc<Services>>, mut request: Request) -> Response {
    if !request.headers().get(UPGRADE).is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"websocket")) {
        return reject(&services, ClientApi::OpenAi, request, RequestError::MethodNotSupported).await;
    }
    // They would describe the body of every turn.
    request.headers_mut().remove(CONTENT_LENGTH);
    request.headers_mut().remove(CONTENT_ENCODING);
    let Services { node, limits, admission, .. } = &*services;
    let Accepted { mut exchange, responder, request } = accept(node, Kind::Local, ClientApi::OpenAi, request);
    let result = async {
        let request = request?.map(|_| Body::empty());
        upgrade(&services, authenticate(&admission.keys, limits, &mut exchange, request).await?)
    };
    let outcome = result.await.into();
    responder.respond(finish(exchange, outcome)).await
}

/// Starts the connection's task, and returns the response that switches protocols.
fn upgrade(
    services: &Arc<Services>,
    Authenticated { key, mut head, .. }: Authenticated,
) -> Result<Response, RequestError> {
    let in_flight = services.node.drain.track();
    if services.node.drain.is_closed() {
        return Err(RequestError::NotReady);
    }
    let is_supported = head.headers.get(SEC_WEBSOCKET_VERSION).is_some_and(|version| version == "13");
    let accept = head.headers.get(SEC_WEBSOCKET_KEY).filter(|_| is_supported);
    let accept = accept.and_then(|nonce| HeaderValue::try_from(derive_accept_key(nonce.as_bytes())).ok());
    let (Some(accept), Some(upgraded)) = (accept, head.extensions.remove::<OnUpgrade>()) else {
        let takes = "part of a WebSocket handshake of version 13, over HTTP/1.1";
        return Err(RequestError::InvalidHeader { name: UPGRADE, takes });
    };
    let mut memory = services.node.memory.claim(key.id);
    memory.cover(0)?;
    let (services, head) = (Arc::clone(services), head_of_turns(head));
    detach(async move {
        if let Ok(Ok(upgraded)) = tokio::time::timeout(UPGRADE_TIMEOUT, upgraded).await {
            Box::pin(session::run(services, (key.id, head), Metered::new(upgraded, memory))).await;
        }
        drop(in_flight);
    });
    let headers = HeaderMap::from_iter([
        (CONNECTION, HeaderValue::from_static("upgrade")),
        (UPGRADE, HeaderValue::from_static("websocket")),
        (SEC_WEBSOCKET_ACCEPT, accept),
    ]);
    Ok(response_from(StatusCode::SWITCHING_PROTOCOLS, headers, Body::empty()))
}

/// Turns the head of the handshake into that of a request over HTTP.
fn head_of_turns(mut head: Parts) -> Parts {
    head.method = Method::POST;
    // Every turn would count as a duplicate of the first.
    head.headers.remove("idempotency-key");
    let lists = head.headers.get_all(OPENAI_BETA).iter().filter_map(|list| list.to_str().ok());
    let betas = lists.flat_map(|list| list.split(',')).map(str::trim);
    let betas = betas.filter(|beta| !beta.starts_with("responses_websockets")).collect::<Vec<_>>().join(",");
    head.headers.remove(OPENAI_BETA);
    head.headers
        .extend(HeaderValue::try_from(betas).ok().filter(|it| !it.is_empty()).map(|it| (OPENAI_BETA, it)));
    head
}
