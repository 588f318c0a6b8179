//! Consecutive records in the spool's encoding. The store holds them in this form until it seals them.

use crate::format::{append_frame, decode_rows, encode_first_columns, encode_row_without, own_payloads};
use crate::record::RequestRecord;
use quorate_domain::LogTime;

/// `node` and `sequence`, which only the writer knows.
const NUMBER_COLUMNS: usize = 2;
/// A frame's header and those two columns.
const FRAME_BYTES: usize = 28;

/// A part of the spool.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) bytes: Vec<u8>,
    pub(super) n_records: usize,
    pub(super) first_sequence: u64,
    pub(super) last_sequence: u64,
    pub(super) oldest: LogTime,
    pub(super) newest: LogTime,
}

/// Encodes a record for [`Batch::push`].
pub(super) fn encode_unnumbered(record: &RequestRecord, out: &mut Vec<u8>) {
    encode_row_without(NUMBER_COLUMNS, record, out);
}

impl Batch {
    /// Creates a batch with room for these rows. It takes the last spare buffer, if that is about the right size.
    pub(super) fn with_room_for<'a>(
        unnumbered: impl Iterator<Item = &'a [u8]>,
        spares: &mut Vec<Vec<u8>>,
    ) -> Self {
        let n_bytes: usize = unnumbered.map(|row| row.len() + FRAME_BYTES).sum();
        let spare = spares.pop().filter(|spare| (n_bytes..=n_bytes * 3).contains(&spare.capacity()));
        let mut bytes = spare.unwrap_or_else(|| Vec::with_capacity(n_bytes * 3 / 2));
        bytes.clear();
        Self { bytes, ..Self::default() }
    }

    pub(super) fn push(&mut self, (node, sequence): (u64, u64), ended_at: LogTime, unnumbered: &[u8]) {
        append_frame(&mut self.bytes, |out| {
            encode_first_columns::<RequestRecord>(&[node, sequence], out);
            out.extend_from_slice(unnumbered);
        });
        if self.n_records == 0 {
            (self.first_sequence, self.oldest) = (sequence, ended_at);
        }
        (self.oldest, self.newest) = (self.oldest.min(ended_at), self.newest.max(ended_at));
        (self.n_records, self.last_sequence) = (self.n_records + 1, sequence);
    }

    /// Returns the encoded rows.
    pub(super) fn rows(&self) -> impl Iterator<Item = &[u8]> {
        own_payloads(&self.bytes)
    }

    pub(super) fn decode(&self) -> Vec<RequestRecord> {
        self.rows().filter_map(decode_rows).flatten().collect()
    }
}
