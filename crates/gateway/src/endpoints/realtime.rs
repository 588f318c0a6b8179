//! `GET /v1/realtime`: OpenAI's Realtime API, a conversation over a WebSocket.
//!
//! The provider starts a response only when the gateway asks for one, after reserving the most that it can
//! cost. That includes responses to the end of speech (ADR 40).

mod client_events;
mod close;
mod connect;
mod relay;
mod screen;
mod session;
mod terms;
mod turn;

use crate::admission::key_text;
use crate::drain::detach;
use crate::error::RequestError;
use crate::pipeline::dispatch::{DispatchState, plan, try_targets};
use crate::pipeline::response_headers::serving_details;
use crate::pipeline::{Accepted, Authenticated, Parsed, Services, accept, authenticate, authorize, finish};
use crate::request::{Admitted, Client, Exchange, Inference, Kind, Outcome, RequestOptions, Turn};
use axum::body::Body;
use axum::extract::ws::WebSocketUpgrade;
use axum::extract::{FromRequestParts, Query, Request, State};
use axum::response::Response;
use connect::ProviderSession;
use http::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_LENGTH, SEC_WEBSOCKET_PROTOCOL, UPGRADE};
use http::{HeaderMap, HeaderValue, Uri};
use quorate_dialect::ClientApi;
use quorate_dialect::operations::realtime;
use quorate_dialect::wire::InvalidRequest;
use quorate_rules::internal::Purpose;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// The prefix of the subprotocol in which browsers send a key, since their WebSockets cannot set headers.
const KEY_IN_PROTOCOL: &str = "openai-insecure-api-key.";
const OPENAI_BETA: &str = "openai-beta";
/// A client completes the upgrade at once, or never.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(10);
/// Most events have a few kilobytes.
const READ_BUFFER_BYTES: usize = 16 << 10;

/// The query. Other parameters are rejected, because they ask for another kind of session.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Parameters {
    model: String,
}

pub(super) async fn open(State(services): State<Arc<Services>>, mut request: Request) -> Response {
    copy_key_from_protocol(request.headers_mut());
    let Services { node, limits, admission, targets, .. } = &*services;
    let Accepted { mut exchange, responder, request } =
        accept(node, Kind::Realtime, ClientApi::OpenAi, request);
    let admitted = async {
        let request = authenticate(&admission.keys, limits, &mut exchange, without_body(request?)).await?;
        let (request, upgrade) = parse(&services, request).await?;
        let request =
            authorize(admission, &targets.reasoning_origins, &mut exchange, Purpose::Turn, request).await?;
        Ok::<_, RequestError>((request, upgrade))
    };
    let (mut request, upgrade) = match admitted.await {
        Ok(admitted) => admitted,
        Err(error) => return responder.respond(finish(exchange, error.into())).await,
    };
    // The beta API has its settings in other fields, which the gateway does not check for paid features.
    request.forwarded_headers.remove(OPENAI_BETA);
    let (mut client, response) = Client::new();
    detach(async move {
        let outcome = run(&services, &mut exchange, request, upgrade, &mut client).await;
        client.respond(finish(exchange, outcome));
    });
    responder.respond_when_ready(response).await
}

/// Removes the body, which a handshake does not need, whatever its headers declare.
fn without_body(mut request: Request) -> Request {
    request.headers_mut().remove(CONTENT_LENGTH);
    request.headers_mut().remove(CONTENT_ENCODING);
    request.map(|_| Body::empty())
}

/// Reads the upgrade, the options and the model. A session has no timeout of its own at this point.
async fn parse(
    services: &Services,
    Authenticated { key, mut head, body }: Authenticated,
) -> Result<(Parsed, WebSocketUpgrade), RequestError> {
    let no_websocket =
        |_| RequestError::InvalidHeader { name: UPGRADE, takes: "websocket, at this endpoint" };
    let upgrade = WebSocketUpgrade::from_request_parts(&mut head, &()).await.map_err(no_websocket)?;
    let options = RequestOptions::read(&head.headers, &services.limits)?;
    let inference = Inference::Turn(Turn::opening(model(&head.uri)?));
    Ok((
        Parsed {
            key,
            head,
            body,
            options,
            directives: None,
            inference,
            native: None,
            native_call: None,
            stored_at: None,
        },
        upgrade,
    ))
}

/// Connects to a provider, upgrades the client's connection, and runs the session to its end.
async fn run(
    services: &Arc<Services>,
    exchange: &mut Exchange,
    mut request: Box<Admitted>,
    upgrade: WebSocketUpgrade,
    client: &mut Client,
) -> Outcome {
    let plan = plan(services, &request, exchange);
    let connected =
        Box::pin(try_targets(&mut DispatchState::new(services, exchange, &mut request, client), plan)).await;
    drop(request);
    let provider: ProviderSession = match connected {
        Ok(provider) => provider,
        Err(outcome) => return outcome,
    };
    exchange.is_stream = true;
    let (sender, socket) = oneshot::channel();
    let upgrade = upgrade.protocols([realtime::PATH]).read_buffer_size(READ_BUFFER_BYTES);
    let upgrade = upgrade.max_message_size(services.limits.body_bytes_max);
    // A socket that arrives after the timeout is dropped, which closes it.
    let mut response = upgrade.on_upgrade(move |socket| async move { drop(sender.send(socket)) });
    if services.shows_details {
        serving_details::add_target(response.headers_mut(), &provider.terms.target.model.spec);
    }
    let status = response.status();
    client.respond(response);
    exchange.skip_wait();
    let Ok(Ok(socket)) = tokio::time::timeout(UPGRADE_TIMEOUT, socket).await else {
        return Outcome::client_gone();
    };
    Box::pin(relay::run(services, exchange, provider, socket)).await;
    Outcome::streamed(status)
}

fn model(uri: &Uri) -> Result<String, RequestError> {
    let query = Query::<Parameters>::try_from_uri(uri);
    let invalid =
        InvalidRequest::WrongType { field: "model", expected: "the only query parameter: ?model=NAME" };
    query.map(|Query(Parameters { model })| model).map_err(|_| invalid.into())
}

/// Copies a key from the subprotocols to `Authorization`, unless another header already has one.
fn copy_key_from_protocol(headers: &mut HeaderMap) {
    if key_text(headers) != Err(RequestError::MissingKey) {
        return;
    }
    let lists = headers.get_all(SEC_WEBSOCKET_PROTOCOL).iter().filter_map(|value| value.to_str().ok());
    let mut keys =
        lists.flat_map(|list| list.split(',')).filter_map(|item| item.trim().strip_prefix(KEY_IN_PROTOCOL));
    let bearer = keys.next().and_then(|key| HeaderValue::from_bytes(format!("Bearer {key}").as_bytes()).ok());
    if let Some(mut bearer) = bearer {
        bearer.set_sensitive(true);
        headers.insert(AUTHORIZATION, bearer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subprotocol_key_is_used_only_without_a_header_key() {
        let key = |headers: &[(&'static str, &'static str)]| {
            let mut headers: HeaderMap = headers
                .iter()
                .map(|(name, value)| (name.parse().unwrap(), HeaderValue::from_static(value)))
                .collect();
            copy_key_from_protocol(&mut headers);
            key_text(&headers).map(str::to_owned)
        };
        let protocols = ("sec-websocket-protocol", "realtime, openai-insecure-api-key.qk_a");
        assert_eq!(key(&[protocols]).unwrap(), "qk_a");
        assert_eq!(key(&[protocols, ("x-api-key", "qk_b")]).unwrap(), "qk_b");
        assert_eq!(key(&[("sec-websocket-protocol", "realtime")]), Err(RequestError::MissingKey));
    }

    #[test]
    fn query_accepts_only_the_model() {
        let of = |query: &str| model(&format!("/v1/realtime{query}").parse().unwrap()).ok();
        assert_eq!(of("?model=a%2Fb"), Some("a/b".to_owned()));
        assert_eq!([of(""), of("?model=a&intent=transcription"), of("?call_id=c")], [None, None, None]);
    }
}
