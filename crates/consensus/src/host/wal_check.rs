//! Finds the damage to a write-ahead log that RocksDB takes for the effect of a crash.
//!
//! RocksDB trusts a record's length and type before it verifies the checksum. If one of them is damaged, it can silently
//! drop that record and all later ones, which were acknowledged. With some types it never finishes opening.

use crate::store_error::StoreError;
use std::io;
use std::path::Path;

/// Ends each synced write in the log. RocksDB ignores it on recovery.
pub(super) const SYNCED_MARK: &[u8] = b"synced\xff";
/// No record crosses a multiple of this.
const BLOCK_BYTES: usize = 32 << 10;
/// A record's header has its checksum in four bytes, its length in two, and its type.
const HEADER_BYTES: usize = 7;
const TYPE_OFFSET: usize = 6;
/// The polynomial of CRC-32C, reversed.
const CASTAGNOLI: u32 = 0x82f6_3b78;
/// RocksDB rotates a checksum, and adds this.
const MASK: u32 = 0xa282_ead8;

/// Checks each write-ahead log in a database's directory.
pub(super) fn check(dir: &Path) -> Result<(), StoreError> {
    let failed = |error| StoreError::from_io(dir, &error);
    // RocksDB reports a directory that is missing.
    for entry in std::fs::read_dir(dir).into_iter().flatten() {
        let path = entry.map_err(failed)?.path();
        if path.extension().is_none_or(|it| it != "log") {
            continue;
        }
        let log = match std::fs::read(&path) {
            // Another process has the database open, which RocksDB reports.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            log => log.map_err(failed)?,
        };
        if is_damaged(&log) {
            let cause = format!("a record of {} has a damaged header", path.display());
            return Err(StoreError::Corrupt { dir: dir.to_owned(), cause });
        }
    }
    Ok(())
}

/// Walks the headers as RocksDB does. It leaves wrong checksums to RocksDB.
fn is_damaged(log: &[u8]) -> bool {
    for start in (0..log.len()).step_by(BLOCK_BYTES) {
        let (mut at, end) = (start, log.len().min(start + BLOCK_BYTES));
        while let Some(header) = log[at..end].first_chunk::<HEADER_BYTES>() {
            match (header, first_record(&log[at..end])) {
                // These types belong to recycled logs, which we never write.
                ([.., 5..=8 | 11 | 131], _) => return true,
                ([.., 0, 0, 0], _) => return was_synced(&log[at..]),
                (_, None) => return has_wrong_length(&log[at..end]),
                (_, Some(record)) => at += record.len(),
            }
        }
    }
    false
}

/// Checks whether the zeros at the start of these bytes have replaced data that was synced.
///
/// A crash can keep a later page without an earlier one, which then reads as zeros. But a write begins only
/// when the one before it has returned, so any record after a synced write shows that its sync was complete.
fn was_synced(rest: &[u8]) -> bool {
    let after_zeros = &rest[rest.iter().take_while(|byte| **byte == 0).count()..];
    let nearby = &after_zeros[..after_zeros.len().min(2 * BLOCK_BYTES)];
    intact_records(nearby).skip_while(|record| !record.ends_with(SYNCED_MARK)).nth(1).is_some()
}

/// Checks whether a record that seems cut off is whole by its checksum, or has an intact record after it.
fn has_wrong_length(record: &[u8]) -> bool {
    matches_checksum(record).any(|matches| matches)
        || intact_records(&record[HEADER_BYTES..]).next().is_some()
}

/// Finds the records of data, which have the types 1 to 4, at any offset.
fn intact_records(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    (0..bytes.len())
        .filter_map(|start| first_record(&bytes[start..]))
        .filter(|record| (1..=4).contains(&record[TYPE_OFFSET]))
        .filter(|record| matches_checksum(record).last() == Some(true))
}

/// Returns the record with which these bytes start, if they are long enough for it.
fn first_record(bytes: &[u8]) -> Option<&[u8]> {
    let [_, _, _, _, low, high, _] = *bytes.first_chunk::<HEADER_BYTES>()?;
    bytes.get(..HEADER_BYTES + usize::from(u16::from_le_bytes([low, high])))
}

/// Returns, for each length that a record could have, whether the checksum in its header would then be right.
fn matches_checksum(record: &[u8]) -> impl Iterator<Item = bool> {
    record[TYPE_OFFSET..].iter().scan(u32::MAX, |crc, byte| {
        *crc = (0..u8::BITS).fold(*crc ^ u32::from(*byte), |crc, _| (crc >> 1) ^ ((crc & 1) * CASTAGNOLI));
        Some(record.starts_with(&(!*crc).rotate_right(15).wrapping_add(MASK).to_le_bytes()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::rocksdb_tables::Rocks;
    use crate::host::{Durability, Table, Tables, Write};
    use Durability::{Synced, Unsynced};

    const TABLE: Table = Table("entries");

    /// Returns the path and the bytes of a write-ahead log with a write for each durability and size.
    fn written(dir: &Path, writes: &[(Durability, usize)]) -> (std::path::PathBuf, Vec<u8>) {
        let database = Rocks::open(dir, &[TABLE]).unwrap();
        for (number, &(durability, size)) in (1..).zip(writes) {
            let put = Write::Put { table: TABLE, key: vec![number], value: vec![number; size] };
            database.write(vec![put], durability).unwrap();
        }
        drop(database);
        let paths = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
        let path = paths.filter(|path| path.extension().is_some_and(|it| it == "log")).max().unwrap();
        (path.clone(), std::fs::read(path).unwrap())
    }

    fn log_of(writes: &[(Durability, usize)]) -> Vec<u8> {
        written(tempfile::tempdir().unwrap().path(), writes).1
    }

    #[test]
    fn a_log_with_a_flipped_bit_or_a_record_of_another_type_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        // The second write ends in the second block, where the third follows it.
        let (path, log) = written(dir.path(), &[(Synced, 9), (Synced, BLOCK_BYTES), (Synced, 9)]);
        let size = first_record(&log).unwrap().len();
        let headers = [0, size, BLOCK_BYTES, log.len() - size];
        let bits = headers.into_iter().flat_map(|at| at..at + size);
        let bits = bits.flat_map(|at| (0..u8::BITS).map(move |bit| (at, 1 << bit)));
        let types = headers.into_iter().flat_map(|at| (1..=u8::MAX).map(move |it| (at + TYPE_OFFSET, it)));
        for (at, change) in bits.chain(types) {
            let mut damaged = log.clone();
            damaged[at] ^= change;
            std::fs::write(&path, damaged).unwrap();
            let opened = Rocks::read_only(dir.path(), &[TABLE], None);
            assert!(matches!(opened, Err(StoreError::Corrupt { .. })), "byte {at} ^ {change}");
        }
        assert!(matches!(Rocks::open(dir.path(), &[TABLE]), Err(StoreError::Corrupt { .. })));
    }

    #[test]
    fn a_log_may_be_cut_or_end_in_zeros_anywhere_but_an_overwritten_header_is_damage() {
        let mut log = log_of(&[(Synced, 9); 5]);
        for length in 0..=log.len() {
            assert!(!is_damaged(&log[..length]), "{length}");
            assert!(!is_damaged(&[&log[..length], &[0; 4_096]].concat()), "{length}");
        }
        log[..HEADER_BYTES].fill(0x77);
        assert!(is_damaged(&log));
    }

    #[test]
    fn a_page_of_zeros_is_damage_only_if_a_later_sync_was_complete() {
        for (later, is_damage) in [
            (&[(Unsynced, 9); 3][..], false),
            (&[(Unsynced, 9), (Synced, 9)], false),
            (&[(Synced, BLOCK_BYTES)], false),
            (&[(Synced, 9), (Unsynced, 9)], true),
            (&[(Synced, BLOCK_BYTES), (Synced, 9)], true),
        ] {
            let mut log = log_of(&[&[(Unsynced, 5_000)], later].concat());
            log[..4_096].fill(0);
            assert_eq!(is_damaged(&log), is_damage, "{later:?}");
        }
    }
}
