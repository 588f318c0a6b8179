//! An error as a provider reports it, and the HTTP status that it stands for.

use serde::Deserialize;
use serde_json::value::RawValue;

/// An error in a provider's words.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProviderError {
    /// What it says.
    pub message: String,
    /// Its class, as `rate_limit_exceeded`.
    pub kind: Option<String>,
    /// Its cause: a word or a status code.
    pub code: Option<String>,
}

impl ProviderError {
    /// Reads what stands under `error`: an object, or in some dialects just a text.
    pub(crate) fn read(value: &str) -> Self {
        #[derive(Deserialize)]
        struct Written<'a> {
            #[serde(default)]
            message: Option<String>,
            #[serde(default, rename = "type")]
            kind: Option<String>,
            #[serde(borrow, default)]
            code: Option<&'a RawValue>,
        }
        match serde_json::from_str::<Written<'_>>(value) {
            Ok(written) => Self {
                message: written.message.unwrap_or_default(),
                kind: written.kind,
                code: written.code.map(|code| unquoted(code.get())),
            },
            Err(_) => Self { message: unquoted(value), ..Self::default() },
        }
    }

    /// Reads an event that calls itself an error without having one at its top.
    pub(super) fn of_event(data: &[u8]) -> Self {
        Self::read(&String::from_utf8_lossy(data))
    }

    /// That of a stream which is not what it should be.
    pub(crate) fn of_stream(message: &str) -> Self {
        Self { message: message.to_owned(), kind: Some("server_error".to_owned()), code: None }
    }

    /// The status the error would have had as a plain response, where its code is one or a word that always goes with one.
    #[must_use]
    pub fn status(&self) -> Option<u16> {
        let said = self.code.as_deref().and_then(|code| code.parse().ok());
        said.filter(|status| (400..600).contains(status))
            .or_else(|| [&self.code, &self.kind].into_iter().flatten().find_map(|word| status_of(word)))
    }
}

/// Sources: Anthropic's page on errors, and OpenAI's on those inside of responses.
fn status_of(word: &str) -> Option<u16> {
    match word {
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
