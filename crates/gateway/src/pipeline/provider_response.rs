//! A successful provider response, as `dispatch` hands it to `relay`.

mod event_stream;
mod pending_audio_stream;
mod sent_attempt;

pub(super) use event_stream::{EventStream, NoContent};
pub(super) use pending_audio_stream::AudioStream;
pub(super) use sent_attempt::SentAttempt;

use axum::response::Response;
use http::HeaderMap;

/// A response whose first content has arrived, so that no other target will be tried.
pub(super) enum ProviderResponse {
    /// The whole response, already settled.
    Buffered(Response),
    /// The start of an event stream, which is settled when it ends.
    Events(Box<EventStream>),
    /// The start of binary audio, which is settled when it ends.
    Audio(Box<AudioStream>),
}

impl ProviderResponse {
    /// Returns the headers that the client will see.
    pub(super) fn headers_mut(&mut self) -> &mut HeaderMap {
        match self {
            Self::Buffered(response) => response.headers_mut(),
            Self::Events(stream) => &mut stream.headers,
            Self::Audio(stream) => &mut stream.headers,
        }
    }
}
