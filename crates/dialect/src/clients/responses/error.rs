//! Encodes stream errors for a Responses API client. Error responses already have OpenAI's format.

use crate::chat::response::error_classification::{CONTEXT_LENGTH_EXCEEDED, RejectionReason};
use crate::chat::response::provider_error::ProviderError;
use serde::Serialize;

/// The error of a failed response.
#[derive(Clone, Debug, Serialize)]
pub(super) struct ResponseError {
    pub(super) code: String,
    pub(super) message: String,
}

impl ResponseError {
    pub(super) fn of(error: ProviderError) -> Self {
        let is_overflow = error.rejection_reason() == Some(RejectionReason::ContextWindow);
        let overflow = is_overflow.then(|| CONTEXT_LENGTH_EXCEEDED.to_owned());
        let code = overflow.or(error.code).or(error.kind).unwrap_or_else(|| "server_error".to_owned());
        Self { code, message: error.message }
    }
}
