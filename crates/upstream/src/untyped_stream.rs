//! Recognises a stream of events that arrives without a `Content-Type`, as those of ChatGPT's backend do.

use crate::connection_pool::ResponseBody;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Response};
use quorate_dialect::Wording;
use std::future::poll_fn;
use std::time::Duration;

/// The starts of an event. No JSON begins with any part of them.
const EVENT_STARTS: [&[u8]; 5] = [b":", b"data:", b"event:", b"id:", b"retry:"];

/// Returns whether a request mentions a stream. For any other, the head of the response is not held back.
#[cold]
pub(crate) fn may_be_expected(path: &str, request: &Wording) -> bool {
    const FIELD: &[u8] = b"\"stream\"";
    let mut parts = std::iter::once(&request.body).chain(&request.rest);
    !request.is_unread
        && (path.contains(":stream") || parts.any(|part| part.windows(FIELD.len()).any(|it| it == FIELD)))
}

/// Gives a response the type of a stream if its body begins like one within `wait`. The body stays whole.
pub(crate) async fn with_type(response: Response<ResponseBody>, wait: Duration) -> Response<ResponseBody> {
    let (mut head, mut body) = response.into_parts();
    let Ok(first) = tokio::time::timeout(wait, poll_fn(|context| body.poll_chunk(context))).await else {
        return Response::from_parts(head, body);
    };
    if matches!(&first, Ok(Some(chunk)) if begins_event(chunk)) {
        head.headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/event-stream"));
    }
    Response::from_parts(head, ResponseBody::Peeked(Box::new((Some(first), body))))
}

fn begins_event(chunk: &[u8]) -> bool {
    let start = chunk.trim_ascii_start();
    !start.is_empty() && EVENT_STARTS.iter().any(|it| start.starts_with(it) || it.starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_start_of_an_event_is_told_from_json_and_text() {
        assert!(["event: a", "\ndata: {}", "da", ": ping"].iter().all(|it| begins_event(it.as_bytes())));
        assert!(
            !["{\"data:\":1}", "", " \n", "error", "<html>"].iter().any(|it| begins_event(it.as_bytes()))
        );
    }
}
