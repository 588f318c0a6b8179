//! Sends keep-alive comments on idle streams, because proxies often close a connection after 30 or 60 silent
//! seconds.
//!
//! Until the first comment, a failure has its own HTTP status. After it, the response is committed as a
//! stream with status 200. Targets are still tried, and if all fail, the error becomes the stream's last
//! event.

use crate::error::RequestError;
use crate::request::{is_event_stream, response_from};
use axum::body::{Body, to_bytes};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::once;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, StatusCode};
use http_body::{Body as HttpBody, Frame};
use quorate_dialect::chat::error_body_to_event;
use quorate_dialect::{ClientApi, Operation};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::sync::oneshot::{self, error::RecvError};
use tokio::time::{Sleep, sleep};

/// The idle time before the first comment, and before each later one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Schedule {
    first: Duration,
    then: Duration,
}

/// Waits for the response of the request's task. Starts a stream without it if it takes longer than
/// `interval`.
pub(crate) async fn wait(
    mut pending: oneshot::Receiver<Response>,
    interval: Duration,
) -> (Response, Schedule) {
    match tokio::time::timeout(interval, &mut pending).await {
        Ok(result) => (received(result), Schedule { first: interval, then: interval }),
        Err(_elapsed) => {
            let headers = HeaderMap::from_iter([
                (CONTENT_TYPE, HeaderValue::from_static("text/event-stream")),
                (CACHE_CONTROL, HeaderValue::from_static("no-cache")),
            ]);
            let rest = once(delayed_body(pending)).map(Body::into_data_stream).flatten();
            let schedule = Schedule { first: Duration::ZERO, then: interval };
            (response_from(StatusCode::OK, headers, Body::from_stream(rest)), schedule)
        }
    }
}

/// Returns the response of the request's task, or an error if that task ended without one.
pub(crate) fn received(result: Result<Response, RecvError>) -> Response {
    result.unwrap_or_else(|_| RequestError::NotReady.into_response())
}

/// Adds keep-alive comments to a stream. Any other response is returned unchanged.
pub(crate) fn add_comments(
    response: Response,
    api: ClientApi,
    Schedule { first, then }: Schedule,
) -> Response {
    let Some(comment) = comment(api).filter(|_| is_event_stream(response.headers())) else { return response };
    response
        .map(|body| Body::new(KeepAliveBody { body, comment, timer: Box::pin(sleep(first)), interval: then }))
}

/// Returns the text that this API's clients ignore, if there is any.
const fn comment(api: ClientApi) -> Option<&'static str> {
    match api {
        // Google's Python SDK parses every non-blank line as data, and its .NET SDK finds no event after a
        // blank line.
        ClientApi::Gemini => None,
        ClientApi::OpenAi
        | ClientApi::OpenAiEvents
        | ClientApi::Completions
        | ClientApi::Responses
        | ClientApi::Anthropic => Some(": keep-alive\n\n"),
    }
}

/// Returns whether a stream may start before the provider responds. Audio and transcripts may arrive buffered
/// even if the client asked for a stream.
pub(crate) const fn is_supported(api: ClientApi, operation: Operation) -> bool {
    comment(api).is_some() && matches!(operation, Operation::Chat | Operation::Completions)
}

/// Returns the rest of a stream that has already started. A buffered response, such as an error, becomes its
/// last event.
async fn delayed_body(pending: oneshot::Receiver<Response>) -> Body {
    let response = received(pending.await);
    let is_success = response.status().is_success();
    if is_success && is_event_stream(response.headers()) {
        return response.into_body();
    }
    // A buffered success is not what the client asked for.
    let status = if is_success { StatusCode::BAD_GATEWAY } else { response.status() };
    let body = to_bytes(response.into_body(), usize::MAX).await.unwrap_or_default();
    error_body_to_event(status.as_u16(), &body).into()
}

/// A stream of whole events, with a comment after each idle interval.
struct KeepAliveBody {
    body: Body,
    comment: &'static str,
    timer: Pin<Box<Sleep>>,
    interval: Duration,
}

impl HttpBody for KeepAliveBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = match Pin::new(&mut self.body).poll_frame(context) {
            Poll::Ready(frame) => frame,
            Poll::Pending => {
                ready!(self.timer.as_mut().poll(context));
                Some(Ok(Frame::data(Bytes::from_static(self.comment.as_bytes()))))
            }
        };
        let next = sleep(self.interval).deadline();
        self.timer.as_mut().reset(next);
        Poll::Ready(frame)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::BodyExt;

    const INTERVAL: Duration = Duration::from_secs(25);

    /// Returns what a client receives if its response is ready after this time.
    async fn receive(api: ClientApi, after: Duration, response: Response) -> (StatusCode, String) {
        let (sender, receiver) = oneshot::channel();
        let send = async {
            sleep(after).await;
            sender.send(response).unwrap();
        };
        let read = async {
            let (response, schedule) = wait(receiver, INTERVAL).await;
            let response = add_comments(response, api, schedule);
            let status = response.status();
            let body = response.into_body().collect().await.unwrap().to_bytes();
            (status, String::from_utf8(body.to_vec()).unwrap())
        };
        tokio::join!(read, send).0
    }

    fn stream(text: &'static str) -> Response {
        let headers = HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static("text/event-stream"))]);
        response_from(StatusCode::OK, headers, text.into())
    }

    #[tokio::test(start_paused = true)]
    async fn a_timely_response_is_unchanged() {
        let seconds = Duration::from_secs;
        assert_eq!(receive(ClientApi::OpenAi, seconds(24), stream("a")).await, (StatusCode::OK, "a".into()));
        let error = RequestError::CredentialsExhausted.into_response();
        let (status, text) = receive(ClientApi::OpenAi, seconds(24), error).await;
        assert_eq!(status, StatusCode::BAD_GATEWAY);
        assert!(text.starts_with(r#"{"error""#), "{text}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_response_is_preceded_by_comments() {
        let delay = Duration::from_secs(55);
        let (status, text) = receive(ClientApi::OpenAi, delay, stream("data: a\n\n")).await;
        assert_eq!((status, &*text), (StatusCode::OK, ": keep-alive\n\n: keep-alive\n\ndata: a\n\n"));
        let (_, text) = receive(ClientApi::Gemini, delay, stream("data: a\n\n")).await;
        assert_eq!(text, "data: a\n\n", "no comment works with all of Google's SDKs");
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_failure_becomes_an_event() {
        let error = RequestError::CredentialsExhausted.into_response();
        let (status, text) = receive(ClientApi::OpenAi, Duration::from_secs(30), error).await;
        assert_eq!(status, StatusCode::OK);
        assert!(text.starts_with(": keep-alive\n\ndata: {\"error\":{"), "{text}");
        assert!(
            text.contains("upstream_credentials_exhausted") && text.ends_with("data: [DONE]\n\n"),
            "{text}"
        );
    }
}
