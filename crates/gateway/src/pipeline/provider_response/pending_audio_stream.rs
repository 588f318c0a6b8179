//! A provider's binary audio response, of which the first chunk has arrived.

use super::sent_attempt::SentAttempt;
use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use quorate_upstream::UpstreamBody;

/// An open audio response.
pub(in crate::pipeline) struct AudioStream {
    pub(in crate::pipeline) status: StatusCode,
    pub(in crate::pipeline) headers: HeaderMap,
    pub(in crate::pipeline) body: UpstreamBody,
    /// `None` if the body is empty.
    pub(in crate::pipeline) first_chunk: Option<Bytes>,
    pub(in crate::pipeline) attempt: SentAttempt,
}
