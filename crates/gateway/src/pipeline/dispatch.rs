//! The stage that gets a response from one of the route's targets, with retries, fallbacks, hedges and
//! shadows.

mod attempt;
pub(crate) mod classify_failure;
mod embed_in_parts;
mod failover;
mod hedge;
mod hedge_leg_coordination;
pub(crate) mod no_target_error;
mod read_response;
mod reserve_and_send;
mod reserve_with_any_credential;
mod resolve_target;
mod routing_inputs;
pub(crate) mod settle_failure;
mod shadow;
mod state;

pub(crate) use failover::record_failure;
pub(crate) use reserve_with_any_credential::reserve_with_any_credential;
pub(crate) use routing_inputs::plan;
pub(crate) use state::DispatchState;

use super::provider_response::ProviderResponse;
use super::response_headers::{rate_limit, serving_details};
use super::services::Services;
use crate::request::{Admitted, Client, Exchange, Outcome};
use crate::telemetry::Phase;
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
    mut request: Box<Admitted>,
    client: &mut Client,
) -> Result<ProviderResponse, Outcome> {
    let plan = plan(services, &request, exchange);
    exchange.end_phase(Phase::Parse);
    // An idempotency record stores the response of exactly one attempt.
    let hedge_delay = request.route.spec.hedge.filter(|_| request.idempotency_key.is_none());
    let mut state = DispatchState::new(services, exchange, &mut request, client);
    let mut response = match hedge_delay.zip(plan.of_second()) {
        None => failover::try_targets(&mut state, plan).await?,
        Some((delay, hedge_plan)) => {
            Box::pin(hedge::race(&mut state, plan, hedge_plan, delay.into())).await?
        }
    };
    rate_limit::add(response.headers_mut(), &services.node, &request.payer.budgets);
    if services.shows_details {
        serving_details::add_remaining(response.headers_mut(), &services.node, &request.payer.budgets);
    }
    shadow::send_if_sampled(services, exchange, &request);
    Ok(response)
}
