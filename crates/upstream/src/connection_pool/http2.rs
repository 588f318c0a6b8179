//! An HTTP/2 connection, which requests share up to the server's stream limit.

use super::SendError;
use super::connector::Socket;
use super::hide_empty_frames::WithoutEmptyFrames;
use crate::error_chain::BoxError;
use crate::pre_send_check::GuardedBody;
use crate::streamed_body::Unread;
use bytes::Bytes;
use futures_util::FutureExt;
use h2::client::{ResponseFuture, SendRequest};
use h2::{Reason, RecvStream, SendStream};
use http::header::{CONNECTION, CONTENT_LENGTH, TE, TRANSFER_ENCODING, UPGRADE};
use http::{Method, Request, Response};
use http_body::Body as _;
use quorate_domain::MonoTime;
use std::error::Error;
use std::future::poll_fn;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::task::{Context, Poll, ready};
use tokio::sync::watch;

/// The smallest stream limit that RFC 9113 (section 6.5.2) recommends to servers. No connection gets more.
pub(super) const STREAMS_MAX: usize = 100;
/// `h2` does not report that the settings have arrived. No server can announce this limit.
const STREAMS_BEFORE_SETTINGS: usize = usize::MAX - 1;
/// How much a server may send ahead of the reader. A client that stops reading holds this much memory.
const STREAM_WINDOW_BYTES: u32 = 1 << 20;
/// Unread data also holds the connection's window, so that has room for every stream's.
const CONNECTION_WINDOW_BYTES: u32 = STREAM_WINDOW_BYTES * (STREAMS_MAX as u32 + 1);
/// `h2` counts each unread frame as at least 256 bytes, and closes the connection if that adds too much. This lets
/// events of 16 bytes fill every window.
const SMALL_FRAME_BUDGET: usize = 16 * CONNECTION_WINDOW_BYTES as usize;
const HEADER_BYTES_MAX: u32 = 16 << 10;

/// An HTTP/2 connection, which may still be opening. It closes once it and its responses are dropped.
pub(super) struct Connection {
    pub(super) created_at: MonoTime,
    phase: watch::Sender<Phase>,
    sender: OnceLock<SendRequest<Bytes>>,
    n_slots: AtomicUsize,
    /// A copy of the server's stream limit. The pool reads it under its lock, and `h2` holds its own while it writes.
    server_limit: AtomicUsize,
}

#[derive(Clone)]
pub(super) enum Phase {
    Connecting,
    /// The stream limit is not known yet, so only the first request may go.
    Open,
    Ready,
    /// The connection could not be opened.
    Failed(Arc<dyn Error + Send + Sync>),
    /// It takes no more requests.
    Closed,
    /// The server chose HTTP/1.1.
    Declined,
}

/// A request's reservation of a stream. It is held until the response has been read.
pub(super) struct Slot {
    connection: Arc<Connection>,
    is_first: bool,
    is_counted: bool,
}

impl Connection {
    pub(super) fn new(now: MonoTime) -> Arc<Self> {
        Arc::new(Self {
            created_at: now,
            phase: watch::Sender::new(Phase::Connecting),
            sender: OnceLock::new(),
            n_slots: AtomicUsize::new(0),
            server_limit: AtomicUsize::new(0),
        })
    }

    /// Moves on to a phase, unless the connection is gone or has ended.
    pub(super) fn enter(connection: &Weak<Self>, phase: Phase) {
        if let Some(connection) = connection.upgrade().filter(|it| !it.has_ended()) {
            connection.phase.send_replace(phase);
        }
    }

    /// Runs the connection to its end.
    pub(super) async fn run(this: &Weak<Self>, socket: Socket) -> Result<(), BoxError> {
        let (sender, mut driver) = h2::client::Builder::new()
            .initial_max_send_streams(STREAMS_BEFORE_SETTINGS)
            .initial_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .data_frame_budget(SMALL_FRAME_BUDGET)
            .max_header_list_size(HEADER_BYTES_MAX)
            .enable_push(false)
            .handshake(WithoutEmptyFrames::new(socket))
            .await?;
        let Some(_) = this.upgrade().map(|it| it.sender.set(sender)) else { return Ok(()) };
        Self::enter(this, Phase::Open);
        let mut limit = STREAMS_BEFORE_SETTINGS;
        poll_fn(|context| {
            // Each stream reports the connection's error itself.
            let ended = driver.poll_unpin(context).map(drop);
            let before = std::mem::replace(&mut limit, driver.max_concurrent_send_streams());
            if limit != before {
                this.upgrade().inspect(|it| it.server_limit.store(limit, Ordering::Release));
                Self::enter(this, Phase::Ready);
            }
            ended
        })
        .await;
        Self::enter(this, Phase::Closed);
        Ok(())
    }

    pub(super) fn has_ended(&self) -> bool {
        matches!(*self.phase.borrow(), Phase::Failed(_) | Phase::Closed | Phase::Declined)
    }

    pub(super) fn n_requests(&self) -> usize {
        self.n_slots.load(Ordering::Acquire)
    }

    /// Returns the most requests that it takes at once, if that is known.
    pub(super) fn streams_max(&self) -> Option<usize> {
        let is_ready = matches!(*self.phase.borrow(), Phase::Ready);
        is_ready.then(|| self.server_limit.load(Ordering::Acquire).min(STREAMS_MAX))
    }

    pub(super) fn take_slot(self: &Arc<Self>) -> Slot {
        let is_first = self.n_slots.fetch_add(1, Ordering::AcqRel) == 0;
        Slot { connection: Arc::clone(self), is_first, is_counted: true }
    }
}

impl Slot {
    /// Waits for the connection. Returns `false` if the request must go to another.
    ///
    /// # Errors
    /// The connection could not be opened.
    pub(super) async fn wait(&mut self) -> Result<bool, SendError> {
        let (mut phases, is_first) = (self.connection.phase.subscribe(), self.is_first);
        let is_decided = |phase: &Phase| match phase {
            Phase::Connecting => false,
            Phase::Open => is_first,
            Phase::Ready | Phase::Failed(_) | Phase::Closed | Phase::Declined => true,
        };
        let phase = phases.wait_for(is_decided).await.expect("the slot keeps the sender").clone();
        match phase {
            Phase::Failed(error) if is_first => Err(SendError::Connect(Box::new(error))),
            // One bad address of a provider must not fail every request that waited for it.
            Phase::Failed(error) => Err(SendError::Unsent(Box::new(error))),
            Phase::Declined => Ok(false),
            Phase::Connecting | Phase::Open | Phase::Ready | Phase::Closed => {
                // More requests may have been waiting than the server turns out to allow.
                let limit =
                    self.connection.streams_max().filter(|_| !is_first).map_or(usize::MAX, |it| it.max(1));
                let leave = |n_slots: usize| (n_slots > limit).then(|| n_slots - 1);
                self.is_counted =
                    self.connection.n_slots.try_update(Ordering::AcqRel, Ordering::Acquire, leave).is_err();
                Ok(self.is_counted)
            }
        }
    }

    /// Sends a request, once [`Slot::wait`] has allowed it.
    pub(super) async fn send(self, request: Request<GuardedBody>) -> Result<Response<Body>, SendError> {
        let closed = |error: h2::Error| {
            Connection::enter(&Arc::downgrade(&self.connection), Phase::Closed);
            SendError::Unsent(error.into())
        };
        let (head, mut body) = split(request);
        let mut sender = self.connection.sender.get().expect("the connection was opened").clone();
        poll_fn(|context| sender.poll_ready(context)).await.map_err(closed)?;
        let take_chunks =
            |body: GuardedBody| body.into_chunks().map_err(|withheld| SendError::Broken(withheld.into()));
        let response = if body.size_hint().lower() == 0 {
            // The head is the whole request, so the check runs before it is sent.
            take_chunks(body)?;
            sender.send_request(head, true).map_err(closed)?.0
        } else {
            let (response, mut stream) = sender.send_request(head, false).map_err(closed)?;
            // The stream may have to wait, and the check must run after that.
            poll_fn(|context| sender.poll_ready(context)).await.map_err(closed)?;
            let (streamed, mut chunks) = (body.streamed.take(), take_chunks(body)?);
            if let Some(streamed) = streamed {
                return Ok(Box::pin(upload(streamed, stream, response))
                    .await?
                    .map(|stream| Body { stream, _slot: self }));
            }
            // If the server has reset the stream, the response says why.
            while chunks.pop_front().is_some_and(|chunk| stream.send_data(chunk, chunks.is_empty()).is_ok()) {
            }
            response
        };
        Ok(response.await.map_err(send_error)?.map(|stream| Body { stream, _slot: self }))
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.connection.n_slots.fetch_sub(self.is_counted.into(), Ordering::AcqRel);
    }
}

/// Sends a body as fast as the server takes it, until the server responds.
async fn upload(
    mut body: Box<Unread>,
    mut stream: SendStream<Bytes>,
    response: ResponseFuture,
) -> Result<Response<RecvStream>, SendError> {
    let sending = async {
        while let Some(mut chunk) = body.next_chunk().await? {
            while !chunk.is_empty() {
                stream.reserve_capacity(chunk.len());
                // If the server has reset the stream, the response says why.
                while stream.capacity() == 0 {
                    let Some(Ok(_)) = poll_fn(|context| stream.poll_capacity(context)).await else {
                        return Ok(());
                    };
                }
                let part = chunk.split_to(chunk.len().min(stream.capacity()));
                let Ok(()) = stream.send_data(part, chunk.is_empty() && body.length == 0) else {
                    return Ok(());
                };
            }
        }
        Ok::<_, BoxError>(())
    };
    tokio::select! {
        biased;
        response = response => response.map_err(send_error),
        Err(error) = sending => Err(SendError::Broken(error)),
    }
}

fn send_error(error: h2::Error) -> SendError {
    if was_refused_unread(&error) {
        SendError::Refused(error.into())
    } else {
        SendError::Broken(error.into())
    }
}

/// Returns the head in the form that HTTP/2 requires (RFC 9113, section 8.2.2), and the body.
fn split(request: Request<GuardedBody>) -> (Request<()>, GuardedBody) {
    let (mut head, body) = request.into_parts();
    for name in [CONNECTION, TE, TRANSFER_ENCODING, UPGRADE] {
        head.headers.remove(name);
    }
    for name in ["keep-alive", "proxy-connection"] {
        head.headers.remove(name);
    }
    let length = body.size_hint().lower();
    if length > 0 || ![Method::GET, Method::HEAD, Method::DELETE, Method::OPTIONS].contains(&head.method) {
        head.headers.insert(CONTENT_LENGTH, length.into());
    }
    (Request::from_parts(head, ()), body)
}

/// Checks whether the server has read nothing of the request, so that sending it again bills nothing twice
/// (RFC 9113, section 8.7).
fn was_refused_unread(error: &h2::Error) -> bool {
    // `h2` gives a GOAWAY's error only to the streams above its last stream id, whatever its code.
    let leaves = error.is_go_away();
    let refuses = error.is_reset() && error.reason() == Some(Reason::REFUSED_STREAM);
    error.is_remote() && (leaves || refuses)
}

/// A response's body. Dropping it resets its stream.
pub(crate) struct Body {
    stream: RecvStream,
    _slot: Slot,
}

impl Body {
    pub(super) fn poll_data(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, h2::Error>> {
        Poll::Ready(match ready!(self.stream.poll_data(context)) {
            Some(Ok(data)) => {
                // It fails only for a stream that has ended.
                drop(self.stream.flow_control().release_capacity(data.len()));
                Ok(Some(data))
            }
            // A server that responds before it has read the request ends the stream like this (section 8.1).
            Some(Err(error)) if error.is_reset() && error.reason() == Some(Reason::NO_ERROR) => Ok(None),
            Some(Err(error)) => Err(error),
            None => Ok(None),
        })
    }
}
