//! Sends an embeddings request in parts, if it has more inputs than its model takes at once.
//!
//! Parts go one after another. Each is reserved and settled like a request of its own, so the ledger equals the
//! bill even if a later part fails. The client's budgets count one request, and the provider's count each part.

use super::read_response::RESPONSE_BYTES_MAX;
use super::reserve_and_send::send;
use super::resolve_target::{begin_attempt, resolve_target};
use super::settle_failure::invalid_response;
use super::state::{DispatchState, EmbeddingParts};
use crate::error::RequestError;
use crate::pipeline::provider_response::ProviderResponse;
use crate::request::{Charged, FailedAttempt, Inference, NativeCall};
use crate::targets::Target;
use axum::response::Response;
use bytes::Bytes;
use quorate_dialect::chat::read_response;
use quorate_dialect::operations::{NonChatRequest, SplitEmbeddings};
use quorate_dialect::{EmbedContent, EmbedMethod, Operation};
use quorate_routing::Cause;
use std::mem::replace;
use std::sync::Arc;
use std::time::Duration;

/// Returns the parts in which the request goes to this target, if it needs several.
///
/// A retry resumes after the last part that succeeded. A fallback starts again, because the vectors of two
/// models cannot be compared.
pub(super) fn parts_for(state: &mut DispatchState<'_>, target: &Target) -> Option<Box<EmbeddingParts>> {
    let Inference::NonChat(request) = &state.request.inference else { return None };
    let resumed = state.embedding_parts.take_if(|parts| parts.are_for(target));
    resumed.or_else(|| {
        let model = target.model_for(state.request);
        let split = match state.request.native_call.as_deref() {
            Some(NativeCall::GeminiEmbed(call)) => model.split_embed_content(call),
            Some(NativeCall::Compaction(_)) | None => model.split_embeddings(request),
        };
        Some(Box::new(EmbeddingParts { model: Arc::clone(&target.model), split: split? }))
    })
}

/// Sends the remaining parts to the target at this index of the route, and merges their responses.
pub(super) async fn embed_in_parts(
    state: &mut DispatchState<'_>,
    target: (usize, Target),
    mut parts: Box<EmbeddingParts>,
    capacity_wait: Duration,
) -> Result<ProviderResponse, FailedAttempt> {
    match send_remaining(state, target, &mut parts, capacity_wait).await {
        Ok(head) => {
            let body = parts.split.into_response();
            state.exchange.usage = read_response(&body).usage.found();
            Ok(ProviderResponse::Buffered(head.map(|()| body.into())))
        }
        Err(failed) => {
            if parts.split.has_started() {
                state.embedding_parts = Some(parts);
            }
            Err(failed)
        }
    }
}

/// Returns the status and headers of the last part's response.
async fn send_remaining(
    state: &mut DispatchState<'_>,
    (index, mut target): (usize, Target),
    parts: &mut EmbeddingParts,
    mut capacity_wait: Duration,
) -> Result<Response<()>, FailedAttempt> {
    if !parts.split.has_started() {
        state.services.reserver.check_affordable(state.request, &target, state.client).await?;
    }
    loop {
        if parts.split.response_len() > RESPONSE_BYTES_MAX || !parts.are_for(&target) {
            return Err(invalid_response(&target, Cause::Unsuited, Charged::NOTHING));
        }
        let head = send_next(state, target, &mut parts.split, capacity_wait).await?;
        if parts.split.is_complete() {
            return Ok(head);
        }
        // The parts together are one attempt, with any of the provider's credentials.
        state.exchange.attempts.pop();
        state.exchange.credentials.pop();
        if state.client.is_gone() {
            return Err(FailedAttempt::Abandoned { charged: Charged::NOTHING });
        }
        // Moving on to another model would now waste what was paid.
        capacity_wait = capacity_wait.max(state.request.options.budget_wait);
        target = resolve_target(state, index).await?;
        begin_attempt(state, &mut target).map_err(FailedAttempt::HeldBack)?;
    }
}

/// Sends one part in place of the request, and adds its vectors to `split`.
async fn send_next(
    state: &mut DispatchState<'_>,
    target: Target,
    split: &mut SplitEmbeddings,
    capacity_wait: Duration,
) -> Result<Response<()>, FailedAttempt> {
    let provider = target.provider.name().to_string();
    let invalid = || {
        FailedAttempt::target(
            Cause::Broken,
            RequestError::ProviderBadAnswer(provider.clone()),
            Charged::NOTHING,
        )
    };
    let (inference, native_call) = decode_part(state, split.next_request())?;
    let request = &mut *state.request;
    let whole = (replace(&mut request.inference, inference), replace(&mut request.native_call, native_call));
    let response = send(state, target, capacity_wait).await;
    (state.request.inference, state.request.native_call) = whole;

    let response = response?;
    state.request.payer.is_counted = true;
    let ProviderResponse::Buffered(response) = response else { return Err(invalid()) };
    let (head, body) = response.into_parts();
    let body = axum::body::to_bytes(body, RESPONSE_BYTES_MAX).await.map_err(|_| invalid())?;
    split.add_response(&body).map_err(|_| invalid())?;
    Ok(Response::from_parts(head, ()))
}

/// Decodes a part's body, which is in the client's API.
fn decode_part(
    state: &DispatchState<'_>,
    body: Bytes,
) -> Result<(Inference, Option<Box<NativeCall>>), RequestError> {
    let (view, native_call) = match state.request.native_call.as_deref() {
        Some(NativeCall::GeminiEmbed(_)) => {
            let (view, call) =
                EmbedContent::parse(EmbedMethod::Batch, state.request.inference.model(), &body)?;
            (view, Some(Box::new(NativeCall::GeminiEmbed(call))))
        }
        Some(NativeCall::Compaction(_)) | None => (body, None),
    };
    Ok((Inference::NonChat(NonChatRequest::parse(Operation::Embeddings, &view)?), native_call))
}
