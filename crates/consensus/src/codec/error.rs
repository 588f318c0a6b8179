//! The errors of decoding a record.

/// Why bytes are not what they should be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// The first byte is not ours: another program wrote this.
    #[error("these bytes were not written by quorate (first byte {0:#04x})")]
    Foreign(u8),
    /// Written by a newer program.
    #[error("format version {found} is newer than {supported}, the newest that this binary reads")]
    Newer {
        /// The version found.
        found: u8,
        /// The newest version this program reads.
        supported: u8,
    },
    /// Ours, but another kind of record than expected.
    #[error("expected a record of kind {expected}, found kind {found}")]
    WrongKind {
        /// The kind found.
        found: u8,
        /// The kind expected.
        expected: u8,
    },
    /// Fewer or more bytes than the record says.
    #[error("the record's length is {claimed} bytes, but {present} are present")]
    Length {
        /// Bytes the record says it has.
        claimed: u64,
        /// Bytes there are.
        present: u64,
    },
    /// Larger than any record may be.
    #[error("a record of {0} bytes is larger than allowed")]
    TooLarge(u64),
    /// The checksum does not match.
    #[error("the checksum does not match: the record is damaged")]
    Damaged,
    /// The checksum matches but the content makes no sense to this program.
    #[error("a record of kind {kind} cannot be read: {cause}")]
    Unreadable {
        /// The kind of record.
        kind: u8,
        /// What the decoder said.
        cause: String,
    },
}

impl From<CodecError> for std::io::Error {
    fn from(error: CodecError) -> Self {
        Self::new(std::io::ErrorKind::InvalidData, error)
    }
}
