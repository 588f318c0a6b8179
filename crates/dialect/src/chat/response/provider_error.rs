//! An error as a provider reports it, and the HTTP status that it stands for.

use quorate_raw_json::RawValue;
use serde::Deserialize;

/// An error reported by a provider.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProviderError {
    /// The error message.
    pub message: String,
    /// The error's `type`, such as `rate_limit_exceeded`.
    pub kind: Option<String>,
    /// The error's `code`: a name or an HTTP status.
    pub code: Option<String>,
}

impl ProviderError {
    /// Parses the value of an `error` field: an object, or in some dialects a string.
    pub(crate) fn read(value: &str) -> Self {
        #[derive(Deserialize)]
        struct WireError<'a> {
            #[serde(default)]
            message: Option<String>,
            #[serde(default, rename = "type")]
            kind: Option<String>,
            #[serde(borrow, default)]
            code: Option<&'a RawValue>,
        }
        match serde_json::from_str::<WireError<'_>>(value) {
            Ok(wire) => Self {
                message: wire.message.unwrap_or_default(),
                kind: wire.kind,
                code: wire.code.map(|code| unquoted(code.get())),
            },
            Err(_) => Self { message: unquoted(value), ..Self::default() },
        }
    }

    /// Parses the data of an `error` event that has no top-level `error` field.
    pub(super) fn of_event(data: &[u8]) -> Self {
        Self::read(&String::from_utf8_lossy(data))
    }

    /// Creates a `server_error` for a malformed or failed stream.
    pub(crate) fn of_stream(message: &str) -> Self {
        Self { message: message.to_owned(), kind: Some("server_error".to_owned()), code: None }
    }

    /// Returns the equivalent HTTP status, if the code is a status or the code or type implies one.
    #[must_use]
    pub fn status(&self) -> Option<u16> {
        let numeric = self.code.as_deref().and_then(|code| code.parse().ok());
        numeric
            .filter(|status| (400..600).contains(status))
            .or_else(|| [&self.code, &self.kind].into_iter().flatten().find_map(|name| status_of(name)))
    }
}

/// Maps an error code or type to its status, following Anthropic's and OpenAI's error documentation.
fn status_of(name: &str) -> Option<u16> {
    match name {
        "invalid_request_error" => Some(400),
        "authentication_error" | "invalid_api_key" => Some(401),
        "billing_error" => Some(402),
        "permission_error" => Some(403),
        "rate_limit_error" | "rate_limit_exceeded" => Some(429),
        "overloaded_error" => Some(529),
        _ => None,
    }
}

fn unquoted(value: &str) -> String {
    serde_json::from_str(value).unwrap_or_else(|_| value.to_owned())
}
