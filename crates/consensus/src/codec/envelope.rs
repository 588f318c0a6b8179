//! The header before every record: `magic u8 | version u8 | kind u8 | flags u8 | len u32 | crc32 u32`.

use super::CodecError;
use bincode::config::{Configuration, Fixint, Limit, LittleEndian};

/// The largest ordinary record. A false length cannot make the decoder allocate more than this.
const RECORD_MAX: usize = 64 << 20;

/// The largest state record. A snapshot holds the whole cluster's state in one record.
pub(super) const STATE_MAX: usize = 3 << 30;

/// Bytes before the payload.
pub(crate) const HEADER_LEN: usize = 12;

const MAGIC: u8 = 0xD7;

/// The only layout, because each would compile every encoder and decoder again. Encoders ignore its limit.
pub(super) const LAYOUT: Configuration<LittleEndian, Fixint, Limit<STATE_MAX>> =
    bincode::config::legacy().with_limit();

/// The kind of a record. The numbers are stored: add new ones, but never change them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Format = 1,
    Vote = 2,
    LogId = 3,
    Entry = 4,
    SnapshotMeta = 5,
    State = 6,
    Identity = 7,
    Mark = 8,
    Generation = 9,
    MarkV2 = 10,
    Overspent = 11,
    Begun = 12,
    Certificate = 13,
    Backup = 14,
    StateV2 = 15,
    Handshake = 16,
    Frame = 17,
    StateV3 = 18,
    StateV4 = 19,
    PendingOverspend = 20,
}

impl Kind {
    /// Returns whether the header in `bytes` names this kind.
    pub(crate) fn is_of(self, bytes: &[u8]) -> bool {
        bytes.get(2) == Some(&self.code())
    }

    pub(crate) const fn code(self) -> u8 {
        self as u8
    }

    /// Returns the envelope's version. Sectioned states have higher ones, so that an older release reports a
    /// newer format instead of a damaged file.
    const fn version(self) -> u8 {
        if matches!(self, Self::StateV4) {
            4
        } else if matches!(self, Self::StateV3) {
            3
        } else if matches!(self, Self::StateV2) {
            2
        } else {
            1
        }
    }

    pub(super) const fn bytes_max(self) -> usize {
        match self {
            Self::State | Self::StateV2 | Self::StateV3 | Self::StateV4 => STATE_MAX,
            Self::Format
            | Self::Vote
            | Self::LogId
            | Self::Entry
            | Self::SnapshotMeta
            | Self::Identity
            | Self::Mark
            | Self::Generation
            | Self::MarkV2
            | Self::Overspent
            | Self::PendingOverspend
            | Self::Begun
            | Self::Certificate
            | Self::Backup
            | Self::Handshake
            | Self::Frame => RECORD_MAX,
        }
    }
}

/// Fills in the header of `bytes`, whose first [`HEADER_LEN`] bytes were kept free for it.
pub(crate) fn seal(kind: Kind, mut bytes: Vec<u8>) -> Vec<u8> {
    let (head, payload) = bytes.split_at_mut(HEADER_LEN);
    head.copy_from_slice(&header(kind, payload.len(), |sum| sum.update(payload)));
    bytes
}

/// Returns the header for a payload of `len` bytes, which `add_payload` adds to the checksum.
pub(super) fn header(
    kind: Kind,
    len: usize,
    add_payload: impl FnOnce(&mut crc32fast::Hasher),
) -> [u8; HEADER_LEN] {
    let len = u32::try_from(len).expect("a record is smaller than its limit, which fits");
    let (mut header, mut sum) = ([0; HEADER_LEN], crc32fast::Hasher::new());
    header[..4].copy_from_slice(&[MAGIC, kind.version(), kind.code(), 0]);
    header[4..8].copy_from_slice(&len.to_le_bytes());
    sum.update(&header[..8]);
    add_payload(&mut sum);
    header[8..].copy_from_slice(&sum.finalize().to_le_bytes());
    header
}

/// Checks a header, and returns the payload's length.
pub(crate) fn open_header(kind: Kind, header: [u8; HEADER_LEN]) -> Result<usize, CodecError> {
    let [magic, version, found, _flags, a, b, c, d, ..] = header;
    if magic != MAGIC {
        return Err(CodecError::Foreign(magic));
    }
    if version != kind.version() {
        return Err(CodecError::Newer { found: version, supported: kind.version() });
    }
    if found != kind.code() {
        return Err(CodecError::WrongKind { found, expected: kind.code() });
    }
    let len = u32::from_le_bytes([a, b, c, d]);
    match usize::try_from(len) {
        Ok(len) if len <= kind.bytes_max() => Ok(len),
        Ok(_) | Err(_) => Err(CodecError::TooLarge(u64::from(len))),
    }
}

/// Checks an envelope that spans all of `bytes`, and returns its payload.
pub(crate) fn open(kind: Kind, bytes: &[u8]) -> Result<&[u8], CodecError> {
    let Some((header, payload)) = bytes.split_first_chunk::<HEADER_LEN>() else {
        return Err(CodecError::Length { claimed: HEADER_LEN as u64, present: bytes.len() as u64 });
    };
    let len = open_header(kind, *header)?;
    if len != payload.len() {
        return Err(CodecError::Length { claimed: len as u64, present: payload.len() as u64 });
    }
    let [.., a, b, c, d] = *header;
    if checksum(&header[..8], payload) == u32::from_le_bytes([a, b, c, d]) {
        Ok(payload)
    } else {
        Err(CodecError::Damaged)
    }
}

fn checksum(head: &[u8], payload: &[u8]) -> u32 {
    let mut sum = crc32fast::Hasher::new();
    sum.update(head);
    sum.update(payload);
    sum.finalize()
}
