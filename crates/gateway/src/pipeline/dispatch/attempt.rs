//! Makes one attempt at one target.

use super::embed_in_parts::{embed_in_parts, parts_for};
use super::hedge_leg_coordination::ModelLock;
use super::reserve_and_send::send;
use super::resolve_target::{begin_attempt, resolve_target};
use super::settle_failure::InvalidSignature;
use super::state::DispatchState;
use crate::pipeline::provider_response::ProviderResponse;
use crate::request::FailedAttempt;
use std::time::Duration;

/// Tries the target at this index of the route. Queues at most `capacity_wait` for the target's own budgets.
///
/// If the provider rejects a signature of earlier reasoning, the request is sent once more without any. The
/// signature stays in the client's history, so every later turn would fail too.
pub(super) async fn attempt(
    state: &mut DispatchState<'_>,
    index: usize,
    capacity_wait: Duration,
) -> Result<ProviderResponse, FailedAttempt> {
    loop {
        match try_target(state, index, capacity_wait).await {
            Err(FailedAttempt::Target { response, charged, .. })
                if response.extensions().get::<InvalidSignature>().is_some()
                    && !state.request.drops_signatures =>
            {
                state.request.drops_signatures = true;
                state.exchange.add_charge(charged);
                // The credential was not at fault.
                state.exchange.credentials.pop();
                state.exchange.skip_wait();
            }
            result => return result,
        }
    }
}

async fn try_target(
    state: &mut DispatchState<'_>,
    index: usize,
    capacity_wait: Duration,
) -> Result<ProviderResponse, FailedAttempt> {
    let mut target = resolve_target(state, index).await?;
    let model_lock = match state.leg {
        Some(leg) => Some(leg.lock_model(&target.model.spec.name).ok_or(FailedAttempt::TakenByOtherLeg)?),
        None => None,
    };
    begin_attempt(state, &mut target).map_err(FailedAttempt::HeldBack)?;
    let response = match parts_for(state, &target) {
        None => send(state, target, capacity_wait).await?,
        Some(parts) => Box::pin(embed_in_parts(state, (index, target), parts, capacity_wait)).await?,
    };
    model_lock.into_iter().for_each(ModelLock::keep);
    Ok(response)
}
