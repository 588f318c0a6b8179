//! The beginning of a session: finds a provider that takes it, and has it promise not to answer by itself. Until then another one can be tried.

use super::state::is_counted;
use crate::billing::AttemptReservation;
use crate::error::RequestError;
use crate::pipeline::Services;
use crate::pipeline::dispatch::{
    DispatchState, failure, no_target, plan, record_failure, reserve_with_any_credential,
};
use crate::request::{Admitted, AttemptSummary, Charged, Exchange, FailedAttempt, Outcome};
use crate::targets::Target;
use axum::response::IntoResponse;
use bytes::Bytes;
use http::HeaderMap;
use quorate_dialect::Untranslatable;
use quorate_dialect::openai::{ProviderError, read_answer};
use quorate_dialect::realtime::{self, Conversation, Extras};
use quorate_routing::{Cause, Step};
use quorate_upstream::{AttemptError, Connected, Hearing, Reply, Saying};
use quorate_wallet::Cost;
use std::time::Duration;

/// A provider that has begun a session.
pub(super) struct Partner {
    pub(super) target: Target,
    pub(super) conversation: Conversation,
    /// Its first event, which the client is to see, too.
    pub(super) created: String,
    pub(super) saying: Saying,
    pub(super) hearing: Hearing,
}

/// Tries the route's targets until one starts a session.
pub(super) async fn find_partner(state: &mut DispatchState<'_>) -> Result<Partner, Outcome> {
    let services = state.services;
    let (mut plan, mut last) = (plan(services, state.request, state.exchange), None);
    while !state.client.is_gone() {
        let started = services.node.now();
        match plan.next_step(&services.targets.retry_budget) {
            Step::Send(index) => match begin_at(state, index, plan.leisure()).await {
                Ok(partner) => return Ok(partner),
                Err(FailedAttempt::Target { failure, response, .. }) => {
                    record_failure(state, &mut plan, failure);
                    if !failure.cause.refuses_us() {
                        last = Some(response);
                    }
                }
                Err(FailedAttempt::HeldBack(cooldown)) => {
                    services.node.metrics.attempt_held_back();
                    plan.waited(services.node.now().since(started));
                    plan.held_back(cooldown);
                }
                Err(FailedAttempt::TakenByOtherLeg) => plan.put_off(),
                Err(FailedAttempt::Rejected(error)) => return Err(error.into()),
                Err(FailedAttempt::Abandoned { .. }) => break,
            },
            Step::Wait(pause) => tokio::time::sleep(pause).await,
            Step::GiveUp(reason) => {
                let error =
                    || no_target::error(&services.targets.models, state.request, reason).into_response();
                return Err(last.unwrap_or_else(error).into());
            }
        }
        state.exchange.skip_wait();
    }
    Err(Outcome::client_gone())
}

/// Starts a session with the target at this index of the route.
async fn begin_at(
    state: &mut DispatchState<'_>,
    index: usize,
    capacity_wait: Duration,
) -> Result<Partner, FailedAttempt> {
    let services = state.services;
    let (targets, node) = (&services.targets, &services.node);
    if state.request.was_sent {
        let (payer, model) = state.request.payer_and_model();
        services.admission.readmit(payer, model).await?;
    }
    let Some(mut target) = targets.resolve(state.request, index, &state.exchange.label) else {
        return Err(FailedAttempt::skipped(Cause::Unusable, RequestError::NoUsableProvider));
    };
    if !target.provider.dialect().is_openai() {
        return Err(unsuited(&target));
    }
    targets
        .health
        .begin_attempt(state.request, &mut target, state.exchange)
        .map_err(FailedAttempt::HeldBack)?;
    // The budgets must cover a first response, or the session is not worth starting. Only the permits are kept,
    // because connecting costs nothing.
    let mut reserved = reserve_with_any_credential(state, &mut target, capacity_wait).await?;
    reserved.request_slot.take().into_iter().for_each(|slot| node.funds.cancel(slot));
    node.funds.shrink(&mut reserved.reservation, &Cost::NOTHING);
    reserved.bound = Cost::NOTHING;
    state.request.was_sent = true;
    let sent_to = target.sent_at(node.now(), true);
    let mut result = shake_hands(services, state.request, target, reserved, state.exchange).await;
    match &mut result {
        Ok(_) => targets.health.record_success(&sent_to),
        Err(FailedAttempt::Target { failure, .. }) => {
            targets.health.record_failure(&sent_to, failure, &state.exchange.credentials)
        }
        Err(_) => {}
    }
    let (latency, failure) =
        (node.now().since(sent_to.at), result.as_ref().err().and_then(FailedAttempt::cause));
    state.exchange.attempts.push(AttemptSummary { model: sent_to.model, latency, failure });
    result
}

async fn shake_hands(
    services: &Services,
    admitted: &mut Admitted,
    target: Target,
    mut stake: AttemptReservation,
    exchange: &Exchange,
) -> Result<Partner, FailedAttempt> {
    let query = [("model", target.model.spec.upstream_model.as_str())];
    let headers = admitted.upstream_headers(&exchange.label);
    let socket = match target.provider.connect(target.credential.index, realtime::PATH, &query, headers).await
    {
        Ok(Connected::Socket(socket)) => socket,
        Ok(Connected::Refused(response)) => {
            let has_none = matches!(response.status.as_u16(), 404 | 405 | 426 | 501);
            if has_none || matches!(response.reply(), Reply::Answer | Reply::Unexpected) {
                services.node.funds.cancel(stake.reservation);
                return Err(unsuited(&target));
            }
            return Err(failure::error_response(services, &target, stake, *response).await);
        }
        Err(error) => return Err(failure::no_response(services, &target, stake, &error).await),
    };
    stake.permits.take_from(&mut stake.reservation, &services.node.funds);
    services.node.funds.cancel(stake.reservation);
    let extras = if is_counted(services, admitted, &target) { Extras::Refused } else { Extras::Allowed };
    let (mut saying, mut hearing) = socket.split();
    let agreed = agree(&mut saying, &mut hearing, admitted.inference.model(), extras);
    match tokio::time::timeout(target.config.spec.timeouts.first_byte.into(), agreed).await {
        Ok(Ok(Agreement::Made(conversation, created))) => {
            // Those of the target, too: only now is it sure that the session stays there.
            admitted.payer.permits = stake.permits;
            Ok(Partner { target, conversation, created, saying, hearing })
        }
        Ok(Ok(Agreement::Refused(error, event))) => {
            let said = (HeaderMap::new(), event);
            Err(failure::embedded_error(services, &target, &error, said, Charged::NOTHING))
        }
        Ok(Ok(Agreement::None)) => Err(unsuited(&target)),
        Ok(Ok(Agreement::HungUp) | Err(_)) | Err(_) => {
            let provider = target.provider.name().to_string();
            let told = RequestError::ProviderUnreachable { provider, may_have_been_charged: false };
            Err(target.failed(Cause::Broken.into(), told.into_response(), Charged::NOTHING))
        }
    }
}

/// How a session begins, or why it does not.
enum Agreement {
    /// The provider has promised not to answer by itself; with the event that began it.
    Made(Conversation, String),
    /// Its first word is an error, as OpenAI's is of a key that it does not know; with that event.
    Refused(ProviderError, Bytes),
    HungUp,
    /// It does not speak this API, or does not promise.
    None,
}

/// Hears how the session begins, and has the provider promise not to answer by itself.
async fn agree(
    saying: &mut Saying,
    hearing: &mut Hearing,
    model: &str,
    extras: Extras,
) -> Result<Agreement, AttemptError> {
    let Some(created) = hearing.hear().await? else { return Ok(Agreement::HungUp) };
    let Some(conversation) = Conversation::open(&created, model, extras) else {
        let event = Bytes::copy_from_slice(created.as_bytes());
        // The client has said nothing yet: what is invalid here may be in order at the next target.
        let error = read_answer(&event)
            .error
            .filter(|error| !matches!(error.status(), Some(400 | 404 | 422)) || error.refuses_us());
        return Ok(error.map_or(Agreement::None, |error| Agreement::Refused(error, event)));
    };
    if let Some(opening) = conversation.opening(&created) {
        saying.say(opening).await?;
        let Some(updated) = hearing.hear().await? else { return Ok(Agreement::HungUp) };
        if !conversation.is_agreed(&updated) {
            return Ok(Agreement::None);
        }
    }
    Ok(Agreement::Made(conversation, created.as_str().to_owned()))
}

/// The provider has no such sessions, or none whose cost could be bounded.
fn unsuited(target: &Target) -> FailedAttempt {
    let provider = target.provider.name().to_string();
    let source = Untranslatable::Unsupported { field: realtime::PATH };
    let told = RequestError::UnsupportedParameter { provider, source };
    target.failed(Cause::Unsuited.into(), told.into_response(), Charged::NOTHING)
}
