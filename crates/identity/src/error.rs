//! The reasons why a token or a login is refused.

/// An error of single sign-on. It never holds a token.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SsoError {
    /// The token or the login is not acceptable.
    #[error("{0}")]
    Refused(String),
    /// The token may be valid under keys that this node has not fetched.
    #[error("the token is signed with a key that the issuer does not publish")]
    UnknownKey,
    /// The provider is down, or its response is unusable.
    #[error("the identity provider is unavailable: {0}")]
    Unavailable(String),
    /// A setting is missing.
    #[error("this node's configuration has no {0}")]
    Off(&'static str),
}

pub(crate) fn refused<T>(reason: impl Into<String>) -> Result<T, SsoError> {
    Err(SsoError::Refused(reason.into()))
}
