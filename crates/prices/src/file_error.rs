//! The error for a price file, in any of its formats.

/// The error for a price file that cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PriceFileError {
    /// The file as a whole is wrong.
    #[error("{0}")]
    File(String),
    /// One entry is wrong.
    #[error("entry {entry}: {problem}")]
    Entry {
        /// The entry, by its name where it has one.
        entry: String,
        /// What is wrong with it.
        problem: String,
    },
}
