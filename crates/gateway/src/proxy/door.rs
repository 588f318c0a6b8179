//! The door: a client that does not speak OpenAI's dialect is answered in its own, whether it gets an answer, a stream or an error.

use super::reply::is_event_stream;
use super::request::X_REQUEST_ID;
use axum::body::{Body, to_bytes};
use axum::response::Response;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderName, HeaderValue};
use http_body::{Body as HttpBody, Frame};
use quorate_dialect::{Surface, Teller};
use std::pin::Pin;
use std::task::{Context, Poll};

/// Where Anthropic's SDKs look for the id of a request.
const REQUEST_ID: HeaderName = HeaderName::from_static("request-id");

/// The response in the client's dialect.
pub(super) async fn told(surface: Surface, response: Response) -> Response {
    let Some(teller) = Teller::new(surface) else { return response };
    if surface == Surface::OpenAiEvents && !is_event_stream(response.headers()) {
        return response;
    }
    let (mut head, body) = response.into_parts();
    if let (false, Some(id)) = (head.headers.contains_key(REQUEST_ID), head.headers.get(X_REQUEST_ID)) {
        let id = id.clone();
        head.headers.insert(REQUEST_ID, id);
    }
    if is_event_stream(&head.headers) {
        return Response::from_parts(head, Body::new(Told { body, teller }));
    }
    // It is there in one piece: only streams come from elsewhere.
    let whole = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let told = surface.answer(head.status.as_u16(), whole);
    Response::from_parts(head, told.into())
}

/// Frames a stream as one JSON array. Any other response is returned unchanged.
pub(super) fn as_json_array(mut response: Response) -> Response {
    if !is_event_stream(response.headers()) {
        return response;
    }
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response.map(|body| Body::new(Told { body, teller: Teller::json_array() }))
}

/// A stream on its way through the door.
struct Told {
    body: Body,
    teller: Teller,
}

impl HttpBody for Told {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        loop {
            let frame = match std::task::ready!(Pin::new(&mut self.body).poll_frame(context)) {
                Some(Ok(frame)) => frame,
                Some(Err(broken)) => return Poll::Ready(Some(Err(broken))),
                None => {
                    // Not every body may be asked again after its end.
                    self.body = Body::empty();
                    let last = Some(self.teller.close()).filter(|last| !last.is_empty());
                    return Poll::Ready(last.map(|last| Ok(Frame::data(last))));
                }
            };
            let Ok(piece) = frame.into_data() else { continue };
            let told = self.teller.feed(&piece);
            if !told.is_empty() {
                return Poll::Ready(Some(Ok(Frame::data(told))));
            }
        }
    }
}
