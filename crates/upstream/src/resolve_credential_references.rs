//! Resolves the credential references in the catalogue, such as `${env:NAME}`, to their values on this node.

use quorate_domain::Secret;
use std::fmt;
use std::io;

/// A lookup of environment variables. It is injected, because only the settings code may read the
/// environment.
type Environment = Box<dyn Fn(&str) -> Option<String> + Send + Sync>;

/// A function that decrypts the text after `${encrypted:`.
type Decrypt = dyn Fn(&str) -> Option<Secret<String>> + Send + Sync;

/// A resolver for credentials that are written as `${env:NAME}`, `${file:/path}` or a literal value.
pub struct Credentials {
    environment: Environment,
    decrypt: Box<Decrypt>,
}

/// A failure to resolve a credential on this node. It never contains the value.
#[derive(Debug, thiserror::Error)]
pub enum CredentialError {
    /// The environment variable is not set.
    #[error("the environment variable {0} is not set on this node")]
    NotInEnvironment(String),
    /// The file cannot be read.
    #[error("the credential file {path} cannot be read on this node")]
    Unreadable {
        /// The file's path.
        path: String,
        /// The I/O error.
        #[source]
        source: io::Error,
    },
    /// The reference is malformed or of an unknown kind.
    #[error("a credential reference is written ${{env:NAME}} or ${{file:/path}}")]
    UnknownReference,
    /// The value is not legal in a header.
    #[error("the credential is empty or holds characters that a header cannot carry")]
    NotAHeaderValue,
    /// The node lacks the key, or the value is damaged.
    #[error("the credential cannot be decrypted with this node's secrets.keys")]
    Undecryptable,
}

impl Credentials {
    /// Creates a resolver that looks up variables with `environment`.
    pub fn new(environment: impl Fn(&str) -> Option<String> + Send + Sync + 'static) -> Self {
        Self { environment: Box::new(environment), decrypt: Box::new(|_| None) }
    }

    /// Also resolves `${encrypted:TEXT}`, by passing TEXT to `decrypt`.
    #[must_use]
    pub fn with_decryption(
        self,
        decrypt: impl Fn(&str) -> Option<Secret<String>> + Send + Sync + 'static,
    ) -> Self {
        Self { decrypt: Box::new(decrypt), ..self }
    }

    /// Returns an environment variable of this node.
    pub(crate) fn variable(&self, name: &str) -> Option<String> {
        (self.environment)(name)
    }

    /// Returns the value of a credential. It may read a file, so call it when a provider changes, not for
    /// each request.
    ///
    /// # Errors
    /// The reference cannot be resolved.
    pub fn resolve(&self, configured: &Secret<String>) -> Result<Secret<String>, CredentialError> {
        let Some(reference) = configured.expose().strip_prefix("${") else { return Ok(configured.clone()) };
        let reference = reference.strip_suffix('}').and_then(|inner| inner.split_once(':'));
        match reference {
            Some(("env", name)) => self
                .variable(name)
                .map(|value| Secret::new(value.trim().to_owned()))
                .ok_or_else(|| CredentialError::NotInEnvironment(name.to_owned())),
            Some(("file", path)) => quorate_input::text::read(path)
                .map(|text| Secret::new(text.trim().to_owned()))
                .map_err(|source| CredentialError::Unreadable { path: path.to_owned(), source }),
            Some(("encrypted", text)) => (self.decrypt)(text).ok_or(CredentialError::Undecryptable),
            Some(_) | None => Err(CredentialError::UnknownReference),
        }
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credentials")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve(configured: &str) -> Result<String, CredentialError> {
        let credentials = Credentials::new(|name| (name == "OPENAI_API_KEY").then(|| "sk-env".to_owned()));
        credentials.resolve(&Secret::new(configured.to_owned())).map(|value| value.expose().clone())
    }

    #[test]
    fn values_and_references_are_resolved() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "sk-file\n").unwrap();
        assert_eq!(resolve("sk-plain").unwrap(), "sk-plain");
        assert_eq!(resolve("${env:OPENAI_API_KEY}").unwrap(), "sk-env");
        assert_eq!(resolve(&format!("${{file:{}}}", file.path().display())).unwrap(), "sk-file");
    }

    #[test]
    fn the_error_names_an_unresolvable_reference() {
        assert_eq!(
            resolve("${env:NOPE}").unwrap_err().to_string(),
            "the environment variable NOPE is not set on this node"
        );
        assert!(matches!(resolve("${file:/nowhere/at/all}"), Err(CredentialError::Unreadable { .. })));
        assert!(matches!(resolve("${vault:x}"), Err(CredentialError::UnknownReference)));
    }
}
