//! The failures of a send, classified by whether the provider may have read the request.

use crate::error_chain::BoxError;

/// The reason why a request got no response.
pub(crate) enum SendError {
    /// No connection could be opened.
    Connect(BoxError),
    /// The connection had ended before the request was written, or another request could not open it.
    Unsent(BoxError),
    /// The provider declared that it has not read the request.
    Refused(BoxError),
    /// The provider may have the request.
    Broken(BoxError),
}
