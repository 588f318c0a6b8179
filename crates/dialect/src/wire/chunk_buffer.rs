//! Builds the chunks of a stream. Small chunks, which most of a slow stream's are, reuse the same memory.

use bytes::{Bytes, BytesMut};

/// An idle stream keeps twice this.
const REUSED_BYTES: usize = 512;

#[derive(Debug, Default)]
pub(crate) struct ChunkBuffer {
    scratch: Vec<u8>,
    shared: BytesMut,
}

impl ChunkBuffer {
    /// Returns an empty vector with room for this many bytes, for [`ChunkBuffer::finish`].
    pub(crate) fn start(&mut self, capacity: usize) -> Vec<u8> {
        if capacity > REUSED_BYTES {
            return Vec::with_capacity(capacity);
        }
        let mut chunk = std::mem::take(&mut self.scratch);
        chunk.reserve_exact(REUSED_BYTES);
        chunk
    }

    /// Returns the chunk. A small one allocates nothing if the one before it has been dropped.
    pub(crate) fn finish(&mut self, mut chunk: Vec<u8>) -> Bytes {
        if chunk.capacity() > REUSED_BYTES {
            return chunk.into();
        }
        if !self.shared.try_reclaim(chunk.len()) {
            self.shared = BytesMut::with_capacity(REUSED_BYTES);
        }
        self.shared.extend_from_slice(&chunk);
        chunk.clear();
        self.scratch = chunk;
        self.shared.split().freeze()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_reused_only_after_its_chunk_is_dropped() {
        let mut buffer = ChunkBuffer::default();
        let mut write = |byte| {
            let mut chunk = buffer.start(300);
            chunk.extend([byte; 300]);
            buffer.finish(chunk)
        };
        let first = write(1).as_ptr();
        let (second, third) = (write(2), write(3));
        assert_eq!(second.as_ptr(), first);
        assert_eq!([&*second, &*third], [[2; 300], [3; 300]]);
    }
}
