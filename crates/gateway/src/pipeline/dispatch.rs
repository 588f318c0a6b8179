//! The stage that gets a response from one of the route's targets, with retries, fallbacks, hedges and
//! shadows.

pub(super) mod apply_parameters;
mod attempt;
mod child;
pub(crate) mod classify_failure;
mod embed_in_parts;
mod endpoint_options;
mod failover;
mod fetch_media;
mod hedge;
mod hedge_leg_coordination;
mod late_response;
pub(crate) mod no_target_error;
mod open_background_job;
mod read_response;
mod refused_limits;
mod reserve_and_send;
mod reserve_with_any_credential;
mod resolve_target;
mod routing_inputs;
pub(crate) mod settle_failure;
mod shadow;
mod state;
mod unknown_model;
pub(crate) mod wait_in_background;

pub(super) use child::{copy_for_model, run_child};
pub(crate) use failover::{Served, try_targets};
pub(crate) use reserve_and_send::record_target_failure;
pub(crate) use reserve_with_any_credential::reserve_with_any_credential;
pub(crate) use resolve_target::{begin_attempt, resolve_target};
pub(crate) use routing_inputs::plan;
pub(crate) use state::DispatchState;

use super::provider_response::ProviderResponse;
use super::response_headers::{X_MAX_TOOL_CALLS, rate_limit, serving_details};
use super::run_input_guardrails::Screened;
use super::services::Services;
use crate::request::{Admitted, Client, Exchange, Outcome};
use crate::telemetry::Phase;
use http::HeaderMap;
use quorate_catalog::Route;
use std::sync::Arc;

/// Tries the route's targets until one succeeds.
///
/// The request is dropped on return, so a client that has its buffered response finds its permits free again.
///
/// # Errors
/// Every target failed, the request was rejected, or the client disconnected.
pub(super) async fn dispatch(
    services: &Arc<Services>,
    exchange: &mut Exchange,
    mut request: Screened,
    client: &mut Client,
) -> Result<ProviderResponse, Outcome> {
    let plan = plan(services, &request, exchange);
    exchange.end_phase(Phase::Parse);
    let cached_route = request.route.spec.cache.is_some().then(|| Arc::clone(&request.route));
    let mut state = DispatchState::new(services, exchange, &mut request, client);
    let mut response = hedge::try_or_race(&mut state, plan).await?;
    rate_limit::add(response.headers_mut(), &services.node, &request.payer.budgets);
    if services.shows_details {
        serving_details::add_remaining(response.headers_mut(), &services.node, &request.payer.budgets);
    }
    if let Some(route) = cached_route {
        note_quality(exchange, (&route, &request), response.headers_mut());
    }
    shadow::send_if_sampled(services, exchange, &request);
    Ok(response)
}

/// Notes what the cache needs to know of a response that this client's budget or fallbacks have shaped.
fn note_quality(exchange: &mut Exchange, (route, request): (&Route, &Admitted), headers: &HeaderMap) {
    let model = exchange.attempts.last().and_then(|attempt| attempt.model.as_ref());
    let is_cheaper = model.is_some_and(|model| route.spec.fallbacks.budget.contains(&model.spec.name));
    exchange.notes().is_substitute =
        is_cheaper || request.route.spec.name != route.spec.name || headers.contains_key(X_MAX_TOOL_CALLS);
}
