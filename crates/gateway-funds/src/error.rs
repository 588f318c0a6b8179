//! The error that stops the funds worker.

/// The journal could not be read or written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the watermark journal failed: {0}")]
pub struct JournalFailure(pub String);
