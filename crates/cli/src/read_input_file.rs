//! Reads the files that commands are given.

use crate::error::CliError;
use quorate_input::{Document, Format, text};
use std::io::{self, ErrorKind};
use std::path::Path;

pub(crate) fn read(path: &Path) -> Result<String, CliError> {
    text::read(path).map_err(|cause| unreadable(path, cause))
}

/// Parses TOML, YAML or JSON.
pub(crate) fn read_document(path: &Path) -> Result<Document, CliError> {
    let text = read(path)?;
    Document::parse(&text, Format::of(path, &text)).map_err(|cause| malformed(path, &cause))
}

pub(crate) fn unreadable(path: &Path, cause: io::Error) -> CliError {
    if cause.kind() == ErrorKind::InvalidData {
        return CliError::Usage(format!("could not read {}: {cause}", path.display()));
    }
    CliError::Io { what: format!("read {}", path.display()), cause }
}

pub(crate) fn malformed(path: &Path, cause: &str) -> CliError {
    CliError::Usage(format!("could not parse {}: {cause}", path.display()))
}
