//! Builds HTTP responses and server-sent events.

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::Frame;
use hyper::header::{CONTENT_TYPE, HeaderName, HeaderValue, RETRY_AFTER};
use hyper::{Response, StatusCode};
use serde::Serialize;
use serde_json::{Value, json};
use std::io;

/// Any body this provider sends.
pub(crate) type Body = UnsyncBoxBody<Bytes, io::Error>;
/// An HTTP response.
pub(crate) type Reply = Response<Body>;

/// Returns a body of one chunk.
pub(crate) fn full_body(bytes: impl Into<Bytes>) -> Body {
    Full::new(bytes.into()).map_err(|never| match never {}).boxed_unsync()
}

/// Returns a response with a status, content type and body.
pub(crate) fn reply(status: StatusCode, content_type: &'static str, body: Body) -> Reply {
    let mut reply = Response::new(body);
    *reply.status_mut() = status;
    reply.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    reply
}

/// Returns a JSON response.
pub(crate) fn json(status: StatusCode, value: &impl Serialize) -> Reply {
    let text = serde_json::to_vec(value).expect("our own values have text keys");
    reply(status, "application/json", full_body(text))
}

/// Returns an error response in OpenAI's format.
pub(crate) fn error(status: StatusCode, code: &str, message: &str) -> Reply {
    let kind = if status.is_server_error() { "server_error" } else { "invalid_request_error" };
    json(status, &json!({"error": {"message": message, "type": kind, "param": null, "code": code}}))
}

/// Sets a header, unless its value is not legal.
pub(crate) fn with_header(mut reply: Reply, name: &'static str, value: &str) -> Reply {
    if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
        reply.headers_mut().insert(HeaderName::from_static(name), value);
    }
    reply
}

/// Copies the `retry-after` header of `original`, if it has one.
pub(crate) fn with_retry_after(mut reply: Reply, original: &Reply) -> Reply {
    if let Some(after) = original.headers().get(RETRY_AFTER) {
        reply.headers_mut().insert(RETRY_AFTER, after.clone());
    }
    reply
}

/// Encodes a server-sent event that has its type both as its name and in its data.
pub(crate) fn event(kind: &str, mut data: Value) -> String {
    data["type"] = json!(kind);
    format!("event: {kind}\ndata: {data}\n\n")
}

/// Returns a body that sends `chunks` as the connection takes them.
pub(crate) fn streamed_body(chunks: impl Stream<Item = Bytes> + Send + 'static) -> Body {
    StreamBody::new(chunks.map(|chunk| Ok(Frame::data(chunk)))).boxed_unsync()
}

/// Returns a body that sends `chunks` and then breaks the connection.
pub(crate) fn broken_body(chunks: impl Stream<Item = Bytes> + Send + 'static) -> Body {
    let broken = async {
        // hyper discards unwritten data when a body fails. Yielding once makes it write first.
        tokio::task::yield_now().await;
        Err(io::Error::other("simulated disconnect"))
    };
    StreamBody::new(chunks.map(|chunk| Ok(Frame::data(chunk))).chain(stream::once(broken))).boxed_unsync()
}

/// The mark of a response that is never sent. The server closes the connection instead.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Withheld;

/// Returns a 200 with raw bytes.
pub(crate) fn octets(bytes: Bytes) -> Reply {
    reply(StatusCode::OK, "application/octet-stream", full_body(bytes))
}
