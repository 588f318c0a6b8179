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

use envelope::{RECORD_MAX, STATE_MAX, layout};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Encodes a record in its envelope.
pub(crate) fn encode<T: Serialize>(kind: Kind, value: &T) -> Vec<u8> {
    let mut bytes = vec![0; HEADER_LEN];
    let written = match kind.bytes_max() {
        RECORD_MAX => bincode::serde::encode_into_std_write(value, &mut bytes, layout::<RECORD_MAX>()),
        _ => bincode::serde::encode_into_std_write(value, &mut bytes, layout::<STATE_MAX>()),
    };
    written.expect("our structures have no field that cannot be written to memory");
    seal(kind, bytes)
}

/// Decodes a record from its envelope, which must span all of `bytes`.
pub(crate) fn decode<T: DeserializeOwned>(kind: Kind, bytes: &[u8]) -> Result<T, CodecError> {
    decode_payload(kind, open(kind, bytes)?)
}

/// Decodes the output of [`append`], with the size limit of `kind`.
pub(crate) fn decode_payload<T: DeserializeOwned>(kind: Kind, payload: &[u8]) -> Result<T, CodecError> {
    let read = match kind.bytes_max() {
        RECORD_MAX => bincode::serde::decode_from_slice(payload, layout::<RECORD_MAX>()),
        _ => bincode::serde::decode_from_slice(payload, layout::<STATE_MAX>()),
    };
    match read {
        Ok((value, used)) if used == payload.len() => Ok(value),
        Ok((_, used)) => Err(CodecError::Length { claimed: used as u64, present: payload.len() as u64 }),
        Err(cause) => Err(CodecError::Unreadable { kind: kind.code(), cause: cause.to_string() }),
    }
}

/// Appends the record without its envelope.
pub(crate) fn append<T: Serialize>(bytes: &mut Vec<u8>, value: &T) {
    bincode::serde::encode_into_std_write(value, bytes, layout::<STATE_MAX>())
        .expect("our structures have no field that cannot be written to memory");
}

/// Returns the encoded size of a record without its envelope.
pub(crate) fn size_of<T: Serialize>(value: &T) -> usize {
    let mut counter = bincode::enc::write::SizeWriter::default();
    let counted = bincode::serde::encode_into_writer(value, &mut counter, layout::<RECORD_MAX>());
    counted.map_or(usize::MAX, |()| counter.bytes_written)
}

#[cfg(test)]
pub(crate) mod tests;
