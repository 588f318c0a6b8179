//! A mistake in a document, with the path of its entry.

use crate::error::AdminError;
use std::fmt;

/// Planning stops looking for more mistakes after this many.
pub(super) const PROBLEMS_MAX: usize = 100;

pub(super) struct Problem {
    /// The entry, such as `routes[2]`.
    path: String,
    /// Whether the error's text starts with a field of the entry.
    names_field: bool,
    error: AdminError,
}

impl Problem {
    pub(super) fn new(path: &str, error: AdminError) -> Self {
        Self { path: path.to_owned(), names_field: false, error }
    }

    pub(super) fn of_entry(path: &str, message: impl fmt::Display) -> Self {
        Self::new(path, AdminError::Body(format!("{message}")))
    }

    /// Takes a message of the form `FIELD: CAUSE`.
    pub(super) fn of_field(path: &str, message: String) -> Self {
        Self { names_field: true, ..Self::new(path, AdminError::Body(message)) }
    }
}

/// Formats it as `PATH: MESSAGE`, from which a file's reader finds the line.
impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.path, if self.names_field { "." } else { ": " })?;
        if let AdminError::Body(message) = &self.error {
            return f.write_str(message);
        }
        let is_too_new = matches!(self.error, AdminError::Level { .. });
        write!(f, "{}{}", self.error, if is_too_new { "; see `quorate upgrade finalize`" } else { "" })
    }
}

impl From<Problem> for AdminError {
    fn from(Problem { path, error, .. }: Problem) -> Self {
        if let Self::Body(message) = error { Self::Body(format!("{path}: {message}")) } else { error }
    }
}
