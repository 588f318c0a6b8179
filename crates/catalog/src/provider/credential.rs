//! A value that opens a provider: stored in the catalogue, or a reference that each node resolves for itself.

use quorate_domain::{Name, Secret};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A provider's key, or the value of an extra header. Written as one text: `${env:NAME}` and `${file:/path}` are
/// references, anything else is the value itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Credential {
    /// Each node looks the value up where it runs; the catalogue never sees it.
    Reference(Reference),
    /// The value, kept in the catalogue. Shown to people as `***`.
    Stored(Secret<String>),
}

/// Where a node finds a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reference {
    /// In this environment variable.
    Environment(String),
    /// In this file, without its final line break.
    File(String),
    /// In this text, which the node's [`Keyring`](crate::Keyring) decrypts. Shown to people as `***`.
    Encrypted {
        /// The id of the key.
        key: Name,
        /// The nonce and the ciphertext.
        data: String,
    },
}

/// Why a text is no credential. Never repeats the text: it may be a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CredentialError {
    /// `${…}` of an unknown kind.
    #[error("a reference is written ${{env:NAME}} or ${{file:/absolute/path}}")]
    Reference,
    /// Not what a header can carry.
    #[error(
        "a credential must be 1 to 4096 visible ASCII characters; put a longer one in a file and refer to \
         it as ${{file:/path}}"
    )]
    Characters,
}

const LENGTH_MAX: usize = 4_096;
const MASK: &str = "***";

impl Credential {
    /// Reads a credential.
    ///
    /// # Errors
    /// When it is a reference of unknown form, or no text that a header can carry.
    pub fn parse(text: &str) -> Result<Self, CredentialError> {
        let printable = text.bytes().all(|byte| byte.is_ascii_graphic() || byte == b' ');
        let length_max = if text.starts_with("${encrypted:") { 2 * LENGTH_MAX } else { LENGTH_MAX };
        if text.is_empty() || text.len() > length_max || !printable || text.trim() != text {
            return Err(CredentialError::Characters);
        }
        match text.strip_prefix("${") {
            Some(rest) => Reference::parse(rest).map(Self::Reference),
            None => Ok(Self::Stored(Secret::new(text.to_owned()))),
        }
    }

    /// Returns whether the catalogue holds the value, encrypted or not.
    #[must_use]
    pub const fn is_in_catalog(&self) -> bool {
        matches!(self, Self::Stored(_) | Self::Reference(Reference::Encrypted { .. }))
    }

    /// Returns the id of the key that encrypted it.
    #[must_use]
    pub const fn encryption_key(&self) -> Option<&Name> {
        if let Self::Reference(Reference::Encrypted { key, .. }) = self { Some(key) } else { None }
    }

    /// What people may see: a reference as it is, a stored value as `***`.
    #[must_use]
    pub fn masked(&self) -> Self {
        self.masked_as("")
    }

    /// The same for one of several, which this number tells from the others.
    pub(crate) fn masked_as(&self, number: impl fmt::Display) -> Self {
        if self.is_in_catalog() { Self::Stored(Secret::new(format!("{MASK}{number}"))) } else { self.clone() }
    }

    /// Whether this is only what [`Credential::masked`] shows: "the value that is there already".
    pub(crate) fn is_mask(&self) -> bool {
        match self {
            Self::Reference(_) => false,
            Self::Stored(value) => value.expose() == MASK,
        }
    }

    /// Which one of several this stands for, from 1 on, if it is only what people see of it.
    pub(crate) fn masks(&self) -> Option<usize> {
        match self {
            Self::Reference(_) => None,
            Self::Stored(_) if self.is_mask() => Some(1),
            Self::Stored(value) => value.expose().strip_prefix(MASK)?.parse().ok(),
        }
    }
}

impl Reference {
    fn parse(rest: &str) -> Result<Self, CredentialError> {
        let (kind, value) = rest
            .strip_suffix('}')
            .and_then(|inner| inner.split_once(':'))
            .ok_or(CredentialError::Reference)?;
        match kind {
            "env" if is_variable(value) => Ok(Self::Environment(value.to_owned())),
            "file" if value.starts_with('/') && !value.contains('}') => Ok(Self::File(value.to_owned())),
            "encrypted" => {
                let (key, data) = value.split_once(':').ok_or(CredentialError::Reference)?;
                Ok(Self::Encrypted {
                    key: key.parse().map_err(|_| CredentialError::Reference)?,
                    data: data.to_owned(),
                })
            }
            _ => Err(CredentialError::Reference),
        }
    }
}

fn is_variable(text: &str) -> bool {
    let starts = text.bytes().next().is_some_and(|first| first.is_ascii_alphabetic() || first == b'_');
    starts && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Environment(name) => write!(f, "${{env:{name}}}"),
            Self::File(path) => write!(f, "${{file:{path}}}"),
            Self::Encrypted { key, data } => write!(f, "${{encrypted:{key}:{data}}}"),
        }
    }
}

impl TryFrom<String> for Credential {
    type Error = CredentialError;

    fn try_from(text: String) -> Result<Self, CredentialError> {
        Self::parse(&text)
    }
}

impl From<Credential> for String {
    fn from(credential: Credential) -> Self {
        match credential {
            Credential::Reference(reference) => reference.to_string(),
            Credential::Stored(value) => value.expose().clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_is_told_from_a_value() {
        let environment = Credential::Reference(Reference::Environment("OPENAI_API_KEY".into()));
        assert_eq!(Credential::parse("${env:OPENAI_API_KEY}"), Ok(environment));
        let file = Credential::Reference(Reference::File("/run/key".into()));
        assert_eq!(Credential::parse("${file:/run/key}"), Ok(file));
        assert_eq!(Credential::parse("Bearer x"), Ok(Credential::Stored(Secret::new("Bearer x".into()))));
    }

    #[test]
    fn what_is_no_credential_is_refused() {
        for text in
            ["", " x", "x ", "a\nb", "${env:}", "${env:1A}", "${file:relative}", "${vault:x}", "${env:A", "é"]
        {
            assert!(Credential::parse(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn people_see_references_but_not_values() {
        let shown = |text: &str| String::from(Credential::parse(text).unwrap().masked());
        assert_eq!(shown("sk-live-1234"), "***");
        assert_eq!(shown("${env:A}"), "${env:A}");
        assert!(!format!("{:?}", Credential::parse("sk-live-1234")).contains("1234"));
    }
}
