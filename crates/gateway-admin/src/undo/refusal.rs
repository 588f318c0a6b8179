//! The reasons why an undo is refused.

use crate::error::{AdminError, IRREVERSIBLE, UNDO_CONFLICT, error_response};
use axum::response::{IntoResponse, Response};

/// An [`AdminError`], or an error that only an undo has.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error("entry {0} cannot be undone: {1}")]
    Irreversible(u64, &'static str),
    #[error("{0}")]
    Conflict(String),
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        match self {
            Self::Admin(error) => error.into_response(),
            Self::Irreversible(..) => error_response(IRREVERSIBLE, &self.to_string()),
            Self::Conflict(message) => error_response(UNDO_CONFLICT, &message),
        }
    }
}
