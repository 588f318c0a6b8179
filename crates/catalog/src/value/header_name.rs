//! Names of headers: those sent to a provider besides its own, and those of requests that a route may look at.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// A header name in lower case. Headers that belong to the connection or to the gateway cannot be named.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct HeaderName(Arc<str>);

const LENGTH_MAX: usize = 128;
/// Set by the HTTP client or hop by hop (RFC 9110 §7.6.1); a provider object that set them could split requests.
const RESERVED: [&str; 12] = [
    "connection",
    "content-encoding",
    "content-length",
    "content-type",
    "expect",
    "host",
    "keep-alive",
    "proxy-authorization",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

/// Why a text is no name for an extra header.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HeaderNameError {
    /// Not a token of RFC 9110.
    #[error("{0:?} is not a header name")]
    NotAToken(String),
    /// Set by the gateway itself.
    #[error("header {0} is set by the gateway itself")]
    Reserved(String),
}

impl HeaderName {
    /// Reads a header name and puts it in lower case.
    ///
    /// # Errors
    /// When it is no header name, or one that the gateway sets itself.
    pub fn parse(text: &str) -> Result<Self, HeaderNameError> {
        let lower = text.to_ascii_lowercase();
        let token = |byte: u8| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte);
        if lower.is_empty() || lower.len() > LENGTH_MAX || !lower.bytes().all(token) {
            return Err(HeaderNameError::NotAToken(text.chars().take(LENGTH_MAX).collect()));
        }
        if RESERVED.contains(&lower.as_str()) {
            return Err(HeaderNameError::Reserved(lower));
        }
        Ok(Self(lower.into()))
    }

    /// The name in lower case.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The name of a header that a route may look at. None that carries a secret: what it is compared with stands in the catalogue for
/// everybody to read who may see routes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct PublicHeader(HeaderName);

/// Some of this is in the name of every header that is known to carry a secret: `authorization`, `x-api-key`, `x-amz-security-token`. Browsers
/// have their keys in the last one.
const SECRET_WORDS: [&str; 10] = [
    "auth",
    "cookie",
    "credential",
    "jwt",
    "key",
    "password",
    "secret",
    "signature",
    "token",
    "sec-websocket-protocol",
];

/// Why a route may not look at a header.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PublicHeaderError {
    /// It is no header, or one that belongs to the connection.
    #[error(transparent)]
    Name(#[from] HeaderNameError),
    /// By its name it may carry a secret.
    #[error("header {0} may carry a secret, so a condition cannot use it")]
    Secret(String),
}

impl PublicHeader {
    /// Reads a header name and puts it in lower case.
    ///
    /// # Errors
    /// When it is no header name, or that of a header that may carry a secret.
    pub fn parse(text: &str) -> Result<Self, PublicHeaderError> {
        let name = HeaderName::parse(text)?;
        if SECRET_WORDS.iter().any(|word| name.as_str().contains(word)) {
            return Err(PublicHeaderError::Secret(name.into()));
        }
        Ok(Self(name))
    }

    /// The name in lower case.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

impl TryFrom<String> for PublicHeader {
    type Error = PublicHeaderError;

    fn try_from(text: String) -> Result<Self, PublicHeaderError> {
        Self::parse(&text)
    }
}

impl From<PublicHeader> for String {
    fn from(name: PublicHeader) -> Self {
        name.0.into()
    }
}

impl TryFrom<String> for HeaderName {
    type Error = HeaderNameError;

    fn try_from(text: String) -> Result<Self, HeaderNameError> {
        Self::parse(&text)
    }
}

impl From<HeaderName> for String {
    fn from(name: HeaderName) -> Self {
        name.0.as_ref().to_owned()
    }
}

impl fmt::Debug for HeaderName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_extra_header_cannot_take_over_the_connection() {
        assert_eq!(HeaderName::parse("OpenAI-Organization").unwrap().as_str(), "openai-organization");
        for text in ["", "a b", "x:y", "Host", "transfer-encoding", "x\r\ny"] {
            assert!(HeaderName::parse(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn no_route_looks_at_a_secret() {
        assert_eq!(PublicHeader::parse("X-Plan").unwrap().as_str(), "x-plan");
        for text in [
            "Authorization",
            "proxy-authorization",
            "x-api-key",
            "api-key",
            "x-goog-api-key",
            "x-quorate-key",
            "Cookie",
            "x-amz-security-token",
            "sec-websocket-protocol",
            "a b",
        ] {
            assert!(PublicHeader::parse(text).is_err(), "{text}");
        }
    }
}
