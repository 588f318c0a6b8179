//! Runs a provider's response through its output guardrails, and then into the cache.

use super::client_format;
use super::read_ahead::ReadAhead;
use crate::admission::SendGuard;
use crate::drain::detach;
use crate::error::{ContentError, RequestError};
use crate::guardrails::{Document, External, ExternalStream, blocked};
use crate::pipeline::cache::Fill;
use crate::pipeline::finish::OpenRecord;
use crate::pipeline::services::Services;
use crate::request::{Client, StreamSender, X_REQUEST_ID, is_event_stream, when_woken};
use axum::body::{Body, to_bytes};
use axum::response::{IntoResponse, Response};
use bytes::{Bytes, BytesMut};
use futures_util::FutureExt as _;
use http::header::{CONNECTION, CONTENT_LENGTH};
use http::{HeaderMap, HeaderName};
use quorate_cache::Entry;
use quorate_dialect::ClientApi;
use quorate_dialect::content::{NotJson, StreamRewriter};
use quorate_guardrails::service::Direction;
use quorate_guardrails::{Progress, Screen};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::sleep;

/// SDKs disconnect at the last event, a moment before the stream ends and can be stored.
const END_TIMEOUT: Duration = Duration::from_millis(50);
/// After a drain or a guardrail has cut a stream off, its client has this long to read the last event.
const CUT_OFF_TIMEOUT: Duration = Duration::from_millis(500);

/// The work on one response.
pub(super) struct Output {
    pub(super) services: Arc<Services>,
    pub(super) api: ClientApi,
    /// Reports a revocation, after which the client must not get what is queued or held back here.
    pub(super) guard: Arc<SendGuard>,
    pub(super) screen: Screen,
    pub(super) external: Option<External>,
    pub(super) fill: Option<Box<Fill>>,
    pub(super) record: oneshot::Receiver<OpenRecord>,
}

/// Why a stream does not reach its end.
enum Stop {
    ClientGone,
    /// The request's task has aborted it, or a drain has cut it off and the client does not read.
    Aborted,
    Guardrail(RequestError),
    Revoked(RequestError),
}

impl Output {
    /// Takes a response in the client's format. Returns what the client gets, with placeholders not yet restored.
    pub(super) async fn apply(self, response: Response) -> Response {
        if !response.status().is_success() {
            return response;
        }
        let (mut head, body) = response.into_parts();
        head.headers.remove(CONTENT_LENGTH);
        if is_event_stream(&head.headers) {
            // In a task of its own, so that a client that stops reading cannot keep the record or the flight open.
            let (mut client, response) = Client::new();
            let sender = client.start_stream(head.status, head.headers.clone());
            detach(self.relay(head.headers, body, sender));
            return response.await.expect("the stream has started");
        }
        let api = self.api;
        match self.buffered(&head.headers, body).await {
            Ok(body) => Response::from_parts(head, body.into()),
            Err(error) => {
                let mut failure = error.into_response();
                // The client pays for the response, so it still learns the cost.
                let is_kept = |name: &HeaderName| {
                    [X_REQUEST_ID, CONNECTION].contains(name) || name.as_str().starts_with("x-quorate-")
                };
                let kept = head.headers.iter().filter(|(name, _)| is_kept(name));
                failure.headers_mut().extend(kept.map(|(name, value)| (name.clone(), value.clone())));
                client_format::for_client(api, failure).await
            }
        }
    }

    async fn buffered(mut self, headers: &HeaderMap, body: Body) -> Result<Bytes, RequestError> {
        let screened = self.screen_whole(to_bytes(body, usize::MAX).await.unwrap_or_default()).await;
        let mut record = self.finished_record().await;
        let result = match (screened, self.fill) {
            (Ok(body), Some(fill)) => fill.complete((headers, body), &mut record).await,
            (screened, _) => screened,
        };
        result.inspect_err(|error| record.iter_mut().for_each(|record| record.replace_response(error, false)))
    }

    async fn screen_whole(&mut self, mut body: Bytes) -> Result<Bytes, RequestError> {
        if let Some(guardrail) = self.screen.first_name().cloned() {
            match Document::Response.rewrite(&body, &mut self.screen) {
                Ok(rewritten) if self.screen.has_replaced() => body = rewritten,
                Err(NotJson) if self.screen.can_intervene() => {
                    return Err(ContentError::Unavailable { guardrail, is_output: true }.into());
                }
                Ok(_) | Err(NotJson) => {}
            }
            self.check_block()?;
        }
        let Some(external) = &self.external else { return Ok(body) };
        let via = (&*self.services.node, &self.services.targets.providers);
        external.screen(via, (Document::Response, body), &mut self.screen).await
    }

    fn check_block(&self) -> Result<(), RequestError> {
        self.screen.findings.block().map_or(Ok(()), |finding| Err(blocked(finding, Direction::Output, None)))
    }

    /// Waits until the request is settled, and adds the findings to its record.
    async fn finished_record(&mut self) -> Option<OpenRecord> {
        let mut record = (&mut self.record).await.ok()?;
        record.notes.output_findings = std::mem::take(&mut self.screen.findings);
        Some(record)
    }

    async fn relay(mut self, headers: HeaderMap, body: Body, mut sender: StreamSender) {
        let mut last_sent = Bytes::new();
        let (cut_off, guard) = (self.services.node.drain.cut_off(), Arc::clone(&self.guard));
        let forwarded = tokio::select! {
            biased;
            reason = when_woken(guard.revoked()), if guard.cuts_streams() => Err(Stop::Revoked(reason)),
            forwarded = self.forward(ReadAhead::new(body), &mut sender, &mut last_sent) => forwarded,
            () = when_woken(cut_off.cancelled().then(|()| sleep(CUT_OFF_TIMEOUT))) => Err(Stop::Aborted),
        };
        let is_revoked = matches!(forwarded, Err(Stop::Revoked(_)));
        let whole = match forwarded {
            Ok(whole) => whole,
            Err(Stop::ClientGone) => None,
            Err(Stop::Aborted) => {
                self.fill = None;
                sender.abort();
                return drop(self.finished_record().await);
            }
            Err(Stop::Guardrail(error) | Stop::Revoked(error)) => {
                self.fill = None;
                // The error's sequence number follows the last that the client got, not those that were held back.
                let mut rewriter = StreamRewriter::new(self.api);
                rewriter.feed(&mut Screen::default(), &last_sent);
                let event = rewriter.fail(error.classify().0.as_u16(), &error.body());
                // The events before a block have passed the guardrails, and SDKs expect the first of them.
                if is_revoked
                    || tokio::time::timeout(CUT_OFF_TIMEOUT, sender.send(event.clone())).await.is_err()
                {
                    sender.end_now(event);
                } else {
                    drop(sender);
                }
                return self
                    .finished_record()
                    .await
                    .iter_mut()
                    .for_each(|record| record.replace_response(&error, true));
            }
        };
        // Requests that wait for this one go on at once. A complete stream ends only when it is stored.
        let to_store = self.fill.take().zip(whole).map(|(fill, whole)| (fill, whole, sender));
        let mut record = self.finished_record().await;
        if let Some((fill, whole, _sender)) = to_store {
            drop(fill.complete((&headers, whole), &mut record).await);
        }
    }

    /// Forwards a stream to its end. Returns all of it, unless it is too long to store or nothing needs it.
    ///
    /// If the API numbers its events, `last_sent` has the latest that the client got.
    async fn forward(
        &mut self,
        mut body: ReadAhead,
        sender: &mut StreamSender,
        last_sent: &mut Bytes,
    ) -> Result<Option<Bytes>, Stop> {
        let mut rewriter = StreamRewriter::new(self.api);
        let mut external = self.external.take().map(|external| ExternalStream::new(external, self.api));
        let services = Arc::clone(&self.services);
        let via = (&*services.node, &services.targets.providers);
        let mut whole = self.fill.is_some().then(BytesMut::new);
        let mut client_left = when_woken(sender.disconnected().then(|()| sleep(END_TIMEOUT)));
        loop {
            let chunk = tokio::select! {
                biased;
                () = &mut client_left => return Err(Stop::ClientGone),
                chunk = body.next() => chunk.map_err(|_| Stop::Aborted)?,
            };
            let mut screened = self.screen_chunk(&mut rewriter, chunk.as_ref()).map_err(Stop::Guardrail)?;
            if let Some(external) = &mut external {
                let passing = external.screen(via, (screened, chunk.is_none()), &mut self.screen);
                screened = body.during(passing).await.map_err(Stop::Guardrail)?;
            }
            whole = whole.filter(|whole| whole.len() + screened.len() <= Entry::BODY_BYTES_MAX);
            whole.iter_mut().for_each(|whole| whole.extend_from_slice(&screened));
            if self.api == ClientApi::Responses && has_numbered_event(&screened) {
                last_sent.clone_from(&screened);
            }
            sender.send(screened).await;
            if chunk.is_none() {
                break;
            }
        }
        if let Some(external) = external {
            external.observe(via, &mut self.screen).await;
        }
        Ok(whole.map(BytesMut::freeze))
    }

    /// Runs the built-in guardrails on a chunk, or on the end of the stream.
    fn screen_chunk(
        &mut self,
        rewriter: &mut StreamRewriter<Progress>,
        chunk: Option<&Bytes>,
    ) -> Result<Bytes, RequestError> {
        let screened = match chunk {
            _ if self.screen.is_empty() => Bytes::new(),
            Some(chunk) => rewriter.feed(&mut self.screen, chunk),
            None => rewriter.close(&mut self.screen),
        };
        self.check_block()?;
        Ok(if self.screen.can_intervene() { screened } else { chunk.cloned().unwrap_or_default() })
    }
}

/// Returns `false` for keep-alive comments.
fn has_numbered_event(events: &[u8]) -> bool {
    const FIELD: &[u8] = b"sequence_number";
    events.windows(FIELD.len()).rev().any(|window| window == FIELD)
}
