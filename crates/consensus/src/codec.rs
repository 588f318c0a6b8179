//! The encoding of everything that this crate stores or sends: an envelope, then fixed-width little-endian
//! fields.
//!
//! Of this crate, only this module uses bincode (docs/adr/0004-codec.md). Samples of the bytes are frozen under
//! `tests/frozen/`.

mod envelope;
mod error;
mod stored_records;
mod streamed_record;

pub(crate) use envelope::{HEADER_LEN, Kind, open, open_header, seal};
pub use error::CodecError;
pub(crate) use stored_records::{
    BegunV1, EntryV1, LogIdV1, MarkV1, MarkV2, PayloadV1, SnapshotMetaV1, VoteV1,
};
pub(crate) use streamed_record::{Part, write_record};

use bincode::de::{BorrowDecode, BorrowDecoder};
use bincode::error::DecodeError;
use bincode::serde::BorrowCompat;
use envelope::{LAYOUT, STATE_MAX};
use serde::{Deserialize, Serialize};

/// Encodes a record in its envelope.
pub(crate) fn encode<T: Serialize>(kind: Kind, value: &T) -> Vec<u8> {
    let mut bytes = vec![0; HEADER_LEN];
    append(&mut bytes, value);
    seal(kind, bytes)
}

/// Decodes a record from its envelope, which must span all of `bytes`.
pub(crate) fn decode<'de, T: Deserialize<'de>>(kind: Kind, bytes: &'de [u8]) -> Result<T, CodecError> {
    decode_payload(kind, open(kind, bytes)?)
}

/// Decodes the output of [`append`], with the size limit of `kind`.
pub(crate) fn decode_payload<'de, T: Deserialize<'de>>(
    kind: Kind,
    payload: &'de [u8],
) -> Result<T, CodecError> {
    match bincode::borrow_decode_from_slice_with_context(payload, LAYOUT, kind) {
        Ok((Limited(value), used)) if used == payload.len() => Ok(value),
        Ok((_, used)) => Err(CodecError::Length { claimed: used as u64, present: payload.len() as u64 }),
        Err(cause) => Err(CodecError::Unreadable { kind: kind.code(), cause: cause.to_string() }),
    }
}

/// A value that is decoded within the size limit of its record's kind.
struct Limited<T>(T);

impl<'de, T: Deserialize<'de>> BorrowDecode<'de, Kind> for Limited<T> {
    fn borrow_decode<D: BorrowDecoder<'de, Context = Kind>>(decoder: &mut D) -> Result<Self, DecodeError> {
        // bincode's limit is a constant, so a smaller kind starts with the difference counted as read.
        let excess = STATE_MAX - decoder.context().bytes_max();
        decoder.claim_bytes_read(excess)?;
        BorrowCompat::borrow_decode(decoder).map(|value| Self(value.0))
    }
}

/// Appends the record without its envelope.
pub(crate) fn append<T: Serialize>(bytes: &mut Vec<u8>, value: &T) {
    bincode::serde::encode_into_std_write(value, bytes, LAYOUT)
        .expect("our structures have no field that cannot be written to memory");
}

/// Returns the encoded size of a record without its envelope.
pub(crate) fn size_of<T: Serialize>(value: &T) -> usize {
    let mut counter = bincode::enc::write::SizeWriter::default();
    let counted = bincode::serde::encode_into_writer(value, &mut counter, LAYOUT);
    counted.map_or(usize::MAX, |()| counter.bytes_written)
}

#[cfg(test)]
pub(crate) mod tests;
