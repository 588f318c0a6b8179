//! Encodes stream errors for a Responses API client. Error responses already have OpenAI's format.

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
        let code = error.code.or(error.kind).unwrap_or_else(|| "server_error".to_owned());
        Self { code, message: error.message }
    }
}
