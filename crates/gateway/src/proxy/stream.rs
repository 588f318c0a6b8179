//! A streaming answer on its way from the provider to the client.
//!
//! Until the first content nothing is given to the client, so that another target can still be tried. After it, a
//! stream that breaks ends with an error event, never as if it were whole. What the provider calls the end is passed
//! on only when the answer is settled. A client that hangs up is no end: the provider bills on, and its usage is
//! worth waiting for, for a while.

mod ending;

use super::Proxy;
use super::attempt::{Asked, Target, Tried, broken_off, told};
use super::charge::{Assume, Charged, Stake};
use super::idempotency::Execution;
use super::pass::Pass;
use super::reply::{Caller, Listener};
use super::request::{Label, Ticket};
use super::stay::Stay;
use super::targets::Sent;
use crate::error::RequestError;
use axum::response::IntoResponse;
use bytes::{Bytes, BytesMut};
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, StatusCode};
use quorate_dialect::Translator;
use quorate_dialect::openai::{Passed, StreamEnd, StreamReader, UsageChunk, refusal_of, without_comments};
use quorate_domain::{Clock, MonoTime, Tokens};
use quorate_routing::Cause;
use quorate_upstream::{AttemptError, UpstreamBody, UpstreamResponse};
use std::sync::Arc;

/// So much is held back of what comes before the first content. A stream that says more is passed on as it comes: no other target is tried then.
const HELD_BYTES_MAX: usize = 1 << 20;

/// So many chunks, or a quarter of those asked for, may come without a token of the answer and unrecognised: annotations,
/// empty ones. A stream is not cut for them.
const CHUNKS_WITHOUT_TOKENS: u64 = 16;

/// How much of an answer was asked for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Extent {
    /// The limit of each choice, in tokens.
    pub(super) limit: Tokens,
    pub(super) n_choices: u64,
}

impl Extent {
    pub(super) const UNLIMITED: Self = Self { limit: Tokens::new(u64::MAX), n_choices: 1 };

    fn asked_for(&self) -> Tokens {
        self.limit.saturating_mul(self.n_choices)
    }

    /// Whether an answer is so long that its provider cannot mean to end it where it should.
    fn is_ignored_by(&self, tokens: Tokens) -> bool {
        let without_tokens = CHUNKS_WITHOUT_TOKENS.max(self.asked_for().get() / 4);
        self.exceeded_by(tokens) > Tokens::new(without_tokens)
    }

    /// By how much an answer of so many tokens is longer than was asked for. What decides that a stream is cut leaves
    /// room for chunks that bring none; what is charged for it does not (G1).
    fn exceeded_by(&self, tokens: Tokens) -> Tokens {
        tokens.saturating_sub(self.asked_for())
    }
}

/// A streaming answer that has begun.
pub(super) struct Stream {
    status: StatusCode,
    headers: HeaderMap,
    body: UpstreamBody,
    reader: StreamReader,
    stake: Stake,
    target: Target,
    sent: Sent,
    extent: Extent,
    /// What came with the first content, for the client.
    held: BytesMut,
    /// The end, if it came with the first content.
    last: Bytes,
    /// For how long it is read, however many pieces come.
    stay: Stay,
    /// What the stream must not outlive, if there is such a thing.
    pass: Option<Arc<Pass>>,
    /// Why it broke off, if that is known.
    broken: Option<RequestError>,
    /// Why it was cut, if we cut it though there was more, or a client that did not take it.
    withdrawn: Option<RequestError>,
    /// The record of a request with an `Idempotency-Key`.
    execution: Option<Box<Execution>>,
}

/// A stream that brought no content.
pub(super) enum Broken {
    /// The connection failed.
    Attempt(AttemptError),
    /// The provider sent an error instead.
    ErrorInside,
    /// The model gave up, and the provider says no more of it.
    Off,
    /// It ended, or was no stream of events.
    Empty,
    /// Its client has hung up and it is not worth reading on, or this node is to stop.
    Left,
}

/// What the stream does next.
enum Next {
    Piece(Bytes),
    End,
    Broken(RequestError),
    /// Nobody listens, and it is not worth reading on.
    Left,
    Withdrawn(RequestError),
}

/// Why nothing more is passed on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stopped {
    /// The provider came to an end, or broke off.
    ByProvider,
    /// It is left before its end: its pass is over, its client has gone, or this node is to stop.
    Left,
    /// It is left, as it pays no heed to the limit it was told: what more it says nobody has asked for, and nobody reserved.
    AtLimit,
}

impl Stream {
    pub(super) fn new(
        response: UpstreamResponse,
        Asked { target, pass, stake, stay, sent }: Asked,
        extent: Extent,
        shows_usage: bool,
    ) -> Self {
        let stay = stay.streamed(target.when_client_leaves);
        let usage_chunk = if shows_usage { UsageChunk::Show } else { UsageChunk::Hide };
        Self {
            status: response.status,
            headers: response.headers,
            body: response.body,
            reader: StreamReader::new(usage_chunk, extent.n_choices, Translator::EVENT_BYTES_MAX),
            stake,
            target,
            sent,
            extent,
            held: BytesMut::new(),
            last: Bytes::new(),
            stay,
            pass: Some(pass).filter(|pass| pass.ends_streams()),
            broken: None,
            withdrawn: None,
            execution: None,
        }
    }

    pub(super) fn status(&self) -> StatusCode {
        self.status
    }

    pub(super) fn headers_mut(&mut self) -> &mut HeaderMap {
        &mut self.headers
    }

    /// Reads up to the first content, or to the end if that comes first. What comes before it, as a role, is no answer yet.
    pub(super) async fn read_to_content(
        &mut self,
        caller: &mut Caller,
        clock: &dyn Clock,
    ) -> Result<(), Broken> {
        loop {
            let piece = tokio::select! {
                biased;
                piece = self.body.piece_before_content() => piece.map_err(Broken::Attempt)?,
                () = self.stay.over(caller, clock) => return Err(Broken::Left),
            };
            let is_end = piece.is_none();
            let passed = match piece {
                Some(piece) => self.reader.feed(&piece).map_err(|_| Broken::Empty)?,
                None => self.reader.close(),
            };
            self.held.extend_from_slice(&without_comments(&passed.forward));
            self.last = passed.last;
            let seen = self.reader.seen();
            match (seen.has_content(), &seen.error) {
                (true, _) => return Ok(()),
                (false, Some(_)) => return Err(Broken::ErrorInside),
                (false, None) if seen.is_broken_off && (is_end || seen.done) => return Err(Broken::Off),
                (false, None) if is_end => return Err(Broken::Empty),
                (false, None) if self.held.len() > HELD_BYTES_MAX => return Ok(()),
                (false, None) => {}
            }
        }
    }

    /// Gives up a stream without content: the client knows nothing of it yet.
    pub(super) async fn abandon(self, proxy: &Proxy, broken: Broken) -> Tried {
        // A model that gave up had begun, and may have thought for long without a word.
        let (usage, assume) = if self.reader.seen().is_broken_off {
            (self.usage(true), Assume::AtLeast(self.least_cost()))
        } else {
            (self.reader.seen().usage, Assume::Nothing)
        };
        let Self { body, reader, stake, target, mut headers, last, .. } = self;
        // The provider is left before its place goes to somebody else (I11).
        drop(body);
        match broken {
            Broken::Attempt(error) => proxy.not_answered(&target, stake, &error).await,
            Broken::Empty => {
                let charged = proxy.charge_in_full(stake).await;
                let told = RequestError::ProviderBadAnswer(target.provider.name().to_string());
                target.failed(Cause::Broken.into(), told.into_response(), charged)
            }
            Broken::Off => broken_off(&target, proxy.settle(stake, usage, &target, assume).await),
            Broken::Left => Tried::Left { charged: proxy.charge_in_full(stake).await },
            Broken::ErrorInside => {
                let charged = proxy.settle(stake, usage, &target, assume).await;
                let error = reader.seen().error.clone().unwrap_or_default();
                headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
                proxy.refused_inside(&target, &error, (headers, refusal_of(&last)), charged)
            }
        }
    }

    /// Passes the stream on to its end and settles it. Says what was charged.
    pub(super) async fn pass_on(mut self, proxy: &Proxy, caller: Caller, ticket: &mut Ticket) -> Charged {
        let _open = proxy.parts.metrics.stream_open();
        self.execution = ticket.execution.take();
        if let Some(execution) = &mut self.execution {
            execution.begin_stream(self.status, &self.headers);
        }
        let mut client = caller.give_stream(self.status, std::mem::take(&mut self.headers));
        let mut last = Bytes::new();
        self.withdrawn = self.pass.as_ref().and_then(|pass| pass.check().err());
        if self.withdrawn.is_none() {
            let held = self.held.split().freeze();
            self.give(&mut client, held).await;
            last = std::mem::take(&mut self.last);
        }
        let mut stopped = Stopped::ByProvider;
        while self.withdrawn.is_none() && last.is_empty() && !self.reader.seen().done {
            if self.extent.is_ignored_by(self.reader.seen().least_tokens()) {
                stopped = Stopped::AtLimit;
                break;
            }
            match self.next(&client, &*proxy.parts.clock).await {
                Next::Piece(piece) => match self.reader.feed(&piece) {
                    Ok(Passed { forward, last: end }) => {
                        self.give(&mut client, forward).await;
                        last = end;
                    }
                    Err(_too_long) => break,
                },
                Next::End => {
                    let passed = self.reader.close();
                    self.give(&mut client, passed.forward).await;
                    last = passed.last;
                    break;
                }
                Next::Broken(why) => {
                    self.broken = Some(why);
                    break;
                }
                Next::Left => {
                    // One whose choices have all finished is whole, though its provider has not said goodbye.
                    if matches!(self.reader.end(), StreamEnd::Cut) {
                        stopped = Stopped::Left;
                    }
                    break;
                }
                Next::Withdrawn(why) => self.withdrawn = Some(why),
            }
        }
        ticket.others_worked(proxy);
        if self.withdrawn.is_some() {
            stopped = Stopped::Left;
        }
        match stopped {
            Stopped::ByProvider => self.end(proxy, client, last, ticket).await,
            Stopped::Left => self.leave(proxy, client, ticket).await,
            Stopped::AtLimit => self.cut(proxy, client, ticket).await,
        }
    }

    /// Gives the client a piece, unless the pass ends first, or the time of the answer: a client may take its time to read.
    async fn give(&mut self, client: &mut Listener, piece: Bytes) {
        if let Some(execution) = &mut self.execution {
            execution.record(&piece);
        }
        let (left, late) = self.body.time_left();
        tokio::select! {
            biased;
            why = ends(self.pass.as_deref(), &self.stay) => self.withdrawn = Some(why),
            () = client.hear(piece) => {}
            () = tokio::time::sleep(left) => self.withdrawn = Some(told(&late).1),
        }
    }

    /// The next piece. Without a client to pass it on to, only for as long as its usage is worth the wait.
    async fn next(&mut self, client: &Listener, clock: &dyn Clock) -> Next {
        if !client.is_there() {
            return self.next_unheard(clock.mono()).await;
        }
        tokio::select! {
            // The pass first: not one more piece is given once it has ended.
            biased;
            why = ends(self.pass.as_deref(), &self.stay) => Next::Withdrawn(why),
            // Come back without a client.
            () = client.gone() => Next::Piece(Bytes::new()),
            piece = self.body.piece() => next_of(Ok(piece), &self.target.label),
        }
    }

    async fn next_unheard(&mut self, now: MonoTime) -> Next {
        let left = self.stay.left(now);
        if left.is_zero() {
            // A timeout of nothing would still take whatever is there at once, for ever.
            return Next::Left;
        }
        tokio::select! {
            () = self.stay.cut_off() => Next::Left,
            came = tokio::time::timeout(left, self.body.piece()) => next_of(came, &self.target.label),
        }
    }
}

/// Resolves when a stream has outlived what it must not outlive: its pass, or the time that this node has left.
pub(super) async fn ends(pass: Option<&Pass>, stay: &Stay) -> RequestError {
    let pass_ends = async {
        match pass {
            Some(pass) => pass.ends().await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        biased;
        why = pass_ends => why,
        () = stay.cut_off() => RequestError::CutOff,
    }
}

/// A provider's answer broke off or stood still after its first content.
pub(super) fn log_broken(label: &Label, error: &AttemptError) {
    tracing::warn!(request = label.request(), key = label.key(), route = label.route(), %error, "stream broke");
}

/// A piece, or the wait for one that ended.
type Came = Result<Result<Option<Bytes>, AttemptError>, tokio::time::error::Elapsed>;

fn next_of(piece: Came, label: &Label) -> Next {
    match piece {
        Ok(Ok(Some(piece))) => Next::Piece(piece),
        Ok(Ok(None)) => Next::End,
        Ok(Err(error)) => {
            log_broken(label, &error);
            Next::Broken(told(&error).1)
        }
        Err(_elapsed) => Next::Left,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_is_cut_when_it_is_much_too_long_and_charged_for_every_token_beyond() {
        let extent = Extent { limit: Tokens::new(1_000), n_choices: 1 };
        let seen = |tokens| {
            let tokens = Tokens::new(tokens);
            (extent.is_ignored_by(tokens), extent.exceeded_by(tokens).get())
        };
        assert_eq!(seen(1_000), (false, 0));
        assert_eq!(seen(1_100), (false, 100), "G1: charged, though it is not cut");
        assert_eq!(seen(1_250), (false, 250));
        assert_eq!(seen(1_251), (true, 251));
        let short = Extent { limit: Tokens::new(2), n_choices: 3 };
        assert!(!short.is_ignored_by(Tokens::new(22)) && short.is_ignored_by(Tokens::new(23)));
    }
}
