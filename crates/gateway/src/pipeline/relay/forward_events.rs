//! Forwards a provider's event stream to the client.
//!
//! After the client disconnects, the stream is read for as long as its `DisconnectPolicy` says.

use super::end_stream::{Stop, end};
use super::services::RelayServices;
use crate::error::{RequestError, attempt_error};
use crate::node_context::NodeContext;
use crate::pipeline::deduplicate::IdempotencyRecord;
use crate::pipeline::provider_response::EventStream;
use crate::request::{Client, Exchange, Outcome, StreamSender, when_woken};
use bytes::Bytes;
use quorate_dialect::chat::StreamEnd;

/// Relays the stream to its end, and settles it.
pub(super) async fn relay(
    services: &RelayServices<'_>,
    exchange: &mut Exchange,
    mut stream: Box<EventStream>,
    mut record: Option<Box<IdempotencyRecord>>,
    client: &mut Client,
) -> Outcome {
    let _open = services.node.metrics.stream_open();
    let status = stream.status;
    if let Some(record) = &mut record {
        record.capture_head(status, &stream.headers);
    }
    let mut sender = client.start_stream(status, std::mem::take(&mut stream.headers));
    let (interrupted, disconnected) =
        (when_woken(stream.attempt.interrupted()), when_woken(sender.disconnected()));
    let forwarder = Forwarder {
        stream: &mut stream,
        sender: &mut sender,
        record: record.as_deref_mut(),
        interrupted,
        disconnected,
    };
    let stop = forwarder.run(services.node).await.unwrap_or_else(Stop::Interrupted);
    exchange.skip_wait();
    Box::pin(end(services, exchange, (stream, stop), record, sender)).await;
    Outcome::streamed(status)
}

/// Copies events from the provider to the client. Its methods fail with the reason when the stream is
/// interrupted.
struct Forwarder<'a, I, D> {
    stream: &'a mut EventStream,
    sender: &'a mut StreamSender,
    record: Option<&'a mut IdempotencyRecord>,
    interrupted: I,
    disconnected: D,
}

/// The result of one read from the provider.
enum Read {
    Chunk(Bytes),
    End,
    Broken(RequestError),
    /// The client has disconnected, and the grace period is over.
    Abandoned,
}

impl<I: Future<Output = RequestError> + Unpin, D: Future<Output = ()> + Unpin> Forwarder<'_, I, D> {
    /// Forwards every event but the final one.
    async fn run(mut self, node: &NodeContext) -> Result<Stop, RequestError> {
        let buffered = std::mem::take(&mut self.stream.buffered).freeze();
        self.send(buffered).await?;
        while self.stream.final_event.is_empty() && !self.stream.reader.progress().done {
            if self.stream.extent.is_ignored_by(self.stream.reader.progress().min_tokens()) {
                return Ok(Stop::LimitIgnored);
            }
            let (events, is_end) = match self.read(node).await? {
                Read::Chunk(chunk) => match self.stream.feed(&chunk, &*node.clock) {
                    Ok(events) => (events, false),
                    Err(_too_long) => break,
                },
                Read::End => (self.stream.reader.close(), true),
                Read::Broken(error) => return Ok(Stop::ByProvider(Some(error))),
                Read::Abandoned if matches!(self.stream.reader.end(), StreamEnd::Cut) => {
                    return Ok(Stop::ClientGone);
                }
                // Every choice has finished, so the response is complete even without the provider's final
                // event.
                Read::Abandoned => break,
            };
            self.send(events.forward).await?;
            self.stream.final_event = events.last;
            if is_end {
                break;
            }
        }
        Ok(Stop::ByProvider(None))
    }

    /// Sends a chunk. A slow client cannot hold the stream open past a revocation or the response's timeout.
    async fn send(&mut self, chunk: Bytes) -> Result<(), RequestError> {
        if let Some(record) = &mut self.record {
            record.capture_chunk(&chunk);
        }
        // After a pause of the process, a chunk can come before the timer that reports the revocation.
        if self.stream.attempt.guard.cuts_streams() {
            self.stream.attempt.guard.check()?;
        }
        let Err(chunk) = self.sender.try_send(chunk) else { return Ok(()) };
        // Boxed, so that its timers do not enlarge every stream.
        Box::pin(self.wait_and_send(chunk)).await
    }

    async fn wait_and_send(&mut self, chunk: Bytes) -> Result<(), RequestError> {
        if self.sender.is_full() {
            self.stream.attempt.reserved.meter.iter_mut().for_each(|meter| meter.pause());
        }
        let (time_left, timeout) = self.stream.body.time_left();
        tokio::select! {
            biased;
            reason = &mut self.interrupted => Err(reason),
            () = self.sender.send(chunk) => Ok(()),
            () = tokio::time::sleep(time_left) => Err(attempt_error(&timeout)),
        }
    }

    async fn read(&mut self, node: &NodeContext) -> Result<Read, RequestError> {
        let EventStream { body, attempt, .. } = &mut *self.stream;
        let read = if self.sender.is_connected() {
            tokio::select! {
                // The interruption comes first, so that no chunk is forwarded after it.
                biased;
                reason = &mut self.interrupted => return Err(reason),
                // The next read takes the branch below.
                () = &mut self.disconnected => return Ok(Read::Chunk(Bytes::new())),
                read = body.next_chunk() => read,
            }
        } else {
            tokio::select! {
                // The grace period comes first, because chunks that are always ready must not extend it.
                biased;
                () = Box::pin(attempt.disconnect.grace_over(node)) => return Ok(Read::Abandoned),
                read = body.next_chunk() => read,
            }
        };
        Ok(match read {
            Ok(Some(chunk)) => Read::Chunk(chunk),
            Ok(None) => Read::End,
            Err(error) => {
                attempt.log_broken_stream(&error);
                Read::Broken(attempt_error(&error))
            }
        })
    }
}
