//! Leave to send: asked for when the connection is there and the first byte is about to be written.
//!
//! Before that a request may wait for a connection, and whatever allowed it may be over. The HTTP client asks for the
//! body in the same step in which it writes the head of an HTTP/1 request, so that a refusal leaves nothing on the
//! wire; over HTTP/2 the head alone may leave, and is taken back.

use crate::error_chain::causes;
use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use std::collections::VecDeque;
use std::error::Error;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

/// Whether a request may leave.
pub trait Permit: fmt::Debug + Send + Sync + 'static {
    /// Whether it may leave now. Asked once each time it is sent; must not wait.
    fn holds(&self) -> bool;
}

/// A permit that always holds.
#[derive(Clone, Copy, Debug)]
pub struct Unconditional;

impl Permit for Unconditional {
    fn holds(&self) -> bool {
        true
    }
}

/// The request was not let go.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the request was cancelled before it was sent")]
pub(crate) struct Withheld;

/// The body of a request, given out only with leave.
#[derive(Debug)]
pub(crate) struct Guarded {
    /// What was not given out yet.
    pieces: VecDeque<Bytes>,
    permit: Arc<dyn Permit>,
    /// Asked for once, before the first piece.
    has_leave: bool,
}

impl Guarded {
    /// Drops empty chunks. HTTP/2 would send each as a frame, and a server closes a connection that has too many.
    pub(crate) fn new(body: Bytes, rest: &[Bytes], permit: Arc<dyn Permit>) -> Self {
        let mut pieces: VecDeque<_> = std::iter::once(body).chain(rest.iter().cloned()).collect();
        pieces.retain(|piece| !piece.is_empty());
        if pieces.is_empty() {
            // The permit is checked with the first chunk.
            pieces.push_back(Bytes::new());
        }
        Self { pieces, permit, has_leave: false }
    }

    /// Asks the permit, and returns the whole body.
    pub(crate) fn into_pieces(self) -> Result<VecDeque<Bytes>, Withheld> {
        self.permit.holds().then_some(self.pieces).ok_or(Withheld)
    }
}

impl Body for Guarded {
    type Data = Bytes;
    type Error = Box<dyn Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let Some(piece) = self.pieces.pop_front() else { return Poll::Ready(None) };
        self.has_leave = self.has_leave || self.permit.holds();
        Poll::Ready(Some(if self.has_leave { Ok(Frame::data(piece)) } else { Err(Withheld.into()) }))
    }

    fn is_end_stream(&self) -> bool {
        self.pieces.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.pieces.iter().map(|piece| piece.len() as u64).sum())
    }
}

/// Whether an error came of a permit that did not hold.
pub(crate) fn was_withheld(error: &(dyn Error + 'static)) -> bool {
    causes(error).any(<dyn Error>::is::<Withheld>)
}
