//! Writes Parquet files of one row group, column by column.

use super::column::{Column, ColumnKind, ColumnShape, Nesting, Row};
use super::column_runs::{ROWS_PER_TURN, Run, give_way, split};
use super::frame::{append_frame, own_payloads};
use super::spool_encoding::{RawCell, encode_row, take_cell_of};
use bytes::Bytes;
use parquet::basic::{Compression, Encoding, ZstdLevel};
use parquet::data_type::{BoolType, ByteArray, ByteArrayType, DataType, DoubleType, Int64Type};
use parquet::errors::{ParquetError, Result};
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::{SerializedColumnWriter, SerializedFileWriter};
use parquet::schema::parser::parse_message_type;
use parquet::schema::types::ColumnPath;
use std::io;
use std::sync::Arc;

pub(super) const REQUEST_ID: &str = "request_id";
pub(super) const KEY: &str = "key";
/// The columns of records that have a Bloom filter, and its rate of false positives. A search skips the files
/// that lack its value.
const BLOOM_FILTERS: [(&str, f64); 2] = [(REQUEST_ID, 0.001), (KEY, 0.02)];
/// Runs go to the encoder once they have this many cells, so that short ones are still in the CPU's cache.
const BATCH_CELLS: usize = 1_024;
/// A page is compressed at once, without giving way.
const PAGE_BYTES: usize = 64 << 10;
/// In a smaller file, a compressor for each column costs more than it saves.
const COMPRESSED_ROWS_MIN: usize = 64;

/// Encodes rows as one file.
pub(crate) fn encode_parquet<R: Row>(rows: &[&R]) -> io::Result<Vec<u8>> {
    encode_with_index(rows, &[])
}

/// Encodes rows as one file with an index after its magic, which other readers ignore.
pub(crate) fn encode_with_index<R: Row>(rows: &[&R], index: &[u8]) -> io::Result<Vec<u8>> {
    let mut spool = Vec::new();
    rows.iter().for_each(|row| append_frame(&mut spool, |out| encode_row(*row, out)));
    write_file::<R>(&own_payloads(&spool).collect::<Vec<_>>(), index)
}

/// Encodes rows that this release has encoded for the spool.
pub(crate) fn spool_to_parquet<R: Row>(rows: &[&[u8]]) -> io::Result<Vec<u8>> {
    write_file::<R>(rows, &[])
}

fn write_file<R: Row>(rows: &[&[u8]], index: &[u8]) -> io::Result<Vec<u8>> {
    let shapes: Vec<_> = R::columns().iter().map(|column| column.shape).collect();
    let schema = Arc::new(parse_message_type(&schema_text(&shapes))?);
    let mut file = SerializedFileWriter::new(Vec::new(), schema, Arc::new(properties(&shapes, rows.len())))?;
    file.write_all(index)?;
    let mut group = file.next_row_group()?;
    for (column, runs) in R::columns().iter().zip(split(R::columns(), rows)) {
        let mut writer = group.next_column()?.ok_or_else(|| unexpected("a column is missing"))?;
        write_column(&mut writer, column, &runs)?;
        writer.close()?;
        // A column of one value is a single run, so its encoder never gives way by itself.
        if rows.len() > ROWS_PER_TURN {
            give_way();
        }
    }
    group.close()?;
    Ok(file.into_inner()?)
}

fn schema_text(shapes: &[ColumnShape]) -> String {
    let leaf = |shape: &ColumnShape| {
        let repetition = if is_map_key(shape) { "required" } else { "optional" };
        let (physical, logical) = match shape.kind {
            ColumnKind::Integer => ("int64", ""),
            ColumnKind::Time => ("int64", "(TIMESTAMP(MILLIS,true))"),
            ColumnKind::Flag => ("boolean", ""),
            ColumnKind::Float => ("double", ""),
            ColumnKind::Label | ColumnKind::Id => ("binary", "(STRING)"),
        };
        format!("{repetition} {physical} {} {logical}; ", shape.name)
    };
    let fields = shapes.chunk_by(|one, other| one.nesting == other.nesting).map(|columns| {
        let leaves: String = columns.iter().map(leaf).collect();
        match columns[0].nesting {
            Nesting::None => leaves,
            Nesting::List(name) => format!("required group {name} (LIST) {{ repeated group list {{ {leaves} }} }} "),
            Nesting::Map(name) => {
                format!("required group {name} (MAP) {{ repeated group key_value {{ {leaves} }} }} ")
            }
            Nesting::Structs(name) => format!(
                "required group {name} (LIST) {{ repeated group list {{ required group element {{ {leaves} }} }} }} "
            ),
        }
    });
    format!("message row {{ {} }}", fields.collect::<String>())
}

fn is_map_key(shape: &ColumnShape) -> bool {
    matches!(shape.nesting, Nesting::Map(_)) && shape.name == "key"
}

pub(super) fn path(shape: &ColumnShape) -> ColumnPath {
    let parts = match shape.nesting {
        Nesting::None => vec![shape.name],
        Nesting::List(list) => vec![list, "list", shape.name],
        Nesting::Map(map) => vec![map, "key_value", shape.name],
        Nesting::Structs(list) => vec![list, "list", "element", shape.name],
    };
    ColumnPath::new(parts.into_iter().map(str::to_owned).collect())
}

/// Returns the definition level of a value. One less is a null, and zero is also an empty collection.
pub(super) fn defined_level(shape: &ColumnShape) -> i16 {
    if shape.nesting == Nesting::None || is_map_key(shape) { 1 } else { 2 }
}

fn properties(shapes: &[ColumnShape], n_rows: usize) -> WriterProperties {
    let compression = if n_rows < COMPRESSED_ROWS_MIN {
        Compression::UNCOMPRESSED
    } else {
        Compression::ZSTD(ZstdLevel::default())
    };
    let mut builder = WriterProperties::builder()
        .set_compression(compression)
        .set_statistics_enabled(EnabledStatistics::None)
        .set_offset_index_disabled(true)
        .set_data_page_size_limit(PAGE_BYTES)
        .set_dictionary_enabled(false);
    for shape in shapes {
        builder = match shape.kind {
            ColumnKind::Label => builder.set_column_dictionary_enabled(path(shape), true),
            // Its statistics let other readers skip files by time.
            ColumnKind::Time => builder
                .set_column_encoding(path(shape), Encoding::DELTA_BINARY_PACKED)
                .set_column_statistics_enabled(path(shape), EnabledStatistics::Chunk),
            ColumnKind::Integer => builder.set_column_encoding(path(shape), Encoding::DELTA_BINARY_PACKED),
            ColumnKind::Flag | ColumnKind::Float | ColumnKind::Id => builder,
        };
    }
    if shapes.iter().any(|shape| shape.name == REQUEST_ID) {
        for (column, false_positives) in BLOOM_FILTERS {
            builder = builder
                .set_column_bloom_filter_fpp(column.into(), false_positives)
                .set_column_bloom_filter_max_ndv(column.into(), n_rows.max(1) as u64);
        }
    }
    builder.build()
}

/// Returns an integer as a file has it.
pub(super) fn stored_integer(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

fn write_column<R>(
    writer: &mut SerializedColumnWriter<'_>,
    column: &Column<R>,
    runs: &[Run<'_>],
) -> Result<()> {
    let integer = |cell: RawCell<'_>| if let RawCell::Integer(value) = cell { Some(value) } else { None };
    match column.shape.kind {
        ColumnKind::Integer | ColumnKind::Time => {
            write_runs::<R, Int64Type>(writer, column, runs, |cell| integer(cell).map(stored_integer))
        }
        ColumnKind::Flag => {
            write_runs::<R, BoolType>(writer, column, runs, |cell| integer(cell).map(|value| value != 0))
        }
        ColumnKind::Float => write_runs::<R, DoubleType>(writer, column, runs, |cell| {
            if let RawCell::Float(value) = cell { Some(value) } else { None }
        }),
        ColumnKind::Label | ColumnKind::Id => write_runs::<R, ByteArrayType>(writer, column, runs, |cell| {
            let RawCell::Text(text) = cell else { return None };
            Some(ByteArray::from(Bytes::copy_from_slice(text)))
        }),
    }
}

fn write_runs<R, T: DataType>(
    writer: &mut SerializedColumnWriter<'_>,
    column: &Column<R>,
    runs: &[Run<'_>],
    convert: impl Fn(RawCell<'_>) -> Option<T::T>,
) -> Result<()> {
    let (defined, is_nested) = (defined_level(&column.shape), column.shape.nesting != Nesting::None);
    let (mut values, mut definitions, mut repetitions) = (Vec::new(), Vec::new(), Vec::new());
    for (at, &Run { mut cells, n_items, n_rows }) in runs.iter().enumerate().filter(|(_, run)| run.n_rows > 0)
    {
        if (at + 1).is_multiple_of(ROWS_PER_TURN) {
            give_way();
        }
        let (n_items, n_rows) = (n_items as usize, n_rows as usize);
        let (first_value, first_level) = (values.len(), definitions.len());
        definitions.resize(first_level + n_items.max(1), if n_items == 0 { 0 } else { defined - 1 });
        repetitions.extend((0..n_items.max(1)).map(|index| i16::from(index > 0)));
        while let Some((index, cell)) = take_cell_of(&mut cells, column.tag) {
            if let Some(value) = convert(cell) {
                definitions[first_level + index] = defined;
                values.push(value);
            }
        }
        repeat_tail(&mut values, first_value, n_rows);
        repeat_tail(&mut definitions, first_level, n_rows);
        repeat_tail(&mut repetitions, first_level, n_rows);
        if definitions.len() >= BATCH_CELLS || at + 1 == runs.len() {
            writer.typed::<T>().write_batch(
                &values,
                Some(&definitions),
                is_nested.then_some(&repetitions),
            )?;
            values.clear();
            definitions.clear();
            repetitions.clear();
        }
    }
    Ok(())
}

/// Repeats the items from `start` on, until they stand there this many times.
fn repeat_tail<T: Clone>(items: &mut Vec<T>, start: usize, times: usize) {
    let end = start + (items.len() - start) * times;
    while items.len() < end {
        items.extend_from_within(start..items.len().min(start + end - items.len()));
    }
}

pub(super) fn unexpected(what: &str) -> ParquetError {
    ParquetError::General(what.to_owned())
}
