//! The body of a provider's response, whichever connection it arrives on.

use super::{Pool, http1_connection_in_request_task, http2};
use crate::error_chain::BoxError;
use bytes::Bytes;
use http_body::{Body as _, Frame};
use hyper::body::Incoming;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

type ChunkResult = Result<Option<Bytes>, BoxError>;

/// A body that is still being received.
pub(crate) enum ResponseBody {
    Http1(Http1Body),
    Http2(http2::Body),
    /// The response of a provider that declined a WebSocket.
    Reqwest(reqwest::Body),
    /// A body, after the result of its first read if that is not taken yet.
    Peeked(Box<(Option<ChunkResult>, Self)>),
}

impl ResponseBody {
    /// Returns the next chunk, or `None` after the last. Trailers are dropped.
    pub(crate) fn poll_chunk(&mut self, context: &mut Context<'_>) -> Poll<ChunkResult> {
        loop {
            let frame = match self {
                Self::Http1(body) => ready!(body.poll_frame(context)).transpose()?,
                Self::Http2(body) => return body.poll_data(context).map_err(Into::into),
                Self::Peeked(peeked) => {
                    return peeked.0.take().map_or_else(|| peeked.1.poll_chunk(context), Poll::Ready);
                }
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

/// An HTTP/1.1 response body. Dropping it returns its connection to the pool, or closes the connection.
pub(crate) struct Http1Body {
    /// Taken only when it is dropped.
    pub(super) open: Option<(Incoming, Box<http1_connection_in_request_task::Connection>)>,
    pub(super) pool: Arc<Pool>,
}

impl Http1Body {
    fn poll_frame(&mut self, task: &Context<'_>) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let Some((body, connection)) = &mut self.open else { return Poll::Ready(None) };
        connection.drive(task, |context| Pin::new(&mut *body).poll_frame(context))
    }
}

impl Drop for Http1Body {
    fn drop(&mut self) {
        if let Some((body, connection)) = self.open.take() {
            // hyper now skips the end of the body if that has arrived, and otherwise closes the connection.
            drop(body);
            self.pool.put_back(connection);
        }
    }
}
