//! Errors of a node's bootstrap that have their own exit code and advice.

use quorate_domain::ClusterId;
use std::path::PathBuf;

/// The error for objects in the configuration file that the cluster rejects.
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

/// The error for a data directory that does not belong to the cluster of the node's seeds.
#[derive(Debug, thiserror::Error)]
#[error("the data directory belongs to cluster {:016x}, but the seeds to cluster {:016x}", own.get(), other.get())]
pub(crate) struct SeedsOfOtherCluster {
    pub(crate) own: ClusterId,
    pub(crate) other: ClusterId,
}

/// The error for a `cluster.admin_key_file` that is unreadable or holds no key.
#[derive(Debug, thiserror::Error)]
#[error("the admin key file {} cannot be used: {cause}", file.display())]
pub(crate) struct AdminKeyFileError {
    pub(crate) file: PathBuf,
    pub(crate) cause: String,
}
