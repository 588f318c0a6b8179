//! Sends an embeddings request in parts, if it has more inputs than its model takes at once.
//!
//! Parts go one after another. Each is reserved and settled like a request of its own, so the ledger equals the
//! bill even if a later part fails. The client's budgets count one request, and the provider's count each part.

use super::read_response::RESPONSE_BYTES_MAX;
use super::reserve_and_send::send;
use super::resolve_target::{begin_attempt, resolve_target};
use super::state::{DispatchState, EmbeddingParts};
use super::wait_in_background;
use crate::error::RequestError;
use crate::pipeline::provider_response::ProviderResponse;
use crate::request::{BackgroundWait, Charged, FailedAttempt, Inference, NativeCall};
use crate::targets::Target;
use axum::response::Response;
use bytes::Bytes;
use quorate_dialect::chat::read_response;
use quorate_dialect::operations::{NonChatRequest, SplitEmbeddings};
use quorate_dialect::{EmbedContent, EmbedMethod, Operation, Untranslatable};
use quorate_routing::Cause;
use std::mem::replace;
use std::sync::Arc;
use std::time::Duration;

/// The pauses before the retries of one part, unless the provider asks for another.
const BACKOFFS: [Duration; 3] = [Duration::from_millis(250), Duration::from_secs(1), Duration::from_secs(2)];
/// The longest pause before a retry.
const PAUSE_MAX: Duration = Duration::from_secs(10);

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
    (index, target): (usize, Target),
    parts: &mut EmbeddingParts,
    capacity_wait: Duration,
) -> Result<Response<()>, FailedAttempt> {
    if !parts.split.has_started() {
        state.services.reserver.check_affordable(state.request, &target, state.client).await?;
    }
    let provider = target.provider.name().to_string();
    let mut head = send_next(state, target, &mut parts.split, capacity_wait).await?;
    while !parts.split.is_complete() {
        if parts.split.projected_len() > RESPONSE_BYTES_MAX {
            let source = Untranslatable::Unsupported { field: "input" };
            return Err(RequestError::UnsupportedParameter { provider, source }.into());
        }
        // The parts together are one attempt.
        state.exchange.attempts.last_mut().into_iter().for_each(|last| last.is_continued = true);
        let sent = send_with_retries(state, index, parts).await;
        // If the part was never sent, the next call is another target's.
        state.exchange.attempts.last_mut().into_iter().for_each(|last| last.is_continued = false);
        head = sent?;
    }
    Ok(head)
}

/// Sends a part after the first. Giving up would waste what was paid, so it waits out brief failures.
async fn send_with_retries(
    state: &mut DispatchState<'_>,
    index: usize,
    parts: &mut EmbeddingParts,
) -> Result<Response<()>, FailedAttempt> {
    let retries_max = state.services.limits.attempts_max.saturating_sub(1);
    let mut backoffs = BACKOFFS.into_iter().take(retries_max.into());
    // Each part may wait as long as a whole request.
    state.request.payer.background_wait().into_iter().for_each(|wait| *wait = BackgroundWait::default());
    loop {
        // A client with an idempotency key comes back for the response.
        if state.client.is_gone() && state.request.idempotency_key.is_none() {
            return Err(FailedAttempt::Abandoned { charged: Charged::NOTHING });
        }
        let mut target = resolve_target(state, index).await?;
        if !parts.are_for(&target) {
            // An operator has changed the model meanwhile.
            return Err(FailedAttempt::skipped(Cause::Unusable, RequestError::NoUsableProvider));
        }
        // Each part may use any of the provider's credentials.
        state.exchange.credentials.pop();
        let sent = match begin_attempt(state, &mut target) {
            Ok(()) => send_next(state, target, &mut parts.split, state.request.options.budget_wait).await,
            Err(cooldown) => Err(FailedAttempt::HeldBack(cooldown)),
        };
        if sent.is_err() && wait_in_background::wait(state).await? {
            continue;
        }
        let pause = sent.as_ref().err().and_then(|failed| pause_after(failed, backoffs.next()?));
        let Some(pause) = pause.filter(|pause| *pause <= PAUSE_MAX.min(state.exchange.time_left())) else {
            return sent;
        };
        tokio::time::sleep(pause).await;
        state.exchange.skip_wait();
    }
}

/// Returns how long to wait before a part is sent again, if its failure was free and may pass.
fn pause_after(failed: &FailedAttempt, backoff: Duration) -> Option<Duration> {
    match failed {
        FailedAttempt::HeldBack(cooldown) => Some(cooldown.left.max(backoff)),
        FailedAttempt::Target { failure, charged, .. } => {
            let may_pass = matches!(failure.cause, Cause::Connect | Cause::Status(429 | 500..=599));
            (may_pass && *charged == Charged::NOTHING).then(|| failure.retry_after.unwrap_or(backoff))
        }
        FailedAttempt::TakenByOtherLeg | FailedAttempt::Rejected(_) | FailedAttempt::Abandoned { .. } => None,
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
    state.request.payer.mark_counted();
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
