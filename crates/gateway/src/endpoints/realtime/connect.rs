//! Connects a realtime session to a provider, and turns off that provider's automatic responses. Until both
//! succeed, another target can be tried.

use super::session::is_counted;
use super::terms::{Terms, guardrails_of};
use crate::admission::{Permit, PermitWriter};
use crate::billing::AttemptReservation;
use crate::error::RequestError;
use crate::pipeline::Services;
use crate::pipeline::dispatch::{
    DispatchState, Served, begin_attempt, record_target_failure, reserve_with_any_credential, resolve_target,
    settle_failure,
};
use crate::request::{Charged, FailedAttempt, ProviderFault};
use crate::targets::Target;
use axum::response::IntoResponse;
use bytes::Bytes;
use http::HeaderMap;
use quorate_dialect::Untranslatable;
use quorate_dialect::chat::{ProviderError, read_response};
use quorate_dialect::internal::{SessionSettings, is_unknown_model};
use quorate_dialect::operations::realtime;
use quorate_dialect::operations::realtime::{Conversation, UnboundedPolicy};
use quorate_gateway_funds::HeldTurn;
use quorate_routing::Cause;
use quorate_rules::internal::{Purpose, session_parameters};
use quorate_upstream::{AttemptError, ResponseKind, SocketReader};
use quorate_wallet::Cost;
use std::sync::Arc;
use std::time::Duration;

/// An open session with a provider.
pub(super) struct ProviderSession {
    pub(super) terms: Arc<Terms>,
    pub(super) conversation: Conversation,
    pub(super) settings: SessionSettings,
    /// The provider's first event, which is forwarded to the client.
    pub(super) created: String,
    pub(super) sender: PermitWriter,
    pub(super) receiver: SocketReader,
    /// A background session's part of the target's permits.
    pub(super) share: Option<Box<HeldTurn>>,
}

impl Served for ProviderSession {
    async fn attempt(
        state: &mut DispatchState<'_>,
        index: usize,
        wait: Duration,
    ) -> Result<Self, FailedAttempt> {
        let (services, node) = (state.services, &state.services.node);
        let mut target = resolve_target(state, index).await?;
        if !target.provider.dialect().is_openai() {
            return Err(unsupported(&target));
        }
        let guardrails = guardrails_of(node, state.request)?;
        let parameters = session_parameters(&state.request.route.spec, &target.model.spec)
            .map_err(|refusal| FailedAttempt::skipped(Cause::Unsuited, RequestError::from(refusal)))?;
        begin_attempt(state, &mut target).map_err(FailedAttempt::HeldBack)?;
        // The budgets must cover a first response, or the session is not worth starting. Only the permits are
        // kept, because connecting costs nothing.
        let reserved = reserve_with_any_credential(state, &mut target, wait).await?;
        let mut reserved = reserved.with_receipt(state.exchange.receipt.as_ref());
        let permit = match Permit::for_model(
            &services.admission.keys,
            Purpose::Turn,
            state.request,
            &target.model.spec,
        ) {
            Ok(permit) => permit,
            Err(error) => {
                services.settler.cancel(reserved);
                return Err(error.into());
            }
        };
        reserved.request_slot.take().into_iter().for_each(|slot| node.funds.cancel(slot));
        node.funds.shrink(&mut reserved.reservation, &Cost::NOTHING);
        (reserved.bound, reserved.assumed) = (Cost::NOTHING, Cost::NOTHING);
        state.request.was_sent = true;
        state.exchange.credential_number = target.provider.credential_number(target.credential.index);
        let sent_to = target.sent_at(node.now(), true);
        state.exchange.start_attempt(&target.config, Some(&target.model), sent_to.at);
        let (request, (revision, owners, end_users)) = (state.request.clone(), Default::default());
        let terms = Terms { revision, request, target, permit, guardrails, parameters, owners, end_users };
        let mut result = Box::pin(open_session(services, terms, reserved)).await;
        state.exchange.end_routed_attempt(None, result.as_ref().err());
        match &mut result {
            Ok(_) => services.targets.health.record_session(&sent_to),
            Err(failed) => record_target_failure(state, &sent_to, failed),
        }
        result
    }
}

/// Opens the provider's WebSocket and negotiates the session. Of the reservation, only the permits are kept.
async fn open_session(
    services: &Services,
    mut terms: Terms,
    mut reserved: AttemptReservation,
) -> Result<ProviderSession, FailedAttempt> {
    let Terms { request, target, permit, parameters, .. } = &terms;
    let query = [("model", target.model.spec.upstream_model.as_str())];
    let mut headers = request.upstream_headers(&target.label);
    target.add_caller_credential(&mut headers);
    let connecting =
        permit.connect((&target.provider, target.credential.index), (realtime::PATH, &query), headers);
    let (mut sender, mut receiver) = match connecting.await {
        Ok(Ok(socket)) => socket,
        Ok(Err(response)) => {
            let status = response.status.as_u16();
            let is_unsupported = matches!(status, 405 | 426 | 501);
            if is_unsupported || matches!(response.kind(), ResponseKind::Answer | ResponseKind::Unexpected) {
                services.node.funds.cancel(reserved.reservation);
                return Err(unsupported(target));
            }
            let failed = settle_failure::error_response(services, target, reserved, *response).await;
            return Err(if status == 404 && !lacks_model(&failed) { unsupported(target) } else { failed });
        }
        Err(error) => return Err(settle_failure::no_response(services, target, reserved, &error).await),
    };
    reserved.permits.take_from(&mut reserved.reservation, &services.node.funds);
    services.node.funds.cancel(reserved.reservation);
    let extras = if is_counted(services, request, target) {
        UnboundedPolicy::Refused
    } else {
        UnboundedPolicy::Allowed
    };
    let (settings, update) = SessionSettings::open(parameters);
    let negotiation = negotiate(&mut sender, &mut receiver, &terms, extras, update);
    match tokio::time::timeout(target.config.spec.timeouts.first_byte.into(), negotiation).await {
        Ok(Ok(Negotiation::Agreed(conversation, created))) => {
            // The session now stays on this target, so it keeps the target's permits as well.
            terms.request.payer.permits = reserved.permits;
            let (terms, share) = (Arc::new(terms), reserved.turn);
            Ok(ProviderSession { terms, conversation, settings, created, sender, receiver, share })
        }
        Ok(Ok(Negotiation::Rejected(error, event))) => {
            let response = (HeaderMap::new(), event);
            Err(settle_failure::embedded_error(services, target, &error, response, Charged::NOTHING))
        }
        Ok(Ok(Negotiation::Unsupported)) => Err(unsupported(target)),
        Ok(Ok(Negotiation::Disconnected) | Err(_)) | Err(_) => {
            let provider = target.provider.name().to_string();
            let error = RequestError::ProviderUnreachable { provider, may_have_been_charged: false };
            Err(target.failed(Cause::Broken.into(), error.into_response(), Charged::NOTHING))
        }
    }
}

/// The result of the first events on a provider's socket.
enum Negotiation {
    /// The provider will not respond by itself. Holds its first event.
    Agreed(Conversation, String),
    /// The first event is an error, which is how OpenAI reports an unknown key. Holds that event.
    Rejected(ProviderError, Bytes),
    Disconnected,
    /// The provider does not implement this API, or did not take the gateway's settings.
    Unsupported,
}

/// Reads the provider's first event, turns off its automatic responses, and sends the session's parameters.
async fn negotiate(
    sender: &mut PermitWriter,
    receiver: &mut SocketReader,
    terms: &Terms,
    extras: UnboundedPolicy,
    parameters: Option<String>,
) -> Result<Negotiation, AttemptError> {
    let Some(created) = receiver.receive().await? else { return Ok(Negotiation::Disconnected) };
    let Some(conversation) = Conversation::open(&created, terms.request.inference.model(), extras) else {
        let event = Bytes::copy_from_slice(created.as_bytes());
        // The client has sent nothing yet, so the next target may accept what this one finds invalid.
        let error = read_response(&event).error.filter(|error| {
            !matches!(error.status(), Some(400 | 404 | 422))
                || error.is_account_error()
                || is_unknown_model(None, error)
        });
        return Ok(error.map_or(Negotiation::Unsupported, |error| Negotiation::Rejected(error, event)));
    };
    for update in conversation.initial_update(&created).into_iter().chain(parameters) {
        sender.send(&terms.permit, update).await?;
        let Some(updated) = receiver.receive().await? else { return Ok(Negotiation::Disconnected) };
        if !conversation.confirms_update(&updated) {
            return Ok(Negotiation::Unsupported);
        }
    }
    Ok(Negotiation::Agreed(conversation, created.as_str().to_owned()))
}

/// Returns whether a provider has said that it lacks the model, and not the endpoint.
fn lacks_model(failed: &FailedAttempt) -> bool {
    let FailedAttempt::Target { response, .. } = failed else { return false };
    response.extensions().get::<Arc<ProviderFault>>().is_some_and(|fault| fault.is_unknown_model)
}

/// Returns the failure for a provider without realtime sessions, or without sessions whose cost can be
/// bounded.
fn unsupported(target: &Target) -> FailedAttempt {
    let provider = target.provider.name().to_string();
    let source = Untranslatable::Unsupported { field: realtime::PATH };
    let error = RequestError::UnsupportedParameter { provider, source };
    target.failed(Cause::Unsuited.into(), error.into_response(), Charged::NOTHING)
}
