//! Both formats return what was stored, and stored bytes stay readable.

use super::column::{Cell, ColumnKind, Row};
use super::spool_encoding::encode_row;
use super::*;
use crate::record::{RecordKind, RequestRecord};
use crate::spend::{ChargeRow, SpendRow};
use proptest::prelude::*;
use std::collections::BTreeSet;

/// Returns a row with `n_items` items in each collection, and a distinct value in each cell.
fn full_row<R: Row>(n_items: usize, seed: u64, text: &str) -> R {
    let mut row = R::default();
    for column in R::columns() {
        for index in 0..if column.shape.nesting == Nesting::None { 1 } else { n_items } {
            let number = seed + u64::from(column.tag) * 10 + index as u64;
            let label = format!("{number:020}{text}");
            let cell = match column.shape.kind {
                ColumnKind::Integer | ColumnKind::Time | ColumnKind::Flag => Cell::Integer(number),
                ColumnKind::Float => Cell::Float(-0.25),
                ColumnKind::Label | ColumnKind::Id => Cell::Text(&label),
            };
            (column.set)(&mut row, index, cell);
        }
    }
    row
}

fn spool(records: &[RequestRecord]) -> Vec<u8> {
    let mut bytes = Vec::new();
    records.iter().for_each(|record| append_frame(&mut bytes, |out| encode_row(record, out)));
    bytes
}

fn read_spool(bytes: &[u8]) -> Vec<RequestRecord> {
    frames(bytes).payloads.into_iter().flat_map(|payload| decode_rows(payload).unwrap()).collect()
}

fn sample_records() -> Vec<RequestRecord> {
    let hedge = RequestRecord { kind: RecordKind::Hedge, ..crate::test_data::record(5) };
    vec![full_row(2, 1, "é"), RequestRecord::default(), hedge]
}

#[test]
fn every_field_has_a_column_of_its_name_and_a_tag_of_its_own() {
    let json = serde_json::to_value(full_row::<RequestRecord>(1, 0, "")).unwrap();
    let names =
        |object: &serde_json::Value| object.as_object().unwrap().keys().cloned().collect::<BTreeSet<_>>();
    let schema: Vec<_> = record_schema().into_iter().map(|(shape, _)| shape).collect();
    assert_eq!(names(&json), schema.iter().map(|it| it.field().to_owned()).collect());
    let of_attempts = schema.iter().filter(|it| it.field() == "attempts");
    assert_eq!(names(&json["attempts"][0]), of_attempts.map(|it| it.name.to_owned()).collect());
    let tags: BTreeSet<_> = RequestRecord::columns().iter().map(|column| column.tag).collect();
    assert_eq!(tags.len(), schema.len());
}

fn frozen(name: &str) -> Vec<u8> {
    std::fs::read(format!("{}/tests/frozen/{name}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// The samples are never edited. A release that changes a format adds its own.
#[test]
fn the_samples_of_format_1_open_whole() {
    let expected: Vec<RequestRecord> = serde_json::from_slice(&frozen("records-1.json")).unwrap();
    assert_eq!(expected.len(), sample_records().len());
    assert_eq!(read_spool(&frozen("records-1.spool")), expected);
    let file = ParquetFile::open(frozen("records-1.parquet")).unwrap();
    assert_eq!(file.read_fields::<RequestRecord>(|_| true).unwrap(), expected);
    let file = ParquetFile::open(frozen("spend-1.parquet")).unwrap();
    let [row] = &file.read_fields::<SpendRow>(|_| true).unwrap()[..] else { panic!("not one row") };
    assert_eq!((row.key.key, row.key.tags.len(), row.amounts.usage.cost_nano_usd), (Some(21), 2, 231));
    let file = ParquetFile::open(frozen("charges-1.parquet")).unwrap();
    let charges = ChargeRow { budget: 11, window_start_ms: 21, reported: 31, assumed: 41 };
    assert_eq!(file.read_fields::<ChargeRow>(|_| true).unwrap(), [charges]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn records_come_back_unchanged(rows in prop::collection::vec((0..4_usize, 0..1_u64 << 62, ".{0,9}"), 1..5)) {
        let mut records = sample_records();
        records.extend(rows.iter().map(|(n_items, seed, text)| full_row(*n_items, *seed, text)));
        prop_assert_eq!(&read_spool(&spool(&records)), &records);
        let file = ParquetFile::open(to_parquet(&records).unwrap()).unwrap();
        prop_assert_eq!(&file.read_fields::<RequestRecord>(|_| true).unwrap(), &records);
        prop_assert_eq!(file.read_rows::<RequestRecord>(&[3, 0]).unwrap(), [records[3].clone(), records[0].clone()]);
        let json = serde_json::to_string(&records).unwrap();
        prop_assert_eq!(serde_json::from_str::<Vec<RequestRecord>>(&json).unwrap(), records);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// Sealing skips what a row shares with the row before, so rows here differ in few cells.
    #[test]
    fn runs_of_similar_records_come_back_unchanged(
        edits in prop::collection::vec((any::<prop::sample::Index>(), 0..3_usize, 0..3_u64, 1..40_usize), 1..60),
    ) {
        let (mut record, mut records) = (crate::test_data::record(1), Vec::new());
        for (column, index, value, n_copies) in edits {
            let column = column.get(RequestRecord::columns());
            let cell = match column.shape.kind {
                _ if value == 0 => Cell::Null,
                ColumnKind::Integer | ColumnKind::Time | ColumnKind::Flag => Cell::Integer(value << 6),
                ColumnKind::Float => Cell::Float(0.5),
                ColumnKind::Label | ColumnKind::Id => Cell::Text(&"ab"[..value as usize]),
            };
            (column.set)(&mut record, index, cell);
            record.attempts.truncate(record.attempts.len().saturating_sub(usize::from(n_copies % 8 == 0)));
            records.extend(std::iter::repeat_n(record.clone(), n_copies));
        }
        let file = ParquetFile::open(to_parquet(&records).unwrap()).unwrap();
        prop_assert_eq!(file.read_fields::<RequestRecord>(|_| true).unwrap(), records);
    }
}

#[test]
fn damage_to_any_byte_loses_only_its_frame() {
    let records: Vec<_> = (1..=3).map(crate::test_data::record).collect();
    let (whole, first_len) = (spool(&records), spool(&records[..1]).len());
    let second_len = spool(&records[1..2]).len();
    for at in first_len..first_len + second_len {
        let mut damaged = whole.clone();
        damaged[at] ^= 0x40;
        assert_eq!(read_spool(&damaged), [records[0].clone(), records[2].clone()], "byte {at}");
        assert_eq!(frames(&damaged).damaged_bytes, second_len);
        assert_eq!(read_spool(&whole[..at]), records[..1]);
    }
}
