//! Checksummed frames in append-only files: `magic | length u32 | crc32 u32 | payload`, little-endian.
//!
//! A reader that meets damage skips to the next magic, so it loses only the damaged frames.

use memchr::memmem;
use std::io::Read;

/// It is not valid UTF-8, so no client's text can imitate a frame.
const MAGIC: [u8; 4] = [0xFF, b'Q', 0xFE, 1];
const HEADER_BYTES: usize = 12;

/// The intact payloads of a file.
pub(crate) struct Frames<'a> {
    pub(crate) payloads: Vec<&'a [u8]>,
    /// The bytes that belong to no intact frame.
    pub(crate) damaged_bytes: usize,
}

/// Appends a frame whose payload `write` appends.
pub(crate) fn append_frame(out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    out.extend(MAGIC);
    out.resize(start + HEADER_BYTES, 0);
    write(out);
    let (header, payload) = out[start..].split_at_mut(HEADER_BYTES);
    let length = u32::try_from(payload.len()).expect("the queues bound a payload far below 4 GiB");
    header[4..8].copy_from_slice(&length.to_le_bytes());
    header[8..].copy_from_slice(&crc32fast::hash(payload).to_le_bytes());
}

/// Splits a file into frames.
pub(crate) fn frames(mut rest: &[u8]) -> Frames<'_> {
    let mut found = Frames { payloads: Vec::new(), damaged_bytes: 0 };
    while !rest.is_empty() {
        if let Some(payload) = first_payload(rest) {
            found.payloads.push(payload);
            rest = &rest[HEADER_BYTES + payload.len()..];
        } else {
            let skipped = memmem::find(&rest[1..], &MAGIC).map_or(rest.len(), |at| at + 1);
            found.damaged_bytes += skipped;
            rest = &rest[skipped..];
        }
    }
    found
}

/// Returns the payloads of frames that never left memory, without checking them.
pub(crate) fn own_payloads(mut rest: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let length = rest.split_off(..HEADER_BYTES)?[4..].first_chunk()?;
        rest.split_off(..usize::try_from(u32::from_le_bytes(*length)).ok()?)
    })
}

/// Reads the payload of the next frame, if that is intact.
pub(crate) fn read_frame(mut file: impl Read) -> Option<Vec<u8>> {
    let mut header = [0; HEADER_BYTES];
    file.read_exact(&mut header).ok()?;
    let (length, checksum) = header.strip_prefix(&MAGIC)?.split_first_chunk()?;
    let length = u32::from_le_bytes(*length);
    // The length may be damaged.
    let mut payload = Vec::with_capacity(length.min(1 << 20) as usize);
    file.take(length.into()).read_to_end(&mut payload).ok()?;
    (!payload.is_empty() && crc32fast::hash(&payload).to_le_bytes() == checksum).then_some(payload)
}

fn first_payload(bytes: &[u8]) -> Option<&[u8]> {
    let (length, rest) = bytes.strip_prefix(&MAGIC)?.split_first_chunk()?;
    let (checksum, rest) = rest.split_first_chunk()?;
    let payload = rest.get(..usize::try_from(u32::from_le_bytes(*length)).ok()?)?;
    (!payload.is_empty() && crc32fast::hash(payload) == u32::from_le_bytes(*checksum)).then_some(payload)
}
