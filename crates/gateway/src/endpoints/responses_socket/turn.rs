//! Runs one `response.create` through the pipeline, and relays its stream as events.

use super::closing::Closing;
use super::connection::Connection;
use crate::error::{ErrorCode, RequestError};
use crate::memory_budget::MemoryClaim;
use crate::pipeline::serve_inference;
use crate::request::Endpoint;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::StreamExt as _;
use http::{HeaderName, HeaderValue, StatusCode};
use quorate_catalog::StoredObjectRef;
use quorate_dialect::internal::{History, SocketRequest, TurnEvents, socket_error};
use quorate_dialect::wire::{ErrorBody, ErrorKind};
use quorate_dialect::{ClientApi, Operation};
use quorate_gateway_replica::log_time;
use std::sync::Arc;

/// Runs a turn, which ends with exactly one last event. Returns a reason if no later turn can succeed.
///
/// Dropping the future is a disconnect, which the pipeline settles as it does any other.
pub(super) async fn run(
    connection: &Connection,
    mut request: Box<SocketRequest>,
    mut memory: MemoryClaim,
) -> Option<Closing> {
    let failure = match expand(connection, &mut request, &mut memory) {
        Ok((body, history)) => respond(connection, &request, (body, history), memory).await?,
        Err(failure) => *failure,
    };
    let (head, body) = failure.into_parts();
    let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let shown = head.headers.iter().filter(|(name, _)| !name.as_str().starts_with("content-"));
    let headers: Vec<_> =
        shown.filter_map(|(name, value)| Some((name.as_str(), value.to_str().ok()?))).collect();
    connection.send(socket_error(head.status.as_u16(), &body, &headers, request.lane.as_deref())).await;
    (head.status == StatusCode::UNAUTHORIZED).then_some(Closing::Unauthorized)
}

/// Returns the body of the request, with the turns that only this connection has.
fn expand(
    connection: &Connection,
    request: &mut SocketRequest,
    memory: &mut MemoryClaim,
) -> Result<(Bytes, History), Box<Response>> {
    let not_found = || {
        let message = "this connection does not have the previous response: send the whole input instead";
        let error =
            ErrorBody::new(ErrorKind::InvalidRequestError, message).with_param("previous_response_id");
        Box::new(failure(StatusCode::BAD_REQUEST, &error.with_code("previous_response_not_found")))
    };
    let earlier = match request.previous.as_deref().map(|id| (id, connection.find(&request.lane, id))) {
        Some((_, Some(latest))) => Some(latest.history.ok_or_else(not_found)?),
        Some((id, None)) if StoredObjectRef::provider_id_in(id).is_none() => return Err(not_found()),
        // The pipeline checks the owner of a stored response.
        Some((_, None)) | None => None,
    };
    let earlier = earlier.as_deref().map(|(history, _)| history);
    let bytes = request.bytes() + earlier.map_or(0, History::bytes);
    memory.cover_copy(bytes).map_err(|error| Box::new(error.into_response()))?;
    Ok(request.take_body(earlier))
}

/// Sends the events of the response. Returns the error response if the client still needs its last event.
async fn respond(
    connection: &Connection,
    request: &SocketRequest,
    (body, history): (Bytes, History),
    memory: MemoryClaim,
) -> Option<Response> {
    let (services, mut reader, mut memory) =
        (&connection.services, TurnEvents::new(request, history), Some(memory));
    let mut keep = |reader: &mut TurnEvents<'_>| {
        // The client may continue a response as soon as it has the last event.
        if let Some(unstored) = reader.take_unstored() {
            drop(memory.take());
            connection.keep(&request.lane, unstored);
        }
    };
    if request.is_warm_up {
        drop(body);
        let events = match warm_up(connection, &mut reader).await {
            Ok(events) => events,
            Err(error) => return Some(error.into_response()),
        };
        keep(&mut reader);
        send_all(connection, events).await;
        return None;
    }
    let endpoint = Endpoint::new(ClientApi::Responses, Operation::Chat);
    let http_request = http_request(connection, request, body);
    let response = Box::pin(serve_inference(Arc::clone(services), endpoint, http_request)).await;
    if !response.status().is_success() {
        return Some(response);
    }
    let mut chunks = response.into_body().into_data_stream();
    while let Some(Ok(chunk)) = chunks.next().await {
        let events = reader.feed(chunk);
        keep(&mut reader);
        send_all(connection, events).await;
    }
    let error = ErrorBody::new(ErrorKind::ServerError, "the response was interrupted");
    let error = error.with_code(ErrorCode::ProviderUnreachable.as_str());
    (!reader.has_ended()).then(|| failure(StatusCode::BAD_GATEWAY, &error))
}

/// Answers a warm-up. Nothing leaves the node, and the turn that continues it is checked as a whole.
async fn warm_up(connection: &Connection, reader: &mut TurnEvents<'_>) -> Result<Vec<String>, RequestError> {
    let (node, keys) = (&connection.services.node, &connection.services.admission.keys);
    keys.authenticate_first(&connection.head.headers).await?;
    let id = format!("resp_{:016x}{:016x}", node.replica.boot().get(), node.next_request_number());
    Ok(reader.warm_up(&id, log_time(&*node.replica, &*node.clock).millis() / 1_000))
}

fn http_request(connection: &Connection, request: &SocketRequest, body: Bytes) -> Request {
    let mut head = connection.head.clone();
    for (name, value) in &request.headers {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::from_bytes(value.as_bytes()))
        {
            head.headers.insert(name, value);
        }
    }
    Request::from_parts(head, Body::from(body))
}

async fn send_all(connection: &Connection, events: Vec<String>) {
    for event in events {
        connection.send(event).await;
    }
}

fn failure(status: StatusCode, error: &ErrorBody) -> Response {
    (status, error.to_bytes()).into_response()
}
