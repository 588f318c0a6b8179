//! The stages of a request. [`serve_inference`] calls all of them in order, and other endpoints call those
//! they need.
//!
//! | Stage | Produces | Job |
//! |---|---|---|
//! | [`accept`] | [`Accepted`] | Assigns an id, counts the request as in flight, checks for a drain |
//! | [`authenticate`] | [`Authenticated`] | Checks the key, claims memory, reads the body, checks the key again |
//! | [`parse`] | [`Parsed`] | Decodes the options and the body, and expands the prompt template and item references |
//! | [`authorize`] | `Admitted` | Finds the route, the attribution and the budgets |
//! | [`run_input_guardrails`] | `Screened` | Runs the input guardrails |
//! | [`cache`] | `Cached` | Serves a cached response, or waits for an identical request |
//! | [`deduplicate`] | `IdempotencyRecord` | Replays a duplicate, or claims its `Idempotency-Key` |
//! | [`learn`] | `LearnedRequest` | Chooses the first target of a learned route, and later has a sample judged |
//! | [`dispatch`] | `ProviderResponse` | Per target: reserves, sends, and awaits the first content |
//! | [`relay`] | `Outcome` | Streams the response to the client and settles it |
//! | [`finish`] | the response | Reports the request in metrics, the log and its record |
//!
//! [`respond`] then converts the response to the client's format, runs the output guardrails and fills the cache,
//! in the connection's task.

mod accept;
mod authenticate;
mod authorize;
pub(crate) mod batch_line;
mod cache;
mod deduplicate;
pub(crate) mod dispatch;
mod finish;
pub(crate) mod learn;
mod owner_store;
mod parse;
mod provider_response;
mod relay;
pub(crate) mod request_limits;
pub(crate) mod respond;
pub(crate) mod response_headers;
mod run_input_guardrails;
mod services;
pub(crate) mod stored_items;
pub(crate) mod stored_values;

pub(crate) use accept::{Accepted, accept};
pub(crate) use authenticate::{Authenticated, authenticate, discard};
pub(crate) use authorize::authorize;
pub(crate) use finish::{ExchangeGuard, finish, job_record};
pub(crate) use parse::{Parsed, parse, read_directives};
pub(crate) use run_input_guardrails::screen;
pub(crate) use services::Services;

use crate::drain::detach;
use crate::request::{Client, Endpoint, Kind};
use axum::extract::Request;
use axum::response::Response;
use cache::Cached;
use deduplicate::deduplicate;
use dispatch::dispatch;
use learn::LearnedRequest;
use quorate_rules::internal::Purpose;
use relay::relay;
use std::sync::Arc;

/// Serves a request to a model, from its arrival to its response.
pub(crate) async fn serve_inference(
    services: Arc<Services>,
    endpoint: Endpoint,
    request: Request,
) -> Response {
    let Services { node, limits, admission, targets, .. } = &*services;
    let Accepted { mut exchange, mut responder, request } =
        accept(node, Kind::Inference(endpoint.operation), endpoint.api, request);
    let admitted = async {
        let request = authenticate(&admission.keys, limits, &mut exchange, request?).await?;
        let request = parse(&services, &endpoint, &mut exchange, request).await?;
        let request =
            authorize(admission, &targets.reasoning_origins, &mut exchange, Purpose::Request, request)
                .await?;
        responder.store_items(&services, &exchange, &request);
        screen(&services, &endpoint, &mut exchange, request).await
    };
    let (mut request, guardrails) = match admitted.await {
        Ok(screened) => screened,
        Err(error) => return responder.respond(finish(exchange, error.into())).await,
    };
    responder.enable_keep_alive(limits, &mut request);
    responder.capture_bodies(&services, &mut exchange, &mut request);
    let (fill, early_outcome) = match cache::look_up(&services, &endpoint, &mut exchange, &mut request).await
    {
        Ok(Cached::Miss(fill)) => (fill, None),
        Ok(Cached::Hit(response)) => (None, Some(response.into())),
        Err(error) => (None, Some(error.into())),
    };
    // The semantic cache keeps the request until the response is stored.
    let drops_body = exchange.is_stream && fill.is_none();
    responder.take_on(&services, (&mut exchange, &request.payer), guardrails, fill);
    if let Some(outcome) = early_outcome {
        return responder.respond(finish(exchange, outcome)).await;
    }

    // One task owns the reservation from here on. A client that disconnects must not cancel it, because the
    // provider keeps billing.
    let (mut client, response) = Client::new();
    detach(async move {
        let outcome = async {
            let record =
                deduplicate(&services.deduplicator, &mut exchange, &mut request, &mut client).await?;
            let mut learned = LearnedRequest::begin(&services, &exchange, &mut request, &mut client);
            // Boxed, so that an open stream does not keep the largest future.
            let response = Box::pin(dispatch(&services, &mut exchange, request, &mut client)).await;
            learned.iter_mut().for_each(|learned| learned.dispatched(&services, &mut exchange));
            if let (true, Some(memory)) = (drops_body, &mut exchange.memory) {
                memory.release_body();
            }
            let mut outcome = relay(&services.relay(), &mut exchange, response, record, &mut client).await;
            if let Some(learned) = learned {
                learned.relayed(&services, &exchange, &mut outcome).await;
            }
            Ok(outcome)
        };
        let (Ok(outcome) | Err(outcome)) = outcome.await;
        // A stream was already sent by `relay`, so this only delivers a buffered response or an error.
        client.respond(finish(exchange, outcome));
    });
    responder.respond_when_ready(response).await
}
