//! Makes one attempt at one target.

use super::apply_parameters;
use super::embed_in_parts::{embed_in_parts, parts_for};
use super::fetch_media;
use super::hedge_leg_coordination::ModelLock;
use super::refused_limits;
use super::reserve_and_send::send;
use super::resolve_target::{begin_attempt, resolve_target};
use super::settle_failure::{InvalidSignature, RejectedFormat};
use super::state::DispatchState;
use crate::error::RequestError;
use crate::pipeline::provider_response::ProviderResponse;
use crate::request::{Admitted, FailedAttempt, Inference, RefusedLimits};
use axum::response::Response;
use std::time::Duration;

/// Tries the target at this index of the route. Queues at most `capacity_wait` for the target's own budgets.
///
/// If the provider rejects something that the client cannot correct, the request is sent once more without it.
pub(super) async fn attempt(
    state: &mut DispatchState<'_>,
    index: usize,
    capacity_wait: Duration,
) -> Result<ProviderResponse, FailedAttempt> {
    state.unsupported_parameters.clear();
    let output_min = state.request.options.output_tokens_min;
    loop {
        let n_dropped = state.unsupported_parameters.len();
        match try_target(state, index, capacity_wait).await {
            Err(FailedAttempt::Target { response, charged, .. })
                if state.unsupported_parameters.len() > n_dropped
                    || repair(state.request, &response)
                    || refused_limits::note(state, &response) =>
            {
                state.exchange.add_charge(charged);
                // The credential was not at fault.
                state.exchange.credentials.pop();
                state.exchange.skip_wait();
            }
            // The lease ended just before the first byte. The next try waits for it, and repeats admission.
            Err(FailedAttempt::Rejected(RequestError::NotFresh))
                if std::mem::take(&mut state.was_withheld) && !state.request.payer.is_shadow =>
            {
                state.exchange.credentials.pop();
                state.exchange.attempts.last_mut().into_iter().for_each(|last| last.is_continued = true);
            }
            result => {
                // The next target may take the limits that this one has refused.
                state.request.refused_limits = RefusedLimits::default();
                state.request.options.output_tokens_min = output_min;
                return result;
            }
        }
    }
}

/// Removes from the request what the provider rejected. Returns whether that changed the request.
fn repair(request: &mut Admitted, rejection: &Response) -> bool {
    match &mut request.inference {
        // The gateway chose the transcript's format, to get its usage.
        Inference::Form(form) => {
            rejection.extensions().get::<RejectedFormat>().is_some() && form.keep_transcript_format()
        }
        // A signature of earlier reasoning stays in the client's history, so every later turn would fail too.
        Inference::Chat(_) | Inference::NonChat(_) | Inference::Turn(_) => {
            rejection.extensions().get::<InvalidSignature>().is_some()
                && !std::mem::replace(&mut request.drops_signatures, true)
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
    if fetch_media::is_needed(state.request, &target) {
        Box::pin(fetch_media::apply(state, &target)).await?;
    }
    apply_parameters::apply(state.exchange.api, state.request, &target, &state.unsupported_parameters)?;
    begin_attempt(state, &mut target).map_err(FailedAttempt::HeldBack)?;
    let response = match parts_for(state, &target) {
        None => send(state, target, capacity_wait).await?,
        Some(parts) => Box::pin(embed_in_parts(state, (index, target), parts, capacity_wait)).await?,
    };
    model_lock.into_iter().for_each(ModelLock::keep);
    Ok(response)
}
