//! The errors of decoding a record.

/// The reason why bytes cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// The first byte is not Quorate's magic byte, so another program wrote the data.
    #[error("these bytes were not written by quorate (first byte {0:#04x})")]
    Foreign(u8),
    /// A newer release wrote the record.
    #[error("format version {found} is newer than {supported}, the newest that this binary reads")]
    Newer {
        /// The version found.
        found: u8,
        /// The newest version this program reads.
        supported: u8,
    },
    /// The record is of a different kind than expected.
    #[error("expected a record of kind {expected}, found kind {found}")]
    WrongKind {
        /// The kind found.
        found: u8,
        /// The kind expected.
        expected: u8,
    },
    /// The record is shorter or longer than it claims.
    #[error("the record's length is {claimed} bytes, but {present} are present")]
    Length {
        /// The length that the record claims.
        claimed: u64,
        /// The length that is present.
        present: u64,
    },
    /// The record exceeds the size limit of its kind.
    #[error("a record of {0} bytes is larger than allowed")]
    TooLarge(u64),
    /// The checksum does not match.
    #[error("the checksum does not match: the record is damaged")]
    Damaged,
    /// The checksum matches, but this binary cannot decode the content.
    #[error("a record of kind {kind} cannot be read: {cause}")]
    Unreadable {
        /// The kind of record.
        kind: u8,
        /// The decoder's error.
        cause: String,
    },
}

impl From<CodecError> for std::io::Error {
    fn from(error: CodecError) -> Self {
        Self::new(std::io::ErrorKind::InvalidData, error)
    }
}
