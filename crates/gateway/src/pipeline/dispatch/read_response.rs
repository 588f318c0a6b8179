//! Reads enough of a provider's response to know whether the attempt succeeded.

use super::late_response;
use super::settle_failure;
use super::state::DispatchState;
use crate::billing::WithoutUsage;
use crate::error::RequestError;
use crate::pipeline::provider_response::{
    AudioStream, EventStream, NoContent, ProviderResponse, SentAttempt,
};
use crate::pipeline::services::Services;
use crate::request::{Charged, FailedAttempt, Inference, is_event_stream, response_from};
use crate::telemetry::Phase;
use futures_util::future::{BoxFuture, OptionFuture};
use http::HeaderValue;
use http::header::CONTENT_TYPE;
use quorate_dialect::chat::{Generation, error_event_to_body};
use quorate_dialect::internal::{UnknownCounters, check_response_noting};
use quorate_routing::Cause;
use quorate_upstream::{AttemptError, ResponseKind, UpstreamResponse};
use tokio::sync::oneshot;

/// The largest buffered response. It holds the embeddings of thousands of texts.
pub(super) const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// Sends an attempt, and returns the provider's status and the result. `timed_out` gets the timeout of an attempt
/// whose late response is awaited.
///
/// Any other failed attempt is settled on return. Wherever the provider's connection is still open, it is closed
/// before the attempt's permits are released (I11).
pub(super) async fn await_response(
    state: &mut DispatchState<'_>,
    mut sent: SentAttempt,
    mut sending: BoxFuture<'static, Result<UpstreamResponse, AttemptError>>,
    timed_out: Option<oneshot::Receiver<AttemptError>>,
) -> (Option<u16>, Result<ProviderResponse, FailedAttempt>) {
    let services = state.services;
    // The rare paths are boxed, so that they do not enlarge the future of every request.
    let response = tokio::select! {
        biased;
        response = &mut sending => Some(response),
        Some(Ok(timeout)) = OptionFuture::from(timed_out) => {
            let body = Box::pin(async {
                let response = sending.await?;
                Ok((response.status, response.body.read_to_end(RESPONSE_BYTES_MAX).await?))
            });
            return (None, Err(Box::pin(late_response::settle_later(state, sent, timeout, body)).await));
        }
        () = sent.disconnect.expired(state.client, &services.node) => None,
    };
    drop(sending);
    let Some(Ok(response)) = response else {
        return (None, Err(Box::pin(not_received(state, sent, response.and_then(Result::err))).await));
    };
    let status = response.status.as_u16();
    let result = match response.kind() {
        // An idempotency record needs the whole audio.
        ResponseKind::Answer if is_audio(&response) && state.request.idempotency_key.is_none() => {
            Box::pin(begin_audio(state, sent, response)).await
        }
        ResponseKind::Answer if is_event_stream(&response.headers) => {
            Box::pin(begin_events(state, sent, response)).await
        }
        ResponseKind::Answer => read_buffered(state, sent, response).await,
        ResponseKind::CredentialsRefused | ResponseKind::Refused | ResponseKind::Unexpected => {
            Err(Box::pin(settle_failure::error_response(services, &sent.target, sent.reserved, response))
                .await)
        }
    };
    (Some(status), result)
}

/// Settles an attempt without a response. If the guard has not let it through by now, it is never sent and is
/// free.
async fn not_received(
    state: &mut DispatchState<'_>,
    mut sent: SentAttempt,
    error: Option<AttemptError>,
) -> FailedAttempt {
    let services = state.services;
    sent.note_closed(None, services.node.now());
    let SentAttempt { target, guard, reserved, .. } = sent;
    match error {
        Some(AttemptError::Withheld { .. }) => {
            services.settler.cancel(reserved);
            state.was_withheld = true;
            guard.rejection().unwrap_or(RequestError::NotFresh).into()
        }
        Some(error) => {
            let error = if guard.try_cancel() { error.unsent() } else { error };
            settle_failure::no_response(services, &target, reserved, &error).await
        }
        None if guard.try_cancel() => {
            services.settler.cancel(reserved);
            FailedAttempt::Abandoned { charged: Charged::NOTHING }
        }
        None => FailedAttempt::Abandoned { charged: services.settler.charge_assumed(reserved).await },
    }
}

fn is_audio(response: &UpstreamResponse) -> bool {
    let content_type = response.headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    content_type.is_some_and(|kind| kind.starts_with("audio/"))
}

/// Reads a whole response, and settles it.
async fn read_buffered(
    state: &mut DispatchState<'_>,
    mut sent: SentAttempt,
    response: UpstreamResponse,
) -> Result<ProviderResponse, FailedAttempt> {
    let (services, UpstreamResponse { status, mut headers, mut body, .. }) = (state.services, response);
    // Some vendors send the head at once, and the body when it is complete.
    let time_left = late_response::is_awaited(state.request, &sent.target).then(|| body.time_left());
    if time_left.is_some() {
        body.lift_deadlines();
    }
    let timed_out = async {
        let (left, timeout) = time_left?;
        tokio::time::sleep(left).await;
        Some(timeout)
    };
    let mut reading = Box::pin(body.read_to_end(RESPONSE_BYTES_MAX));
    let read = tokio::select! {
        biased;
        read = &mut reading => Some(read),
        Some(timeout) = timed_out => {
            let body = Box::pin(async move { Ok((status, reading.await?)) });
            return Err(Box::pin(late_response::settle_later(state, sent, timeout, body)).await);
        }
        () = sent.disconnect.expired(state.client, &services.node) => None,
    };
    drop(reading);
    let SentAttempt { target, mut reserved, .. } = sent;
    let mut body = match read {
        Some(Ok(body)) => body,
        Some(Err(error)) => {
            return Err(settle_failure::no_response(services, &target, reserved, &error).await);
        }
        None => {
            return Err(FailedAttempt::Abandoned {
                charged: services.settler.charge_assumed(reserved).await,
            });
        }
    };
    state.exchange.skip_wait();
    let (operation, mut unknown) = (state.request.inference.operation(), UnknownCounters::NONE);
    let (summary, is_readable) =
        check_response_noting(&mut body, state.exchange.api, operation, &mut unknown);
    services.node.metrics.unknown_usage.record(&target.config.spec, &unknown, &*services.node.clock);
    let did_work = summary.error.is_none() || summary.is_broken_off;
    let without_usage = if did_work { WithoutUsage::Assumed } else { WithoutUsage::Nothing };
    reserved.note_response_id(|| summary.id.clone());
    let charged = services.settler.settle(reserved, summary.usage, &target, without_usage).await;
    if let Some(error) = &summary.error {
        return Err(settle_failure::embedded_error(services, &target, error, (headers, body), charged));
    }
    if summary.is_broken_off {
        return Err(settle_failure::aborted(&target, charged));
    }
    if !is_readable {
        return Err(settle_failure::invalid_response(&target, Cause::Broken, charged));
    }
    if let Inference::Form(form) = &state.request.inference
        && let Some(transcript) = form.render_transcript(&body)
    {
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(transcript.content_type));
        body = transcript.body;
    }
    (state.exchange.usage, state.exchange.response_id) = (summary.usage.found(), summary.id);
    state.exchange.note_generation(|| Generation::read(&body));
    state.exchange.add_charge(charged);
    state.exchange.end_phase(Phase::Settle);
    Ok(ProviderResponse::Buffered(response_from(status, headers, body.into())))
}

/// Reads an event stream up to its first content.
async fn begin_events(
    state: &mut DispatchState<'_>,
    sent: SentAttempt,
    response: UpstreamResponse,
) -> Result<ProviderResponse, FailedAttempt> {
    let inference = &state.request.inference;
    let extent = inference.output_extent(&sent.target.model.spec, sent.reserved.lowered_limit);
    let mut stream = Box::new(EventStream::new(response, sent, extent, inference.wants_usage_chunk()));
    match stream.read_to_content(state.client, &state.services.node).await {
        Ok(()) => Ok(ProviderResponse::Events(stream)),
        Err(reason) => Err(Box::pin(abandon_events(state.services, stream, reason)).await),
    }
}

/// Settles a stream that brought no content. The client has seen none of it.
async fn abandon_events(
    services: &Services,
    mut stream: Box<EventStream>,
    reason: NoContent,
) -> FailedAttempt {
    stream.note_closed(services.node.now());
    // A model that aborted had started, and may have reasoned for long without any output.
    // A background response runs on without its stream.
    let (usage, without_usage) =
        if stream.reader.progress().is_broken_off || stream.attempt.reserved.job.is_some() {
            (stream.final_usage(true), WithoutUsage::Assumed)
        } else {
            (stream.reader.progress().usage, WithoutUsage::Nothing)
        };
    let EventStream {
        body,
        reader,
        attempt: SentAttempt { target, reserved, .. },
        mut headers,
        final_event,
        ..
    } = *stream;
    drop(body);
    let settler = &services.settler;
    match reason {
        NoContent::Connection(error) => {
            settle_failure::no_response(services, &target, reserved, &error).await
        }
        NoContent::Empty => {
            settle_failure::invalid_response(&target, Cause::Broken, settler.charge_assumed(reserved).await)
        }
        NoContent::Aborted => {
            settle_failure::aborted(&target, settler.settle(reserved, usage, &target, without_usage).await)
        }
        NoContent::Abandoned => FailedAttempt::Abandoned { charged: settler.charge_assumed(reserved).await },
        NoContent::ErrorEvent => {
            let charged = settler.settle(reserved, usage, &target, without_usage).await;
            let error = reader.progress().error.clone().unwrap_or_default();
            headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
            settle_failure::embedded_error(
                services,
                &target,
                &error,
                (headers, error_event_to_body(&final_event)),
                charged,
            )
        }
    }
}

/// Waits for the first chunk of audio. Until then another target can still be tried.
async fn begin_audio(
    state: &mut DispatchState<'_>,
    mut attempt: SentAttempt,
    response: UpstreamResponse,
) -> Result<ProviderResponse, FailedAttempt> {
    let services = state.services;
    let UpstreamResponse { status, headers, mut body, .. } = response;
    let read = tokio::select! {
        biased;
        read = body.next_chunk() => Some(read),
        () = attempt.disconnect.expired(state.client, &services.node) => None,
    };
    if let Some(Ok(first_chunk)) = read {
        return Ok(ProviderResponse::Audio(Box::new(AudioStream {
            status,
            headers,
            body,
            first_chunk,
            attempt,
        })));
    }
    drop(body);
    Err(match read.and_then(Result::err) {
        Some(error) => settle_failure::no_response(services, &attempt.target, attempt.reserved, &error).await,
        None => FailedAttempt::Abandoned { charged: services.settler.charge_assumed(attempt.reserved).await },
    })
}
