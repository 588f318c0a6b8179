//! Follows a routing plan: tries one target after another, waits between retries, and moves on to fallback
//! routes.

use super::attempt::attempt;
use super::hedge_leg_coordination::HedgeLeg;
use super::no_target_error;
use super::routing_inputs::plan;
use super::state::DispatchState;
use super::unknown_model::UnknownModel;
use super::wait_in_background;
use crate::error::{RequestError, discourage_retry};
use crate::pipeline::provider_response::ProviderResponse;
use crate::request::{BackgroundWait, Charged, FailedAttempt, Outcome};
use axum::response::{IntoResponse, Response};
use quorate_routing::{AttemptFailure, Cause, GiveUp, Plan, Step};
use std::time::Duration;

/// What a target gives a request: a response, or a realtime session.
pub(crate) trait Served: Sized + Send {
    /// Tries the target at this index of the route. Queues at most `wait` for the target's own budgets.
    fn attempt(
        state: &mut DispatchState<'_>,
        index: usize,
        wait: Duration,
    ) -> impl Future<Output = Result<Self, FailedAttempt>> + Send;
}

impl Served for ProviderResponse {
    #[inline]
    fn attempt(
        state: &mut DispatchState<'_>,
        index: usize,
        wait: Duration,
    ) -> impl Future<Output = Result<Self, FailedAttempt>> + Send {
        attempt(state, index, wait)
    }
}

/// The errors of a request's targets so far. The client gets the first of them that exists.
#[derive(Default)]
struct Errors {
    last: Option<Response>,
    /// An account cannot decrypt the request, or a model is smaller than another. It is reported only if no
    /// target that might take the request is left.
    mismatch: Option<Response>,
    /// A provider does not know its model. That must not hide an error after which the client may retry.
    unknown_model: Option<Response>,
}

/// Tries the plan's targets until one succeeds.
///
/// # Errors
/// The outcome holds the last failure, a rejection, or the client's disconnect.
pub(crate) async fn try_targets<T: Served>(state: &mut DispatchState<'_>, plan: Plan) -> Result<T, Outcome> {
    follow(state, plan).await.map_err(|mut outcome| {
        state.request.refused_part.inspect(|part| _ = outcome.response.extensions_mut().insert(*part));
        // An SDK's automatic retry could be billed a second time.
        if state.exchange.charged != Charged::NOTHING {
            discourage_retry(outcome.response.headers_mut());
        }
        outcome
    })
}

async fn follow<T: Served>(state: &mut DispatchState<'_>, mut plan: Plan) -> Result<T, Outcome> {
    let services = state.services;
    let mut errors: Option<Box<Errors>> = None;
    loop {
        if state.client.is_gone() && state.request.was_sent {
            // Another attempt would be billed, and its response discarded.
            return Err(Outcome::client_gone());
        }
        let started = services.node.now();
        match plan.next_step(&services.targets.retry_budget) {
            Step::Send(index) => match T::attempt(state, index, plan.queue_timeout()).await {
                Ok(response) => return Ok(response),
                Err(FailedAttempt::Target { failure, mut response, charged }) => {
                    state.exchange.add_charge(charged);
                    let is_passed_over = record_failure(state, &mut plan, failure, &response);
                    if may_have_run(failure.cause, charged) && state.request.has_side_effects(&services.node)
                    {
                        discourage_retry(response.headers_mut());
                        return Err(response.into());
                    }
                    errors.get_or_insert_default().add(&plan, (failure.cause, is_passed_over), response);
                    state.exchange.skip_wait();
                }
                Err(FailedAttempt::HeldBack(cooldown)) => {
                    services.node.metrics.attempt_held_back();
                    plan.waited(services.node.now().since(started));
                    plan.held_back(cooldown);
                }
                // The plan comes back to this target if the other leg fails there.
                Err(FailedAttempt::TakenByOtherLeg) => plan.defer(),
                Err(FailedAttempt::Rejected(error)) => return Err(error.into()),
                Err(FailedAttempt::Abandoned { charged }) => {
                    state.exchange.add_charge(charged);
                    return Err(if state.client.is_gone() {
                        Outcome::client_gone()
                    } else {
                        RequestError::CutOff.into()
                    });
                }
            },
            Step::Wait(pause) => tokio::select! {
                () = tokio::time::sleep(pause.min(state.exchange.deadline.since(started))) => state.exchange.skip_wait(),
                () = state.client.gone() => return Err(Outcome::client_gone()),
            },
            Step::GiveUp(reason) => {
                if Box::pin(extend(state, &mut plan, reason)).await? {
                    continue;
                }
                if state.leg.is_some() && state.client.is_gone() {
                    return Err(Outcome::client_gone());
                }
                let last = errors.and_then(|errors| errors.for_client(reason));
                let error = || {
                    no_target_error::error(&services.targets.models, state.request, reason).into_response()
                };
                return Err(last.unwrap_or_else(error).into());
            }
        }
    }
}

impl Errors {
    fn add(&mut self, plan: &Plan, (cause, is_passed_over): (Cause, bool), response: Response) {
        let is_unsent = matches!(cause, Cause::Unsuited | Cause::Unusable);
        if cause == Cause::OtherAccount || (is_passed_over && cause == Cause::TooLong) {
            self.mismatch.get_or_insert(response);
        } else if is_passed_over {
            self.unknown_model.get_or_insert(response);
        } else if !(cause.is_auth_rejection() || (is_unsent && self.mismatch.is_some())) {
            // An error about the gateway's own credentials is never passed on.
            self.last = self.last.take().filter(|_| plan.keeps_earlier_error()).or(Some(response));
        }
    }

    fn for_client(self, reason: GiveUp) -> Option<Response> {
        let is_none_left = !matches!(reason, GiveUp::CoolingDown(_) | GiveUp::CredentialsRefused);
        self.last.or(self.mismatch.or(self.unknown_model).filter(|_| is_none_left))
    }
}

/// Returns whether a provider may have run a failed request's tools. It sends 503 and 529 before it starts,
/// and Cloudflare sends 521 to 523, 525 and 526 without a connection to it.
fn may_have_run(cause: Cause, charged: Charged) -> bool {
    let is_midway = matches!(cause, Cause::Status(status @ 500..) | Cause::ErrorInside(Some(status @ 500..))
        if !matches!(status, 501 | 503 | 521..=523 | 525 | 526 | 529));
    is_midway || cause == Cause::ErrorInside(None) || charged != Charged::NOTHING
}

/// Counts a target's failure, and reports it to the plan. Returns whether the plan passes over the target,
/// because its model is unknown or smaller than another.
fn record_failure(
    state: &DispatchState<'_>,
    plan: &mut Plan,
    failure: AttemptFailure,
    response: &Response,
) -> bool {
    state.services.node.metrics.attempt_failed(failure.cause);
    let (models, request) = (&state.services.targets.models, &*state.request);
    let stored = |index| models.stored(request.route.spec.models().nth(index)?);
    let is_passed_over = if let Some(UnknownModel { is_made_up }) = response.extensions().get() {
        let is_wildcard = |index| stored(index).is_some_and(|model| model.spec.is_wildcard());
        plan.model_unknown(failure.has_spare, |index| !is_made_up || is_wildcard(index));
        true
    } else if failure.cause == Cause::TooLong && request.inference.as_chat().is_some() {
        plan.too_long(|index| {
            Some(models.complete(&stored(index)?, request.wildcard_name())?.spec.context_tokens)
        })
    } else {
        plan.failed(failure);
        false
    };
    if request.route.spec.fall_back_on_any_error && failure.is_final() && !is_passed_over {
        // Such a failure is otherwise not logged, because the client sees it.
        let (label, cause) = (&state.exchange.label, failure.cause);
        tracing::warn!(
            request = label.request(),
            key = label.key(),
            route = label.route(),
            ?cause,
            "provider returned an error"
        );
    }
    if !state.exchange.attempts.is_empty() && state.is_too_late_to_retry() {
        plan.too_late();
    }
    is_passed_over
}

/// Finds more to try for a plan that has given up: the client's next fallback route, the hedge's target, or the
/// same route again once a background request has waited for capacity.
async fn extend(state: &mut DispatchState<'_>, current: &mut Plan, reason: GiveUp) -> Result<bool, Outcome> {
    let is_useless = matches!(reason, GiveUp::Useless(_));
    if !is_useless && switch_to_next_route(state) {
        state.request.payer.background_wait().into_iter().for_each(BackgroundWait::forget_targets);
        *current = plan(state.services, state.request, state.exchange);
        return Ok(true);
    }
    if let Some(leg) = state.leg {
        let resumes = leg.resume_with_hedge_target(current, state.client).await;
        state.exchange.skip_wait();
        if resumes {
            return Ok(!state.is_too_late_to_retry());
        }
    }
    // A new plan would pay the hedge's target a second time.
    if is_useless || state.leg.is_some_and(HedgeLeg::was_hedge_charged) {
        return Ok(false);
    }
    match wait_in_background::wait(state).await {
        Ok(true) if !state.leg.is_some_and(HedgeLeg::was_hedge_charged) => {
            state.request.may_use_cheaper = true;
            state.exchange.credentials.clear();
            *current = plan(state.services, state.request, state.exchange);
            Ok(true)
        }
        Ok(_) => Ok(false),
        Err(FailedAttempt::Rejected(error)) => Err(error.into()),
        Err(_) => Err(Outcome::client_gone()),
    }
}

/// Moves to the next route in the request's `models`, skipping those that were deleted meanwhile.
fn switch_to_next_route(state: &mut DispatchState<'_>) -> bool {
    let request = &mut *state.request;
    while let Some(name) =
        request.preferences.as_mut().and_then(|preferences| preferences.fallback_routes.pop_front())
    {
        if let Ok(route) = state.services.admission.keys.route(&request.payer.key, name.as_str()) {
            request.switch_route(name, route);
            state.exchange.set_attribution(&request.payer.attribution);
            return true;
        }
    }
    false
}
