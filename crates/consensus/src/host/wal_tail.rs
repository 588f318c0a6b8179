//! Tells a torn end of RocksDB's write-ahead log from a damaged one.
//!
//! RocksDB takes any record that is longer than the rest of its file for a write that a crash has interrupted. If only
//! the record's length is damaged, it would silently drop that record and all later ones, which were acknowledged.

use crate::store_error::StoreError;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

/// No record crosses a multiple of this. RocksDB itself finds a wrong length in any block but the last.
const BLOCK_BYTES: u64 = 32 << 10;
/// A record's header has its checksum in four bytes, its length in two, and its type.
const HEADER_BYTES: usize = 7;
const TYPE_OFFSET: usize = 6;
/// The polynomial of CRC-32C, reversed.
const CASTAGNOLI: u32 = 0x82f6_3b78;
/// RocksDB rotates a checksum, and adds this.
const MASK: u32 = 0xa282_ead8;

/// Checks the last block of each write-ahead log in a database's directory.
pub(super) fn check(dir: &Path) -> Result<(), StoreError> {
    let failed = |error| StoreError::from_io(dir, &error);
    // RocksDB reports a directory that is missing.
    for entry in std::fs::read_dir(dir).into_iter().flatten() {
        let path = entry.map_err(failed)?.path();
        if path.extension().is_some_and(|it| it == "log") && is_damaged(&last_block(&path).map_err(failed)?) {
            let cause = format!("a record near the end of {} has a wrong length", path.display());
            return Err(StoreError::Corrupt { dir: dir.to_owned(), cause });
        }
    }
    Ok(())
}

fn last_block(path: &Path) -> io::Result<Vec<u8>> {
    let (mut file, mut block) = match std::fs::File::open(path) {
        // Another process has the database open, which RocksDB reports.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        file => (file?, Vec::new()),
    };
    file.seek(SeekFrom::Start(file.metadata()?.len() / BLOCK_BYTES * BLOCK_BYTES))?;
    file.take(BLOCK_BYTES).read_to_end(&mut block)?;
    Ok(block)
}

/// Checks whether a record seems cut off, although its checksum shows it whole or an intact record follows it.
fn is_damaged(mut block: &[u8]) -> bool {
    while let Some(record) = first_record(block) {
        // A crash can keep a later page of unsynced writes without an earlier one, which then reads as zeros.
        if record == [0; HEADER_BYTES] {
            return false;
        }
        block = &block[record.len()..];
    }
    let is_intact = |record: &[u8]| matches_checksum(record).last() == Some(true);
    // The types of data are 1 to 4.
    let mut later = (HEADER_BYTES..block.len())
        .filter_map(|start| first_record(&block[start..]))
        .filter(|record| (1..=4).contains(&record[TYPE_OFFSET]));
    block.len() >= HEADER_BYTES && (matches_checksum(block).any(|matches| matches) || later.any(is_intact))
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

    const TABLE: Table = Table("entries");

    /// Returns the path and the bytes of a write-ahead log with five records.
    fn written(dir: &Path) -> (std::path::PathBuf, Vec<u8>) {
        let database = Rocks::open(dir, &[TABLE]).unwrap();
        for number in 0..5 {
            let put = Write::Put { table: TABLE, key: vec![number], value: vec![number; 9] };
            database.write(vec![put], Durability::Synced).unwrap();
        }
        drop(database);
        let paths = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
        let path = paths.filter(|path| path.extension().is_some_and(|it| it == "log")).max().unwrap();
        (path.clone(), std::fs::read(path).unwrap())
    }

    #[test]
    fn a_log_with_any_changed_byte_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let (path, log) = written(dir.path());
        for at in 0..log.len() {
            let mut damaged = log.clone();
            damaged[at] ^= 0x55;
            std::fs::write(&path, damaged).unwrap();
            let opened = Rocks::read_only(dir.path(), &[TABLE], None);
            assert!(matches!(opened, Err(StoreError::Corrupt { .. })), "byte {at}");
        }
        assert!(matches!(Rocks::open(dir.path(), &[TABLE]), Err(StoreError::Corrupt { .. })));
    }

    #[test]
    fn a_log_may_be_cut_anywhere_but_an_overwritten_header_is_damage() {
        let (_, mut log) = written(tempfile::tempdir().unwrap().path());
        assert!((0..=log.len()).all(|length| !is_damaged(&log[..length])));
        log[..HEADER_BYTES].fill(0x77);
        assert!(is_damaged(&log));
        assert!(
            !is_damaged(&[&[0; HEADER_BYTES][..], &log].concat()),
            "it follows a page that was never written"
        );
    }
}
