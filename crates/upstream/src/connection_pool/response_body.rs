//! The body of a provider's response, whichever connection it arrives on.

use super::{http1, http2};
use crate::error::BoxError;
use bytes::Bytes;
use http_body::{Body as _, Frame};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

/// A body that is still being received.
pub(crate) enum ResponseBody {
    Http1(http1::Body),
    Http2(http2::Body),
    /// The response of a provider that declined a WebSocket.
    Reqwest(reqwest::Body),
}

impl ResponseBody {
    /// Returns the next chunk, or `None` after the last. Trailers are dropped.
    pub(crate) fn poll_chunk(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, BoxError>> {
        loop {
            let frame = match self {
                Self::Http1(body) => ready!(body.poll_frame(context)).transpose()?,
                Self::Http2(body) => return body.poll_data(context).map_err(Into::into),
                Self::Reqwest(body) => ready!(Pin::new(body).poll_frame(context))
                    .transpose()
                    .map_err(reqwest::Error::without_url)?,
            };
            if let Ok(chunk) = frame.map(Frame::into_data).transpose() {
                return Poll::Ready(Ok(chunk));
            }
        }
    }
}
