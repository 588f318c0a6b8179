//! Errors of a node's bootstrap that have their own exit code and advice.

use std::path::PathBuf;

/// The error for objects in the configuration file that conflict with a later change in the cluster.
#[derive(Debug, thiserror::Error)]
#[error("the configuration file cannot be applied: {0}")]
pub(crate) struct InitialStateRejected(pub(crate) String);

/// The error for a join token file that is unreadable or holds no valid token.
#[derive(Debug, thiserror::Error)]
#[error("{} cannot be used: {cause}", file.display())]
pub(crate) struct TokenFileError {
    pub(crate) file: PathBuf,
    pub(crate) cause: String,
}
