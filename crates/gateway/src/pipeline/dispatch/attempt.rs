//! Makes one attempt at one target.

use super::embed_in_parts::{embed_in_parts, parts_for};
use super::hedge_leg_coordination::ModelLock;
use super::reserve_and_send::send;
use super::resolve_target::{begin_attempt, resolve_target};
use super::state::DispatchState;
use crate::pipeline::provider_response::ProviderResponse;
use crate::request::FailedAttempt;
use std::time::Duration;

/// Tries the target at this index of the route. Queues at most `capacity_wait` for the target's own budgets.
pub(super) async fn attempt(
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
