//! Keeps a connection's read buffer small.
//!
//! hyper doubles the buffer whenever a read fills it, and keeps it while the response streams. Its own limit on
//! the buffer would also limit the head of a request.

use quorate_upstream::Repoller;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};

/// Just too little to fill a buffer of 16 KiB.
const READ_BYTES_MAX: u64 = (16 << 10) - 1;
/// The reads of an upload after which its connection yields to other tasks.
const ROUNDS_MAX: usize = 16;

/// A socket that reads at most [`READ_BYTES_MAX`] at a time.
pub(super) struct ShortReads<S> {
    socket: S,
    was_read_full: Arc<AtomicBool>,
}

/// The view that a connection's task has of its [`ShortReads`].
pub(super) struct Upload {
    was_read_full: Arc<AtomicBool>,
}

impl<S> ShortReads<S> {
    pub(super) fn new(socket: S) -> (Self, Upload) {
        let was_read_full = Arc::default();
        (Self { socket, was_read_full: Arc::clone(&was_read_full) }, Upload { was_read_full })
    }
}

impl Upload {
    /// Drives a connection, without a trip through the scheduler for each read of a long body.
    ///
    /// Any other wake-up takes that trip. An early poll would end the yield with which a busy key waits its turn.
    pub(super) async fn drive<C: Future>(self, mut connection: Pin<&mut C>) -> C::Output {
        let repoller = Repoller::new(ROUNDS_MAX);
        poll_fn(|task| {
            let mut is_first = true;
            repoller.poll(task, |context| {
                if self.was_read_full.swap(false, Ordering::Relaxed) | std::mem::take(&mut is_first) {
                    return connection.as_mut().poll(context);
                }
                task.waker().wake_by_ref();
                Poll::Pending
            })
        })
        .await
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ShortReads<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut limited = (&mut self.socket).take(READ_BYTES_MAX);
        let read = Pin::new(&mut limited).poll_read(context, buffer);
        let is_full = limited.limit() == 0 || buffer.remaining() == 0;
        self.was_read_full.store(is_full, Ordering::Relaxed);
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ShortReads<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write_vectored(context, slices)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    /// Returns the reads that one poll gets from a connection which wakes itself after each.
    fn reads_of(bytes: usize) -> Vec<usize> {
        let ((mut socket, upload), mut reads) =
            (ShortReads::new(io::Cursor::new(vec![0; bytes])), Vec::new());
        let mut connection = poll_fn(|context| {
            reads.push(socket.read(&mut vec![0; 64 << 10]).now_or_never().unwrap().unwrap());
            context.waker().wake_by_ref();
            Poll::<()>::Pending
        });
        assert_eq!(upload.drive(Pin::new(&mut connection)).now_or_never(), None);
        reads
    }

    #[test]
    fn a_connection_is_polled_again_only_during_an_upload_and_not_without_end() {
        assert_eq!(reads_of(100), [100]);
        assert_eq!(reads_of(40_000), [16_383, 16_383, 7_234]);
        assert_eq!(reads_of(1 << 20), [16_383; ROUNDS_MAX]);
    }
}
