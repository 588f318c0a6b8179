//! Encodes chat chunks as legacy completion chunks.

use super::response::Completion;
use crate::wire::sse::{Event, write_event};

/// Tells a chunk of chat as one of a completion, and any other event as it is.
pub(crate) fn encode(event: &[u8], into: &mut Vec<u8>) {
    let data = Event::read(event).data;
    match data.as_deref().and_then(Completion::of_chat) {
        Some(chunk) => write_event(&chunk, into),
        None => into.extend_from_slice(event),
    }
}
