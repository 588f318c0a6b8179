//! Encodes chat chunks as legacy completion chunks.

use super::response::Completion;
use crate::wire::sse::{Event, write_event};

/// Encodes a chat chunk as a completion chunk. Any other event passes through unchanged.
pub(crate) fn encode(event: &[u8], out: &mut Vec<u8>) {
    let data = Event::read(event).data;
    match data.as_deref().and_then(Completion::of_chat) {
        Some(chunk) => write_event(&chunk, out),
        None => out.extend_from_slice(event),
    }
}
