//! Resolves `${env:NAME}` and `${file:PATH}`, with which a configuration refers to a secret.
//!
//! No other file of the product reads environment variables directly.

use quorate_domain::Secret;

/// The reason that a reference cannot be resolved. The message never contains the secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReferenceError {
    /// The variable is not set, or is not valid Unicode.
    #[error("environment variable {0} is not set")]
    NoVariable(String),
    /// The file cannot be read.
    #[error("cannot read {path}: {cause}")]
    NoFile {
        /// The path.
        path: String,
        /// The operating system's error.
        cause: String,
    },
    /// The text has neither of the two forms.
    #[error("write ${{env:NAME}} or ${{file:PATH}}")]
    Unknown,
}

/// The problem of a reference that must have a value.
pub(crate) const EMPTY: &str = "its variable or file is empty";

/// Reads an environment variable.
///
/// # Errors
/// The variable is not set, or is not valid Unicode.
#[expect(clippy::disallowed_methods, reason = "this is where settings are read")]
pub fn environment(name: &str) -> Result<String, ReferenceError> {
    std::env::var(name).map_err(|_| ReferenceError::NoVariable(name.to_owned()))
}

/// Returns the value of `${env:NAME}` or `${file:PATH}`. A file's text is trimmed of white space.
///
/// # Errors
/// The text is not a reference, or the variable or file cannot be read.
pub fn resolve(text: &str) -> Result<Secret<String>, ReferenceError> {
    let inner = text.strip_circumfix("${", '}').ok_or(ReferenceError::Unknown)?;
    match inner.split_once(':') {
        Some(("env", name)) => environment(name).map(Secret::new),
        Some(("file", path)) => read(path),
        Some(_) | None => Err(ReferenceError::Unknown),
    }
}

fn read(path: &str) -> Result<Secret<String>, ReferenceError> {
    let text = quorate_input::text::read(path)
        .map_err(|cause| ReferenceError::NoFile { path: path.to_owned(), cause: cause.to_string() })?;
    Ok(Secret::new(text.trim().to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_trimmed_and_an_unresolvable_reference_has_a_specific_error() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("token");
        std::fs::write(&path, "s3cret\n").unwrap();
        assert_eq!(resolve(&format!("${{file:{}}}", path.display())).unwrap().expose(), "s3cret");
        assert!(matches!(resolve("${file:/no/such/file}"), Err(ReferenceError::NoFile { .. })));
        assert!(matches!(resolve("${env:NO_SUCH_VARIABLE_AT_ALL}"), Err(ReferenceError::NoVariable(_))));
        for text in ["plain", "${vault:x}", "${env}", "$(env:A)"] {
            assert_eq!(resolve(text), Err(ReferenceError::Unknown), "{text}");
        }
    }
}
