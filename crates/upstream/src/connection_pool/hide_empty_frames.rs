//! Hides a server's empty DATA frames from `h2`, which closes a connection at the 101st that follows another.
//!
//! Some relays send them with each response. Such a frame carries nothing, so it is given a type that `h2` does not
//! know, and must therefore ignore (RFC 9113, section 5.5).

use super::connector::Socket;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A frame's header has its length in three bytes, its type, its flags, and its stream in four bytes.
const HEADER_BYTES: usize = 9;
const TYPE_OFFSET: usize = 3;
/// The start of a DATA frame without content or flags.
const EMPTY_DATA: [u8; 5] = [0; 5];
const UNASSIGNED_TYPE: u8 = 0xff;

/// The socket of an HTTP/2 client, from its first byte.
pub(super) struct WithoutEmptyFrames {
    socket: Socket,
    position: FramePosition,
}

/// The position within the frame that is being received.
#[derive(Default)]
struct FramePosition {
    header_bytes_seen: usize,
    payload_bytes_left: usize,
}

impl FramePosition {
    /// Follows the next bytes, and hides their empty frames. A header that two reads split may stay visible.
    fn advance(&mut self, bytes: &mut [u8]) {
        let mut at = 0;
        while at < bytes.len() {
            if self.header_bytes_seen == 0 && bytes[at..].starts_with(&EMPTY_DATA) {
                bytes[at + TYPE_OFFSET] = UNASSIGNED_TYPE;
            }
            while self.header_bytes_seen < HEADER_BYTES {
                let Some(byte) = bytes.get(at) else { return };
                if self.header_bytes_seen < TYPE_OFFSET {
                    self.payload_bytes_left = (self.payload_bytes_left << 8) | usize::from(*byte);
                }
                self.header_bytes_seen += 1;
                at += 1;
            }
            let skipped = self.payload_bytes_left.min(bytes.len() - at);
            self.payload_bytes_left -= skipped;
            at += skipped;
            if self.payload_bytes_left == 0 {
                self.header_bytes_seen = 0;
            }
        }
    }
}

impl WithoutEmptyFrames {
    pub(super) fn new(socket: Socket) -> Self {
        Self { socket, position: FramePosition::default() }
    }
}

impl AsyncRead for WithoutEmptyFrames {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let start = buffer.filled().len();
        ready!(Pin::new(&mut self.socket).poll_read(context, buffer))?;
        self.position.advance(&mut buffer.filled_mut()[start..]);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for WithoutEmptyFrames {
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

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(kind: u8, flags: u8, length: u16) -> Vec<u8> {
        [&[0][..], &length.to_be_bytes(), &[kind, flags, 0, 0, 0, 1], &vec![0; length.into()]].concat()
    }

    #[test]
    fn only_an_empty_data_frame_changes_however_the_reads_are_split() {
        let before = [frame(4, 0, 0), frame(0, 0, 300), frame(0, 1, 0)].concat();
        let stream = |kind| [before.clone(), frame(kind, 0, 0), frame(0, 0, 20)].concat();
        for size in 1..=stream(0).len() {
            let (mut bytes, mut position) = (stream(0), FramePosition::default());
            bytes.chunks_mut(size).for_each(|read| position.advance(read));
            let is_split = before.len() % size + EMPTY_DATA.len() > size;
            assert_eq!(bytes, stream(if is_split { 0 } else { UNASSIGNED_TYPE }), "reads of {size}");
        }
    }
}
