//! A request in its provider's dialect, ready to send.

use bytes::Bytes;
use std::borrow::Cow;

/// A request in its provider's dialect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TranslatedRequest {
    /// Where the provider takes it, below its base URL; with a query, if it needs one.
    pub path: Cow<'static, str>,
    /// Its body.
    pub body: Bytes,
    /// Fields that the provider has no word for, and that only hint at how to answer.
    pub ignored: Vec<String>,
}
