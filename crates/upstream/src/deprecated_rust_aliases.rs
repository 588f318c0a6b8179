//! Earlier public names, kept so that dependent code still compiles.

use crate::{
    AttemptError, ErrorResponse, Provider, ResponseKind, SocketReader, SocketWriter, Upstream, UpstreamBody,
    UpstreamResponse,
};
use bytes::Bytes;
use quorate_domain::Name;
use tokio_tungstenite::tungstenite::Utf8Bytes;

#[doc(hidden)]
pub use crate::credential_id::CredentialNamer as Naming;
#[doc(hidden)]
pub use crate::pre_send_check::PreSendCheck as Permit;
#[doc(hidden)]
pub use crate::response_reader::ErrorResponse as Refusal;
#[doc(hidden)]
pub use crate::response_reader::ResponseKind as Reply;
#[doc(hidden)]
pub use crate::websocket::SocketReader as Hearing;
#[doc(hidden)]
pub use crate::websocket::SocketWriter as Saying;

impl Provider {
    /// Forwards to [`Provider::credential_label`].
    #[deprecated(note = "renamed to `credential_label`")]
    #[must_use]
    pub fn credential_shown(&self, index: usize) -> String {
        self.credential_label(index)
    }
}

impl Upstream {
    /// Forwards to [`Upstream::invalidate`].
    #[deprecated(note = "renamed to `invalidate`")]
    pub fn forget(&self, name: &Name) {
        self.invalidate(name);
    }
}

impl UpstreamResponse {
    /// Forwards to [`UpstreamResponse::kind`].
    #[deprecated(note = "renamed to `kind`")]
    #[must_use]
    pub fn reply(&self) -> ResponseKind {
        self.kind()
    }

    /// Forwards to [`UpstreamResponse::read_error`].
    #[deprecated(note = "renamed to `read_error`")]
    pub async fn refusal(self, bytes_max: usize) -> ErrorResponse {
        self.read_error(bytes_max).await
    }
}

impl UpstreamBody {
    /// Forwards to [`UpstreamBody::next_chunk`].
    ///
    /// # Errors
    /// The same as [`UpstreamBody::next_chunk`].
    #[deprecated(note = "renamed to `next_chunk`")]
    pub async fn piece(&mut self) -> Result<Option<Bytes>, AttemptError> {
        self.next_chunk().await
    }

    /// Forwards to [`UpstreamBody::next_chunk_before_content`].
    ///
    /// # Errors
    /// The same as [`UpstreamBody::next_chunk_before_content`].
    #[deprecated(note = "renamed to `next_chunk_before_content`")]
    pub async fn piece_before_content(&mut self) -> Result<Option<Bytes>, AttemptError> {
        self.next_chunk_before_content().await
    }

    /// Forwards to [`UpstreamBody::read_to_end`].
    ///
    /// # Errors
    /// The same as [`UpstreamBody::read_to_end`].
    #[deprecated(note = "renamed to `read_to_end`")]
    pub async fn whole(self, bytes_max: usize) -> Result<Bytes, AttemptError> {
        self.read_to_end(bytes_max).await
    }
}

impl SocketWriter {
    /// Forwards to [`SocketWriter::send`].
    ///
    /// # Errors
    /// The same as [`SocketWriter::send`].
    #[deprecated(note = "renamed to `send`")]
    pub async fn say(&mut self, text: String) -> Result<(), AttemptError> {
        self.send(text).await
    }
}

impl SocketReader {
    /// Forwards to [`SocketReader::receive`].
    ///
    /// # Errors
    /// The same as [`SocketReader::receive`].
    #[deprecated(note = "renamed to `receive`")]
    pub async fn hear(&mut self) -> Result<Option<Utf8Bytes>, AttemptError> {
        self.receive().await
    }
}
