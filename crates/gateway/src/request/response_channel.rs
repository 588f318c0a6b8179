//! The channel from a request's task to its client: one response, and perhaps a stream of chunks.

use super::stream_copy::StreamCopy;
use axum::BoxError;
use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream::FuturesUnordered;
use futures_util::{StreamExt as _, TryStream, TryStreamExt as _};
use http::header::CONTENT_TYPE;
use http::{HeaderMap, StatusCode};
use http_body::{Body as HttpBody, Frame};
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// The chunks that are buffered for a client. Beyond these, a slow client slows its provider down.
const BUFFERED_CHUNKS: usize = 16;
/// A client that reads nothing for this long counts as disconnected.
const STALLED_AFTER: Duration = Duration::from_secs(120);
/// The shortest time after which a provider may close a connection that is not being read.
const LAGS_AFTER: Duration = Duration::from_secs(1);

/// The client, as the request's task sees it.
pub(crate) struct Client {
    /// `None` once the response is sent.
    response: Option<oneshot::Sender<Response>>,
    copy: Option<StreamCopy>,
}

impl Client {
    /// Creates a client, and the receiver of its response. Dropping the receiver disconnects the client.
    pub(crate) fn new() -> (Self, oneshot::Receiver<Response>) {
        let (sender, receiver) = oneshot::channel();
        (Self { response: Some(sender), copy: None }, receiver)
    }

    /// Returns a copy that fills as the client is sent a stream.
    pub(crate) fn copy_stream(&mut self) -> StreamCopy {
        self.copy.insert(StreamCopy::new()).clone()
    }

    /// Returns whether the client no longer waits for a response.
    pub(crate) fn is_gone(&self) -> bool {
        self.response.as_ref().is_none_or(oneshot::Sender::is_closed)
    }

    /// Resolves when the client no longer waits for a response.
    pub(crate) async fn gone(&mut self) {
        if let Some(sender) = &mut self.response {
            sender.closed().await;
        }
    }

    /// Sends the response. Does nothing if the client has disconnected or already has one.
    pub(crate) fn respond(&mut self, response: Response) {
        if let Some(sender) = self.response.take() {
            drop(sender.send(response));
        }
    }

    /// Sends the head of a streaming response, and returns the sender of its body.
    pub(crate) fn start_stream(&mut self, status: StatusCode, headers: HeaderMap) -> StreamSender {
        let (chunks, chunk_receiver) = mpsc::channel(BUFFERED_CHUNKS);
        let (interrupt, interrupt_receiver) = oneshot::channel();
        let body = StreamBody { chunks: chunk_receiver, interrupt: Some(interrupt_receiver) };
        self.respond(response_from(status, headers, Body::new(body)));
        StreamSender {
            chunks,
            interrupt: Some(interrupt),
            is_connected: true,
            has_lagged: false,
            copy: self.copy.take(),
        }
    }
}

/// An early end of a stream, which discards its buffered chunks.
enum Interrupt {
    /// Ends the body with this event.
    LastEvent(Bytes),
    /// Ends the body with an error, which closes the connection.
    Abort,
}

/// The sending side of a streaming response. Dropping it ends the body normally.
pub(crate) struct StreamSender {
    chunks: mpsc::Sender<Bytes>,
    /// `None` once it is used.
    interrupt: Option<oneshot::Sender<Interrupt>>,
    is_connected: bool,
    has_lagged: bool,
    copy: Option<StreamCopy>,
}

impl StreamSender {
    /// Sends a chunk, and waits if the buffer is full.
    ///
    /// Aborts the body after [`STALLED_AFTER`], so that a client that resumes reading cannot mistake a
    /// truncated response for a complete one.
    pub(crate) async fn send(&mut self, chunk: Bytes) {
        self.copy.iter().for_each(|copy| copy.push(&chunk));
        if self.is_connected && !chunk.is_empty() {
            if self.is_full() && !self.has_lagged {
                self.has_lagged = tokio::time::timeout(LAGS_AFTER, self.chunks.reserve()).await.is_err();
            }
            let sent = tokio::time::timeout(STALLED_AFTER, self.chunks.send(chunk)).await;
            self.is_connected = matches!(sent, Ok(Ok(())));
            if sent.is_err() {
                self.interrupt(Interrupt::Abort);
            }
        }
    }

    /// Sends a chunk if that needs no wait and no copy. Otherwise returns it, for [`StreamSender::send`].
    pub(crate) fn try_send(&mut self, chunk: Bytes) -> Result<(), Bytes> {
        if self.copy.is_some() {
            return Err(chunk);
        }
        if chunk.is_empty() || !self.is_connected {
            return Ok(());
        }
        self.chunks.try_send(chunk).map_err(mpsc::error::TrySendError::into_inner)
    }

    /// Ends the stream with this event, without waiting. The client does not get the chunks it has not read
    /// yet.
    pub(crate) fn end_now(mut self, last_event: Bytes) {
        self.interrupt(Interrupt::LastEvent(last_event));
    }

    /// Closes the connection. It is the only way to report an error in a format that has no error event.
    pub(crate) fn abort(mut self) {
        self.interrupt(Interrupt::Abort);
    }

    fn interrupt(&mut self, interrupt: Interrupt) {
        if let Some(sender) = self.interrupt.take() {
            drop(sender.send(interrupt));
        }
    }

    /// Returns whether the client read so slowly that the provider may have closed the stream.
    pub(crate) const fn has_lagged(&self) -> bool {
        self.has_lagged
    }

    /// Returns whether the next chunk has to wait for the client.
    pub(crate) fn is_full(&self) -> bool {
        self.chunks.capacity() == 0
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.is_connected && !self.chunks.is_closed()
    }

    /// Resolves when the client disconnects. The body does not end before it is dropped.
    pub(crate) fn disconnected(&self) -> impl Future<Output = ()> + use<> {
        let chunks = self.chunks.clone();
        async move { chunks.closed().await }
    }
}

struct StreamBody {
    chunks: mpsc::Receiver<Bytes>,
    /// `None` once the sender has interrupted the stream or was dropped.
    interrupt: Option<oneshot::Receiver<Interrupt>>,
}

impl StreamBody {
    fn poll_interrupt(&mut self, context: &mut Context<'_>) -> Option<Interrupt> {
        let Poll::Ready(received) = Pin::new(self.interrupt.as_mut()?).poll(context) else { return None };
        self.interrupt = None;
        let interrupt = received.ok()?;
        self.chunks.close();
        while self.chunks.try_recv().is_ok() {}
        Some(interrupt)
    }
}

impl HttpBody for StreamBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        match self.poll_interrupt(context) {
            Some(Interrupt::LastEvent(event)) => Poll::Ready(Some(Ok(Frame::data(event)))),
            Some(Interrupt::Abort) => Poll::Ready(Some(Err(io::Error::other("the response was aborted")))),
            None => self.chunks.poll_recv(context).map(|chunk| chunk.map(|bytes| Ok(Frame::data(bytes)))),
        }
    }
}

/// Polls a future only when it was woken. A stream's task runs for every event, and each poll of a drain or a
/// revocation takes a lock that all streams share.
pub(crate) fn when_woken<F: Future>(future: F) -> impl Future<Output = F::Output> + Unpin {
    let mut alone = FuturesUnordered::from_iter([future]);
    std::future::poll_fn(move |context| {
        ready!(alone.poll_next_unpin(context)).map_or(Poll::Pending, Poll::Ready)
    })
}

pub(crate) fn response_from(status: StatusCode, headers: HeaderMap, body: Body) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    *response.headers_mut() = headers;
    response
}

/// Drops empty chunks. HTTP/2 would send each as a frame, and a client closes a connection that has too many.
pub(crate) fn streamed_body(
    chunks: impl TryStream<Ok = Bytes, Error: Into<BoxError>> + Send + 'static,
) -> Body {
    Body::from_stream(chunks.try_filter(|chunk| std::future::ready(!chunk.is_empty())))
}

/// Returns whether the headers declare server-sent events.
pub(crate) fn is_event_stream(headers: &HeaderMap) -> bool {
    const MEDIA_TYPE: &[u8] = b"text/event-stream";
    let start = headers
        .get(CONTENT_TYPE)
        .and_then(|value| value.as_bytes().trim_ascii_start().get(..MEDIA_TYPE.len()));
    start.is_some_and(|start| start.eq_ignore_ascii_case(MEDIA_TYPE))
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::BodyExt;

    async fn stream_of(chunks: &[&'static str]) -> (StreamSender, Body) {
        let (mut client, response) = Client::new();
        let mut sender = client.start_stream(StatusCode::OK, HeaderMap::new());
        for chunk in chunks {
            sender.send(Bytes::from_static(chunk.as_bytes())).await;
        }
        (sender, response.await.unwrap().into_body())
    }

    async fn text(body: Body) -> Bytes {
        body.collect().await.unwrap().to_bytes()
    }

    #[tokio::test]
    async fn a_finished_stream_delivers_every_chunk_and_an_interrupted_one_only_its_last_event() {
        let (sender, body) = stream_of(&["a", "b"]).await;
        drop(sender);
        assert_eq!(text(body).await, "ab");
        let (sender, body) = stream_of(&["a", "b"]).await;
        sender.end_now(Bytes::from_static(b"revoked"));
        assert_eq!(text(body).await, "revoked");
    }

    #[tokio::test]
    async fn a_streamed_body_drops_empty_chunks_and_keeps_errors() {
        let chunks = [Ok(""), Ok("a"), Ok(""), Err("cut")].map(|chunk| chunk.map(Bytes::from));
        let mut body = streamed_body(futures_util::stream::iter(chunks));
        assert_eq!(body.frame().await.unwrap().unwrap().into_data().unwrap(), "a");
        assert!(body.frame().await.unwrap().is_err());
    }

    #[tokio::test]
    async fn an_aborted_stream_ends_with_an_error() {
        let (sender, body) = stream_of(&["a"]).await;
        sender.abort();
        assert!(body.collect().await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_client_that_resumes_reading_gets_an_error() {
        let (mut sender, body) = stream_of(&["a"; BUFFERED_CHUNKS]).await;
        assert!(sender.is_connected());
        sender.send(Bytes::from_static(b"b")).await;
        assert!(!sender.is_connected(), "the client read nothing");
        sender.send(Bytes::from_static(b"c")).await;
        drop(sender);
        assert!(body.collect().await.is_err());
    }

    #[tokio::test]
    async fn the_last_event_follows_the_chunks_that_the_client_has_read() {
        let (sender, mut body) = stream_of(&["a", "b"]).await;
        assert_eq!(body.frame().await.unwrap().unwrap().into_data().unwrap(), "a");
        sender.end_now(Bytes::from_static(b"revoked"));
        assert_eq!(text(body).await, "revoked");
    }
}
