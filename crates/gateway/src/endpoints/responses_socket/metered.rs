//! Counts a WebSocket's buffers against its key's share of memory, while a message is still arriving.

use crate::memory_budget::MemoryClaim;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A client's connection. Its buffers keep the size of the largest message in each direction.
///
/// A read that the key's share does not cover fails, with the [`RequestError`](crate::error::RequestError) inside.
pub(super) struct Metered {
    pub(super) io: TokioIo<Upgraded>,
    /// The bytes since the last whole message. The reader of the messages resets it.
    pub(super) arriving: Arc<AtomicUsize>,
    largest_write: usize,
    memory: MemoryClaim,
}

impl Metered {
    pub(super) fn new(upgraded: Upgraded, memory: MemoryClaim) -> Self {
        Self { io: TokioIo::new(upgraded), arriving: Arc::default(), largest_write: 0, memory }
    }
}

impl AsyncRead for Metered {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.io).poll_read(context, buffer))?;
        let read = buffer.filled().len() - before;
        let held = self.arriving.fetch_add(read, Ordering::Relaxed) + read + self.largest_write;
        Poll::Ready(self.memory.cover_copy(held).map_err(io::Error::other))
    }
}

impl AsyncWrite for Metered {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        // The client has paid for this output, so only its next message can be refused.
        self.largest_write = self.largest_write.max(bytes.len());
        Pin::new(&mut self.io).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}
