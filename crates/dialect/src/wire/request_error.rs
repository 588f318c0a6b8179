//! The errors for a request that is malformed, or that cannot be translated for a provider.

use super::error_body::{ErrorBody, ErrorKind};

/// A request body that the gateway does not forward. Nothing was sent and nothing is charged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRequest {
    /// Not UTF-8, which JSON must be.
    #[error("the body is not valid UTF-8 (byte {at})")]
    NotUtf8 {
        /// How many bytes are good.
        at: usize,
    },
    /// Not JSON.
    #[error("the body is not valid JSON: {reason}")]
    NotJson {
        /// What the parser says, with line and column.
        reason: String,
    },
    /// JSON, but no object.
    #[error("the body must be a JSON object")]
    NotAnObject,
    /// Not the form that is sent where files are, or one that can be read in two ways.
    #[error("the body cannot be read as a form: {reason}")]
    NotAForm {
        /// What is wrong with it.
        reason: &'static str,
    },
    /// Nested deeper than any request needs.
    #[error("the body nests more than 128 levels deep")]
    TooDeep,
    /// A field that decides cost or route is there twice: two readers could each believe another one.
    #[error("the field '{field}' is given more than once")]
    Duplicate {
        /// The field.
        field: &'static str,
    },
    /// A field that is needed is not there.
    #[error("you must provide the field '{field}'")]
    Missing {
        /// The field.
        field: &'static str,
    },
    /// A field that decides cost or route does not have the right type or range.
    #[error("the field '{field}' must be {expected}")]
    WrongType {
        /// The field.
        field: &'static str,
        /// What it must be.
        expected: &'static str,
    },
}

impl InvalidRequest {
    /// The field at fault, where one is.
    #[must_use]
    pub const fn param(&self) -> Option<&'static str> {
        match self {
            Self::NotUtf8 { .. }
            | Self::NotJson { .. }
            | Self::NotAnObject
            | Self::NotAForm { .. }
            | Self::TooDeep => None,
            Self::Duplicate { field } | Self::Missing { field } | Self::WrongType { field, .. } => {
                Some(field)
            }
        }
    }

    /// The exact cause, for programs.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NotUtf8 { .. } => "invalid_utf8",
            Self::NotJson { .. } | Self::NotAnObject => "invalid_json",
            Self::NotAForm { .. } => "invalid_form",
            Self::TooDeep => "json_too_deep",
            Self::Duplicate { .. } => "duplicate_field",
            Self::Missing { .. } => "missing_required_parameter",
            Self::WrongType { .. } => "invalid_type",
        }
    }

    /// The body of the 400 that answers it.
    #[must_use]
    pub fn body(&self) -> ErrorBody {
        let body = ErrorBody::new(ErrorKind::InvalidRequestError, self.to_string()).with_code(self.code());
        match self.param() {
            Some(param) => body.with_param(param),
            None => body,
        }
    }
}

/// Why a request cannot be said in another dialect. Another target may take it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Untranslatable {
    /// The provider has no word for it, and the answer would not be what was asked for.
    #[error("the provider has nothing like '{field}'")]
    Unsupported {
        /// The field.
        field: &'static str,
    },
    /// The provider wants it, and nobody has said it.
    #[error("the provider wants '{field}', which neither the request nor the model says")]
    Missing {
        /// The field.
        field: &'static str,
    },
    /// It is not what OpenAI's dialect has there.
    #[error("the field '{field}' cannot be read")]
    Unreadable {
        /// The field.
        field: &'static str,
    },
}

impl Untranslatable {
    /// The field at fault.
    #[must_use]
    pub const fn field(self) -> &'static str {
        match self {
            Self::Unsupported { field } | Self::Missing { field } | Self::Unreadable { field } => field,
        }
    }
}
