//! Writes a large record without holding its bytes in memory.
//!
//! The header has the payload's length and checksum, and files can only be appended to. Each part is therefore
//! encoded twice: once to measure it, and once to write it.

use super::envelope::{Kind, LAYOUT, header};
use bincode::error::EncodeError;
use serde::Serialize;
use std::io::{self, BufWriter, Write};

const BUFFER_BYTES: usize = 256 << 10;

/// Small fields are copied into the buffer without a dynamic call.
type Output<'a> = BufWriter<&'a mut dyn Write>;
type Encoder<'a> = Box<dyn Fn(&mut Output<'_>) -> Result<usize, EncodeError> + 'a>;

/// A value in a record's payload.
pub(crate) struct Part<'a> {
    encode: Encoder<'a>,
    measured: Measurement,
}

#[derive(Default)]
struct Measurement {
    len: usize,
    sum: crc32fast::Hasher,
}

impl<'a> Part<'a> {
    pub(crate) fn new(value: impl Serialize + 'a) -> Self {
        let encode: Encoder<'a> =
            Box::new(move |out| bincode::serde::encode_into_std_write(&value, out, LAYOUT));
        let mut measured = Measurement::default();
        // Dropping the writer flushes it.
        encode(&mut BufWriter::new(&mut measured))
            .expect("our structures have no field that cannot be written");
        Self { encode, measured }
    }

    pub(crate) const fn len(&self) -> usize {
        self.measured.len
    }
}

/// Writes a record whose payload is these parts, one after the other.
pub(crate) fn write_record(kind: Kind, parts: &[Part<'_>], out: &mut dyn Write) -> io::Result<()> {
    let len = parts.iter().map(Part::len).sum();
    if len > kind.bytes_max() {
        return Err(io::Error::other(format!(
            "the state has {len} bytes, which is more than can be read back"
        )));
    }
    let mut out = BufWriter::with_capacity(BUFFER_BYTES, out);
    out.write_all(&header(kind, len, |sum| parts.iter().for_each(|part| sum.combine(&part.measured.sum))))?;
    for part in parts {
        match (part.encode)(&mut out) {
            Ok(_) => {}
            Err(EncodeError::Io { inner, .. }) => return Err(inner),
            Err(error) => return Err(io::Error::other(error.to_string())),
        }
    }
    out.flush()
}

impl Write for Measurement {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.len += bytes.len();
        self.sum.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
