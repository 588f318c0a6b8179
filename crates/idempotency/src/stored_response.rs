//! The response that is stored for replay to a client's retries.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A response as the first client received it. For a stream, this is the whole stream.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredResponse {
    /// The HTTP status.
    pub status: u16,
    /// The `Content-Type` header.
    pub content_type: Option<String>,
    /// The output limit in tokens, if a nearly spent budget lowered it.
    pub cut_to: Option<u64>,
    /// The body, byte for byte.
    pub body: Bytes,
}

impl StoredResponse {
    /// Returns the bytes that it counts against the table's limit.
    #[must_use]
    pub fn size(&self) -> u64 {
        let text = self.content_type.as_ref().map_or(0, String::len);
        self.body.len().saturating_add(text) as u64
    }
}

/// Shows only the status and the size, because the body is private to the client.
impl fmt::Debug for StoredResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Answer({}, {} bytes)", self.status, self.body.len())
    }
}
