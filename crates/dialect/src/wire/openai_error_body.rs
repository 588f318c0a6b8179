//! The error body of OpenAI's API, which its SDKs parse: `{"error":{"message","type","param","code"}}`.

use bytes::Bytes;
use serde::Serialize;
use serde::ser::{SerializeStruct, Serializer};
use std::borrow::Cow;

/// The `type` of an error: the coarse class that SDKs and scripts branch on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ErrorKind {
    /// The request is invalid and would fail again if retried unchanged.
    InvalidRequestError,
    /// A rate limit was exceeded. A later retry may succeed.
    RateLimitExceeded,
    /// A budget or an account is exhausted.
    InsufficientQuota,
    /// The gateway or the provider failed.
    ServerError,
    /// The request timed out.
    TimeoutError,
}

impl ErrorKind {
    /// Derives the class from an HTTP status, for providers whose errors have no type.
    #[must_use]
    pub const fn of_status(status: u16) -> Self {
        match status {
            402 => Self::InsufficientQuota,
            429 => Self::RateLimitExceeded,
            408 | 504 => Self::TimeoutError,
            // Bedrock returns 424 when the model fails.
            424 | 500.. => Self::ServerError,
            _ => Self::InvalidRequestError,
        }
    }
}

/// An error as sent to a client. An absent `param` or `code` is serialised as `null`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErrorBody {
    /// A human-readable description of the problem and its remedy.
    pub message: Cow<'static, str>,
    /// The class of the error.
    pub kind: ErrorKind,
    /// The request field that caused the error.
    pub param: Option<Cow<'static, str>>,
    /// The machine-readable error code.
    pub code: Option<Cow<'static, str>>,
}

impl ErrorBody {
    /// Creates an error without `param` or `code`.
    pub fn new(kind: ErrorKind, message: impl Into<Cow<'static, str>>) -> Self {
        Self { message: message.into(), kind, param: None, code: None }
    }

    /// Sets the request field that caused the error.
    #[must_use]
    pub fn with_param(mut self, param: impl Into<Cow<'static, str>>) -> Self {
        self.param = Some(param.into());
        self
    }

    /// Sets the error code.
    #[must_use]
    pub fn with_code(mut self, code: impl Into<Cow<'static, str>>) -> Self {
        self.code = Some(code.into());
        self
    }

    /// Serialises the complete response body.
    #[must_use]
    pub fn to_bytes(&self) -> Bytes {
        #[derive(Serialize)]
        struct Body<'a> {
            error: &'a ErrorBody,
        }
        serde_json::to_vec(&Body { error: self }).expect("strings always serialise").into()
    }
}

/// Serialises the value of the `error` field.
impl Serialize for ErrorBody {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut error = serializer.serialize_struct("error", 4)?;
        error.serialize_field("message", &self.message)?;
        error.serialize_field("type", &self.kind)?;
        error.serialize_field("param", &self.param)?;
        error.serialize_field("code", &self.code)?;
        error.end()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_body_has_all_four_fields_in_openais_order() {
        let plain = ErrorBody::new(ErrorKind::ServerError, "the \"provider\" is away");
        assert_eq!(
            plain.to_bytes(),
            r#"{"error":{"message":"the \"provider\" is away","type":"server_error","param":null,"code":null}}"#
        );
        let full = ErrorBody::new(ErrorKind::InvalidRequestError, "no")
            .with_param("model")
            .with_code("model_not_found");
        assert_eq!(
            full.to_bytes(),
            r#"{"error":{"message":"no","type":"invalid_request_error","param":"model","code":"model_not_found"}}"#
        );
    }
}
