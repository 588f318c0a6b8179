//! Encodes a file of spend totals. Its order and its index are optional: a file without them gives the same reports.

use super::spend_index;
use crate::format::encode_with_index;
use crate::spend::{SpendRow, Totals};
use quorate_domain::LogTime;
use std::io;

/// A smaller file is read as quickly as an index.
const INDEXED_ROWS_MIN: usize = 256;

pub(super) fn encode(start: LogTime, totals: Totals) -> io::Result<Vec<u8>> {
    let rows: Vec<_> =
        totals.spend.into_iter().map(|(key, amounts)| SpendRow { start, key, amounts }).collect();
    // A report on one owner then decodes few pages.
    let mut sorted: Vec<_> = rows.iter().collect();
    sorted.sort_by_cached_key(|&SpendRow { key, .. }| {
        (key.organisation.as_deref(), key.team.as_deref(), key.user.as_deref(), key.key)
    });
    let index = if rows.len() < INDEXED_ROWS_MIN { Vec::new() } else { spend_index::encode(&sorted)? };
    encode_with_index(&sorted, &index)
}
