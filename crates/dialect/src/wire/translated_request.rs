//! A request in its provider's dialect, ready to send.

use super::request_error::Untranslatable;
use bytes::Bytes;
use serde::Serialize;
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

impl TranslatedRequest {
    /// Serialises a request of about `n_bytes`.
    ///
    /// # Errors
    /// None in practice: strings, numbers and raw JSON always serialise.
    pub(crate) fn of(
        path: impl Into<Cow<'static, str>>,
        (request, n_bytes): (&impl Serialize, usize),
        ignored: Vec<String>,
    ) -> Result<Self, Untranslatable> {
        let mut body = Vec::with_capacity(n_bytes + n_bytes / 8 + 256);
        serde_json::to_writer(&mut body, request)
            .map_err(|_| Untranslatable::Unreadable { field: "messages" })?;
        Ok(Self { path: path.into(), body: body.into(), ignored })
    }
}
