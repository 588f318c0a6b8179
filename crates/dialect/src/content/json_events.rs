//! Reads the events of a stream that arrives in chunks, without changing them.

use crate::wire::attach_native_response::extract_event;
use crate::wire::sse::{Event, Splitter};

/// The position in a stream of server-sent events.
#[derive(Default)]
pub(super) struct JsonEvents {
    splitter: Splitter,
    incomplete: Vec<u8>,
    /// Whether to leave out the events of the internal format that carry a native one.
    pub(super) skips_native: bool,
}

impl JsonEvents {
    /// Calls `visit` with the data of each event that the chunk completes.
    pub(super) fn feed(&mut self, mut chunk: &[u8], mut visit: impl FnMut(&[u8])) {
        while let Some(end) = self.splitter.find_end(chunk) {
            self.incomplete.extend_from_slice(&chunk[..end]);
            self.close(&mut visit);
            chunk = &chunk[end..];
        }
        self.incomplete.extend_from_slice(chunk);
    }

    /// Does the same for a last event that no blank line follows.
    pub(super) fn close(&mut self, visit: impl FnOnce(&[u8])) {
        let is_skipped = self.skips_native && extract_event(&self.incomplete, &mut Vec::new()).is_some();
        let data = Event::read(&self.incomplete).data.filter(|_| !is_skipped);
        if let Some(data) = data.filter(|data| !data.trim_ascii().is_empty()) {
            visit(&data);
        }
        self.incomplete.clear();
    }
}
