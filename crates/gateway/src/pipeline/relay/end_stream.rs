//! Ends an event stream: settles it, completes its idempotency record, and sends the client's last event.
//!
//! An incomplete stream always ends with an error event, never as if it were complete.

use super::services::RelayServices;
use crate::billing::WithoutUsage;
use crate::error::RequestError;
use crate::node_context::NodeContext;
use crate::pipeline::deduplicate::IdempotencyRecord;
use crate::pipeline::provider_response::EventStream;
use crate::request::{CLIENT_CLOSED, Exchange, PROVIDER_ERROR, StreamSender};
use crate::telemetry::Phase;
use bytes::Bytes;
use quorate_dialect::chat::{ProviderError, StreamEnd, error_event, length_event};
use quorate_dialect::wire::DONE;
use quorate_domain::Clock;
use quorate_routing::{Cause, StreamPart};
use std::time::Duration;

/// The total wait for chunks that the provider has already generated. A busy machine may deliver them late.
const BACKLOG_TIMEOUT: Duration = Duration::from_millis(250);
/// More than all socket buffers on the way can hold. Anything after it was generated later.
const BACKLOG_BYTES_MAX: usize = 16 << 20;

/// Why forwarding stopped.
pub(super) enum Stop {
    /// The provider ended the stream, or it broke or timed out with this error.
    ByProvider(Option<RequestError>),
    /// The key was revoked, the node cut the stream off, or the client read too slowly.
    Interrupted(RequestError),
    /// The client disconnected, and the grace period is over.
    ClientGone,
    /// The provider ignores the output limit. Further output is neither wanted nor reserved.
    LimitIgnored,
}

/// The last thing that the client receives.
enum LastEvents {
    /// The final event, and `[DONE]` or nothing. Sent after all buffered chunks, and stored in the record.
    Normal([Bytes; 2]),
    /// Sent at once, in place of the buffered chunks.
    Urgent(Bytes),
    /// The client is gone, and the response is incomplete.
    None,
}

/// Ends a stream for this reason.
pub(super) async fn end(
    services: &RelayServices<'_>,
    exchange: &mut Exchange,
    (mut stream, stop): (Box<EventStream>, Stop),
    mut record: Option<Box<IdempotencyRecord>>,
    sender: StreamSender,
) {
    // The client's last event depends on what it has received, so it is chosen before the backlog is read.
    let mut last = last_events(&mut stream, &stop);
    let is_incomplete = matches!(stream.reader.end(), StreamEnd::Cut) && !stream.reader.progress().done;
    note_error(exchange, &stream, &stop);
    report(services, exchange, &stream, &stop, &sender);
    let is_stopped_by_us = match &stop {
        Stop::ByProvider(error) => {
            matches!(error, Some(RequestError::DeadlineExceeded | RequestError::ProviderTimeout { .. }))
        }
        Stop::Interrupted(_) | Stop::ClientGone | Stop::LimitIgnored => true,
    };
    if is_stopped_by_us && record.is_none() && is_billed_past_deadline(&stream) {
        send_last(last, sender).await;
        Box::pin(read_to_usage(&mut stream, services.node)).await;
        return settle(services, exchange, stream, true).await;
    }
    if is_stopped_by_us {
        read_backlog(&mut stream, &*services.node.clock).await;
    }
    settle(services, exchange, stream, is_stopped_by_us).await;
    // No client saw this failure, so the record must not store it as the response.
    if matches!(stop, Stop::ByProvider(_)) && is_incomplete && !sender.is_connected() {
        last = LastEvents::None;
    }
    if let LastEvents::Normal(events) = &last
        && let Some(mut record) = record.take()
    {
        events.iter().for_each(|event| record.capture_chunk(event));
        Box::pin(record.store()).await;
    }
    send_last(last, sender).await;
    if let Some(record) = record {
        Box::pin(record.abandon(exchange.charged)).await;
    }
}

async fn send_last(last: LastEvents, mut sender: StreamSender) {
    match last {
        LastEvents::Normal(events) => {
            for event in events {
                sender.send(event).await;
            }
        }
        LastEvents::Urgent(event) => sender.end_now(event),
        LastEvents::None => {}
    }
}

/// Checks whether an unfinished stream is out of time, at a vendor that would finish it and bill it anyway.
fn is_billed_past_deadline(stream: &EventStream) -> bool {
    stream.attempt.target.vendor().is_some()
        && !stream.attempt.reserved.stops_when_closed
        && matches!(stream.reader.end(), StreamEnd::Cut)
        && stream.body.time_left().0.is_zero()
}

/// Reads on for the usage, within the same limits as after a disconnect.
async fn read_to_usage(stream: &mut EventStream, node: &NodeContext) {
    stream.body.lift_deadlines();
    while !stream.reader.progress().done
        && !stream.extent.is_ignored_by(stream.reader.progress().min_tokens())
    {
        let read = tokio::select! {
            biased;
            () = stream.attempt.disconnect.grace_over(node) => return,
            read = stream.body.next_chunk() => read,
        };
        if !matches!(read, Ok(Some(chunk)) if stream.feed(&chunk, &*node.clock).is_ok()) {
            return;
        }
    }
}

fn last_events(stream: &mut EventStream, stop: &Stop) -> LastEvents {
    let final_event = std::mem::take(&mut stream.final_event);
    let head = || stream.reader.chunk_head().unwrap_or_default();
    let failure = |error| error_event(&head(), &or_broken(stream, error).body());
    let only = |event| LastEvents::Normal([event, Bytes::new()]);
    match stop {
        Stop::ByProvider(error) => match stream.reader.end() {
            StreamEnd::Done => only(final_event),
            StreamEnd::Failed | StreamEnd::Finished => {
                LastEvents::Normal([final_event, Bytes::from_static(DONE)])
            }
            StreamEnd::Cut => only(failure(error.as_ref())),
        },
        Stop::Interrupted(reason) => LastEvents::Urgent(failure(Some(reason))),
        Stop::ClientGone => LastEvents::None,
        Stop::LimitIgnored if stream.reader.progress().is_broken_off => only(failure(None)),
        // End it as the provider should have: with the finish reason `length`.
        Stop::LimitIgnored => only(length_event(&head(), stream.extent.choices)),
    }
}

/// Returns this error, or else that of a stream which ended too early.
fn or_broken(stream: &EventStream, error: Option<&RequestError>) -> RequestError {
    error.cloned().unwrap_or_else(|| RequestError::ProviderUnreachable {
        provider: stream.attempt.target.provider.name().to_string(),
        may_have_been_charged: true,
    })
}

/// Notes the error for the request's record, if the stream is incomplete.
fn note_error(exchange: &mut Exchange, stream: &EventStream, stop: &Stop) {
    match (stop, stream.reader.end()) {
        (Stop::ByProvider(_), StreamEnd::Done | StreamEnd::Finished) | (Stop::LimitIgnored, _) => {}
        (Stop::ByProvider(_), StreamEnd::Failed) => {
            let error = stream.reader.progress().error.clone().unwrap_or_default();
            exchange.note_fault(Some(stream.attempt.target.embedded_fault(&error)));
            exchange.stream_error = Some(PROVIDER_ERROR);
        }
        (Stop::ByProvider(error), StreamEnd::Cut) => exchange.fail_stream(or_broken(stream, error.as_ref())),
        (Stop::Interrupted(error), _) => exchange.fail_stream(error.clone()),
        (Stop::ClientGone, _) => exchange.stream_error = Some(CLIENT_CLOSED),
    }
}

/// Reports the end in metrics, the log and the target's health. The client's status was 200 whatever
/// happened.
fn report(
    services: &RelayServices<'_>,
    exchange: &Exchange,
    stream: &EventStream,
    stop: &Stop,
    sender: &StreamSender,
) {
    let (metrics, attempt, end) = (&services.node.metrics, &stream.attempt, stream.reader.end());
    let (label, provider) = (&attempt.target.label, attempt.target.provider.name().as_str());
    match stop {
        Stop::ByProvider(_) if matches!(end, StreamEnd::Done | StreamEnd::Finished) => {
            services.health.record_stream(&attempt.sent_to, StreamPart::End);
        }
        Stop::ByProvider(error) => {
            metrics.stream_cut();
            // A connection error is already in the log.
            if error.is_none() {
                tracing::warn!(
                    request = label.request(),
                    key = label.key(),
                    route = label.route(),
                    provider,
                    ?end,
                    "stream ended before the response was complete"
                );
            }
            if !is_caused_by_request(stream, error.as_ref()) && !sender.has_lagged() {
                services.health.record_failure(&attempt.sent_to, &mut Cause::AfterContent.into(), exchange);
            }
        }
        Stop::Interrupted(_) | Stop::ClientGone => metrics.stream_cut(),
        Stop::LimitIgnored => {
            metrics.limit_ignored();
            tracing::warn!(
                request = label.request(),
                key = label.key(),
                route = label.route(),
                provider,
                limit = stream.extent.limit.get(),
                "the provider ignores the output limit: ending the stream"
            );
        }
    }
}

/// Returns whether the request's content or deadline ended the stream, which says nothing about the
/// provider's health.
fn is_caused_by_request(stream: &EventStream, error: Option<&RequestError>) -> bool {
    let seen = stream.reader.progress();
    let is_client_error = |error: &ProviderError| {
        error.rejection_reason().is_some() || matches!(error.status(), Some(400..500))
    };
    error == Some(&RequestError::DeadlineExceeded)
        || seen.error.as_ref().map_or(seen.is_broken_off, is_client_error)
}

/// Reads the chunks that the provider has already generated, and will bill.
///
/// A slow client can leave much of a response unread. Only reading it shows whether it exceeds its limit
/// (G1).
async fn read_backlog(stream: &mut EventStream, clock: &dyn Clock) {
    // These chunks arrived in time, however late they are read.
    stream.body.lift_deadlines();
    let (mut time_left, mut bytes) = (BACKLOG_TIMEOUT, 0);
    while bytes < BACKLOG_BYTES_MAX && !stream.reader.progress().done {
        // The backlog may be large, and must not starve other tasks.
        tokio::task::yield_now().await;
        let started = clock.mono();
        let Ok(Ok(Some(chunk))) = tokio::time::timeout(time_left, stream.body.next_chunk()).await else {
            return;
        };
        time_left = time_left.saturating_sub(clock.mono().since(started));
        bytes += chunk.len();
        if stream.feed(&chunk, clock).is_err() {
            return;
        }
    }
}

async fn settle(
    services: &RelayServices<'_>,
    exchange: &mut Exchange,
    mut stream: Box<EventStream>,
    is_stopped_by_us: bool,
) {
    let is_truncated = is_stopped_by_us || matches!(stream.reader.end(), StreamEnd::Cut);
    let usage = stream.final_usage(is_truncated);
    if usage.of_generation().found().is_none_or(|usage| usage.total().get() == 0) {
        stream.note_closed(services.node.now());
    }
    if exchange.receipt.is_some() || exchange.routing.is_some() {
        exchange.response_id = stream.reader.chunk_head().map(|head| head.id);
        exchange.note_generation(|| stream.reader.generation());
    }
    stream.attempt.reserved.note_response_id(|| stream.reader.chunk_head().map(|head| head.id));
    let (node, provider) = (services.node, &stream.attempt.target.config.spec);
    node.metrics.unknown_usage.record(provider, stream.reader.unknown_counters(), &*node.clock);
    let EventStream { body, attempt, .. } = *stream;
    if is_truncated {
        // Close the provider's connection before its permit is released (I11).
        drop(body);
    }
    exchange.usage = usage.found();
    let charged =
        services.settler.settle(attempt.reserved, usage, &attempt.target, WithoutUsage::Assumed).await;
    exchange.add_charge(charged);
    exchange.end_phase(Phase::Settle);
}
