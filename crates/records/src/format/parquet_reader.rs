//! Reads the Parquet files that `parquet_file` writes, decoding only the wanted columns and rows.

use super::column::{Cell, Column, Row};
use super::parquet_file::{KEY, REQUEST_ID, defined_level, path, stored_integer, unexpected};
use bytes::Bytes;
use parquet::column::reader::{ColumnReader, ColumnReaderImpl};
use parquet::data_type::{AsBytes, DataType};
use parquet::errors::Result;
use parquet::file::properties::ReaderProperties;
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::file::serialized_reader::ReadOptionsBuilder;
use parquet::schema::types::ColumnPath;
use std::fs::File;
use std::io;
use std::ops::Range;

/// Checks a file's Bloom filter. `false` is certain.
pub(crate) fn may_have_request_id(file: File, id: &str) -> io::Result<bool> {
    may_have_any(file, REQUEST_ID, [id])
}

/// Checks whether a file may have a record of one of these keys. `false` is certain.
pub(crate) fn may_have_key(file: File, keys: impl IntoIterator<Item = u64>) -> io::Result<bool> {
    may_have_any(file, KEY, keys.into_iter().map(stored_integer))
}

/// A file without a filter for the column may have any value.
fn may_have_any(file: File, column: &str, values: impl IntoIterator<Item: AsBytes>) -> io::Result<bool> {
    let properties = ReaderProperties::builder().set_read_bloom_filter(true).build();
    let options = ReadOptionsBuilder::new().with_reader_properties(properties).build();
    let reader = SerializedFileReader::new_with_options(file, options)?;
    let index = column_index(&reader, &column.into());
    let group = reader.get_row_group(0)?;
    let filter = index.and_then(|index| group.get_column_bloom_filter(index));
    Ok(filter.is_none_or(|filter| values.into_iter().any(|value| filter.check(&value))))
}

fn column_index(reader: &impl FileReader, path: &ColumnPath) -> Option<usize> {
    reader.metadata().file_metadata().schema_descr().columns().iter().position(|it| it.path() == path)
}

/// A file in memory. The caller must have verified its checksum, because the decoder may panic on damage.
pub(crate) struct ParquetFile {
    reader: SerializedFileReader<Bytes>,
    n_rows: usize,
}

impl ParquetFile {
    pub(crate) fn open(bytes: Vec<u8>) -> io::Result<Self> {
        let reader = SerializedFileReader::new(Bytes::from(bytes))?;
        if reader.num_row_groups() != 1 {
            return Err(unexpected("not one row group").into());
        }
        let n_rows = usize::try_from(reader.metadata().file_metadata().num_rows()).unwrap_or_default();
        Ok(Self { reader, n_rows })
    }

    pub(crate) fn all_rows(&self) -> Vec<usize> {
        (0..self.n_rows).collect()
    }

    /// Reads the wanted fields of all rows. The other fields keep their defaults.
    pub(crate) fn read_fields<R: Row>(&self, is_wanted: impl Fn(&str) -> bool) -> io::Result<Vec<R>> {
        self.read(&self.all_rows(), &is_wanted)
    }

    /// Reads whole rows, in the order of their distinct indices.
    pub(crate) fn read_rows<R: Row>(&self, indices: &[usize]) -> io::Result<Vec<R>> {
        self.read(indices, &|_| true)
    }

    /// Returns the indices of the rows in which a field has a matching cell.
    pub(crate) fn find<R: Row>(
        &self,
        field: &str,
        matches: impl Fn(Cell<'_>) -> bool,
    ) -> io::Result<Vec<usize>> {
        let mut found = Vec::new();
        if let Some(column) = R::columns().iter().find(|column| column.shape.field() == field) {
            self.visit(column, 0..self.n_rows, |row, _, cell| found.extend(matches(cell).then_some(row)))?;
        }
        found.dedup();
        Ok(found)
    }

    /// Reads the wanted fields of some rows. It skips the pages before the first and after the last.
    pub(crate) fn read<R: Row>(
        &self,
        indices: &[usize],
        is_wanted: &dyn Fn(&str) -> bool,
    ) -> io::Result<Vec<R>> {
        let Some((&first, &last)) = indices.iter().min().zip(indices.iter().max()) else {
            return Ok(Vec::new());
        };
        let mut rows: Vec<R> = indices.iter().map(|_| R::default()).collect();
        let mut slots: Vec<Option<&mut R>> = (first..=last).map(|_| None).collect();
        indices.iter().zip(&mut rows).for_each(|(index, row)| slots[index - first] = Some(row));
        for column in R::columns().iter().filter(|column| is_wanted(column.shape.field())) {
            self.visit(column, first..last + 1, |row, index, cell| {
                if let Some(Some(row)) = slots.get_mut(row) {
                    (column.set)(row, index, cell);
                }
            })?;
        }
        Ok(rows)
    }

    /// Passes on each cell that is not null, with its row within the range and its index within that row's collection.
    pub(crate) fn visit<R>(
        &self,
        column: &Column<R>,
        rows: Range<usize>,
        take: impl FnMut(usize, usize, Cell<'_>),
    ) -> Result<()> {
        // A file of an earlier release lacks later columns.
        let Some(index) = column_index(&self.reader, &path(&column.shape)) else { return Ok(()) };
        let defined = defined_level(&column.shape);
        match self.reader.get_row_group(0)?.get_column_reader(index)? {
            ColumnReader::Int64ColumnReader(reader) => {
                decode(reader, defined, rows, take, |value| Cell::Integer(value.cast_unsigned()))
            }
            ColumnReader::BoolColumnReader(reader) => {
                decode(reader, defined, rows, take, |value| Cell::Integer((*value).into()))
            }
            ColumnReader::DoubleColumnReader(reader) => {
                decode(reader, defined, rows, take, |value| Cell::Float(*value))
            }
            ColumnReader::ByteArrayColumnReader(reader) => {
                decode(reader, defined, rows, take, |value| value.as_utf8().map_or(Cell::Null, Cell::Text))
            }
            ColumnReader::Int32ColumnReader(_)
            | ColumnReader::Int96ColumnReader(_)
            | ColumnReader::FloatColumnReader(_)
            | ColumnReader::FixedLenByteArrayColumnReader(_) => Err(unexpected("a column has another type")),
        }
    }
}

fn decode<T: DataType>(
    mut reader: ColumnReaderImpl<T>,
    defined: i16,
    rows: Range<usize>,
    mut take: impl FnMut(usize, usize, Cell<'_>),
    to_cell: impl Fn(&T::T) -> Cell<'_>,
) -> Result<()> {
    let (mut values, mut definitions, mut repetitions) =
        (Vec::with_capacity(rows.len()), Vec::with_capacity(rows.len()), Vec::new());
    reader.skip_records(rows.start)?;
    reader.read_records(rows.len(), Some(&mut definitions), Some(&mut repetitions), &mut values)?;
    if repetitions.is_empty() && values.len() == definitions.len() {
        values.iter().enumerate().for_each(|(row, value)| take(row, 0, to_cell(value)));
        return Ok(());
    }
    let (mut values, mut row, mut index) = (values.iter(), 0, 0);
    for (at, definition) in definitions.into_iter().enumerate() {
        if repetitions.get(at).is_some_and(|level| *level > 0) {
            index += 1;
        } else if at > 0 {
            (row, index) = (row + 1, 0);
        }
        if definition == defined
            && let Some(value) = values.next()
        {
            take(row, index, to_cell(value));
        }
    }
    Ok(())
}
