//! The errors for a request that is malformed, or that cannot be translated for a provider.

use super::openai_error_body::{ErrorBody, ErrorKind};

/// A request body that the gateway does not forward. Nothing was sent and nothing is charged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRequest {
    /// The body is not UTF-8, which JSON requires.
    #[error("the body is not valid UTF-8 (byte {at})")]
    NotUtf8 {
        /// The length of the valid prefix in bytes.
        at: usize,
    },
    /// The body is not JSON.
    #[error("the body is not valid JSON: {reason}")]
    NotJson {
        /// The parser's message, with line and column.
        reason: String,
    },
    /// The body is JSON, but not an object.
    #[error("the body must be a JSON object")]
    NotAnObject,
    /// The body is not a multipart form, or is ambiguous.
    #[error("the body cannot be read as a form: {reason}")]
    NotAForm {
        /// The defect of the form.
        reason: &'static str,
    },
    /// The body nests deeper than any request needs.
    #[error("the body nests more than 128 levels deep")]
    TooDeep,
    /// A field that affects cost or routing is duplicated. Two parsers could each use a different value.
    #[error("the field '{field}' is given more than once")]
    Duplicate {
        /// The field.
        field: &'static str,
    },
    /// A required field is missing.
    #[error("you must provide the field '{field}'")]
    Missing {
        /// The field.
        field: &'static str,
    },
    /// A field that affects cost or routing has the wrong type or is out of range.
    #[error("the field '{field}' must be {expected}")]
    WrongType {
        /// The field.
        field: &'static str,
        /// A description of the accepted values.
        expected: &'static str,
    },
}

impl InvalidRequest {
    /// Returns the field that caused the error, if any.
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

    /// Returns the machine-readable error code.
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

    /// Returns the body of the 400 response.
    #[must_use]
    pub fn body(&self) -> ErrorBody {
        let body = ErrorBody::new(ErrorKind::InvalidRequestError, self.to_string()).with_code(self.code());
        match self.param() {
            Some(param) => body.with_param(param),
            None => body,
        }
    }
}

/// The reason why a request cannot be translated into a dialect. Another target may still accept it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Untranslatable {
    /// The provider has no equivalent of the field, and dropping it would change the response.
    #[error("the provider has nothing like '{field}'")]
    Unsupported {
        /// The field.
        field: &'static str,
    },
    /// The provider requires a field that neither the request nor the model's configuration sets.
    #[error("the provider requires '{field}', which neither the request nor the model sets")]
    Missing {
        /// The field.
        field: &'static str,
    },
    /// The field does not have the expected shape.
    #[error("the field '{field}' cannot be read")]
    Unreadable {
        /// The field.
        field: &'static str,
    },
}

impl Untranslatable {
    /// Returns the same error about the field's name in another API.
    pub(crate) const fn naming(self, field: &'static str) -> Self {
        match self {
            Self::Unsupported { .. } => Self::Unsupported { field },
            Self::Missing { .. } => Self::Missing { field },
            Self::Unreadable { .. } => Self::Unreadable { field },
        }
    }

    /// Returns the field that caused the error.
    #[must_use]
    pub const fn field(self) -> &'static str {
        match self {
            Self::Unsupported { field } | Self::Missing { field } | Self::Unreadable { field } => field,
        }
    }
}
