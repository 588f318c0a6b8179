//! Keeps a copy of the chunks that a client is sent.

use bytes::Bytes;
use parking_lot::Mutex;
use std::sync::Arc;

/// The copy so far, or `None` once it has become too long. Clones share it.
#[derive(Clone)]
pub(crate) struct StreamCopy(Arc<Mutex<Option<Vec<u8>>>>);

impl StreamCopy {
    pub(crate) const BYTES_MAX: usize = 4 << 20;

    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new(Some(Vec::new()))))
    }

    pub(super) fn push(&self, chunk: &[u8]) {
        let mut copy = self.0.lock();
        copy.take_if(|copy| copy.len() + chunk.len() > Self::BYTES_MAX);
        copy.iter_mut().for_each(|copy| copy.extend_from_slice(chunk));
    }

    pub(crate) fn take(&self) -> Option<Bytes> {
        self.0.lock().take().map(Bytes::from)
    }
}
