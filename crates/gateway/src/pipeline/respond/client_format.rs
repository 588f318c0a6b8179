//! Converts responses, streams and errors from the gateway's internal format to that of the client's API.

use crate::request::{X_REQUEST_ID, is_event_stream, streamed_body};
use axum::body::{Body, to_bytes};
use axum::response::Response;
use bytes::Bytes;
use futures_util::TryStreamExt as _;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use http::{HeaderMap, HeaderName, HeaderValue};
use http_body::{Body as HttpBody, Frame};
use quorate_dialect::internal::{FreeTextCalls, encode_interaction};
use quorate_dialect::{ClientApi, StreamEncoder};
use std::pin::Pin;
use std::task::{Context, Poll};

/// The header in which Anthropic's SDKs expect the request id.
const REQUEST_ID: HeaderName = HeaderName::from_static("request-id");

/// Converts a response to the format of this API.
pub(crate) async fn for_client(api: ClientApi, response: Response) -> Response {
    let Some(encoder) = StreamEncoder::new(api) else { return response };
    if api == ClientApi::OpenAiEvents && !is_event_stream(response.headers()) {
        return response;
    }
    let (mut head, body) = response.into_parts();
    add_request_id(api, &mut head.headers);
    if is_event_stream(&head.headers) {
        return Response::from_parts(head, Body::new(EncodedStream { body, encoder }));
    }
    // Every body other than a stream is already in memory.
    let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let encoded = api.encode_response(head.status.as_u16(), body);
    Response::from_parts(head, encoded.into())
}

/// Repeats the request id in the header that the SDKs of other APIs read.
pub(super) fn add_request_id(api: ClientApi, headers: &mut HeaderMap) {
    if let Some(id) = headers.get(X_REQUEST_ID).filter(|_| api != ClientApi::OpenAi).cloned() {
        headers.entry(REQUEST_ID).or_insert(id);
    }
}

/// Frames a stream as one JSON array. Any other response is returned unchanged.
pub(crate) fn as_json_array(mut response: Response) -> Response {
    if !is_event_stream(response.headers()) {
        return response;
    }
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response.map(|body| Body::new(EncodedStream { body, encoder: StreamEncoder::json_array() }))
}

/// Converts a response in Gemini's API to an interaction. The Interactions API's own needs no change.
pub(crate) async fn as_interaction(response: Response) -> Response {
    if is_event_stream(response.headers()) {
        return response.map(|body| Body::new(EncodedStream { body, encoder: StreamEncoder::interaction() }));
    }
    edit_success(response, encode_interaction).await
}

/// Gives the calls of custom tools in a chat response their plain text as arguments.
pub(super) async fn with_free_text(mut calls: Box<FreeTextCalls>, response: Response) -> Response {
    if is_event_stream(response.headers()) {
        return response.map(|body| streamed_body(body.into_data_stream().map_ok(move |it| calls.feed(&it))));
    }
    edit_success(response, |body| calls.rewrite(body)).await
}

async fn edit_success(response: Response, edit: impl FnOnce(Bytes) -> Bytes) -> Response {
    if !response.status().is_success() {
        return response;
    }
    let (mut head, body) = response.into_parts();
    head.headers.remove(CONTENT_LENGTH);
    Response::from_parts(head, edit(to_bytes(body, usize::MAX).await.unwrap_or_default()).into())
}

/// A stream whose events are converted as they pass.
struct EncodedStream {
    body: Body,
    encoder: StreamEncoder,
}

impl HttpBody for EncodedStream {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        loop {
            let frame = match std::task::ready!(Pin::new(&mut self.body).poll_frame(context)) {
                Some(Ok(frame)) => frame,
                Some(Err(error)) => return Poll::Ready(Some(Err(error))),
                None => {
                    // Some bodies must not be polled after their end.
                    self.body = Body::empty();
                    let last = Some(self.encoder.close()).filter(|last| !last.is_empty());
                    return Poll::Ready(last.map(|last| Ok(Frame::data(last))));
                }
            };
            let Ok(chunk) = frame.into_data() else { continue };
            let encoded = self.encoder.feed(&chunk);
            if !encoded.is_empty() {
                return Poll::Ready(Some(Ok(Frame::data(encoded))));
            }
        }
    }
}
