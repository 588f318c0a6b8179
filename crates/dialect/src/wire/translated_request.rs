//! A request in its provider's dialect, ready to send.

use bytes::Bytes;
use std::borrow::Cow;

/// A request in its provider's dialect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TranslatedRequest {
    /// The path below the provider's base URL, including any query.
    pub path: Cow<'static, str>,
    /// The request body.
    pub body: Bytes,
    /// The fields that were dropped because the provider lacks them and they are only hints.
    pub ignored: Vec<String>,
}
