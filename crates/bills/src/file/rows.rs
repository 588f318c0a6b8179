//! Splits a file into rows: finds the delimiter and the header, and skips titles, units, totals and notes.

use super::columns::{Columns, letters};
use super::options::FileError;
use csv::{ReaderBuilder, StringRecord, Trim};
use std::io::Read;

pub(super) const DELIMITERS: [u8; 4] = *b",;\t|";
/// The header is looked for in this many rows.
pub(super) const TITLE_ROWS_MAX: usize = 30;
/// The longest row. A cell takes far more memory than its delimiter, and a node reads the files that it is
/// sent.
const ROW_BYTES_MAX: u64 = 1 << 20;
/// What exports write for no value.
pub(super) const EMPTY: [&str; 6] = ["", "-", "--", "null", "n/a", "none"];
pub(super) const TOTALS: [&str; 6] = ["total", "totals", "grand total", "subtotal", "sum", "summe"];

/// A file whose header was found.
pub(super) struct Table<'a> {
    text: &'a str,
    pub(super) delimiter: u8,
    header: StringRecord,
    header_index: usize,
    pub(super) columns: Columns,
}

/// A row with data.
#[derive(Clone, Copy)]
pub(super) struct Row<'a>(&'a StringRecord);

impl<'a> Table<'a> {
    pub(super) fn open(text: &'a str) -> Result<Self, FileError> {
        for delimiter in DELIMITERS {
            let rows = records(text, delimiter).map_while(Result::ok).take(TITLE_ROWS_MAX);
            for (header_index, header) in rows.enumerate() {
                let columns =
                    Columns::of(&header).map_err(|reason| FileError::at(Row(&header).line(), reason))?;
                if let Some(columns) = columns {
                    return Ok(Self { text, delimiter, header, header_index, columns });
                }
            }
        }
        Err(FileError(
            "it has no header with a day and an amount: name the columns date, model and cost_usd, or export \
             FOCUS as CSV"
                .to_owned(),
        ))
    }

    /// Passes on each row with data. An error gets the row's line.
    pub(super) fn for_each_row(
        &self,
        mut visit: impl FnMut(Row<'_>) -> Result<(), String>,
    ) -> Result<(), FileError> {
        for record in records(self.text, self.delimiter).skip(self.header_index + 1) {
            let record = record?;
            let row = Row(&record);
            if self.is_data(row) {
                self.check_width(row)
                    .and_then(|()| visit(row))
                    .map_err(|reason| FileError::at(row.line(), reason))?;
            }
        }
        Ok(())
    }

    fn is_data(&self, row: Row<'_>) -> bool {
        let Columns { day, amount, model, .. } = self.columns;
        let says_total =
            |cell: &str| TOTALS.iter().any(|word| cell.trim_end_matches(':').eq_ignore_ascii_case(word));
        let date = row.get(day).unwrap_or_default();
        if date.starts_with(|it: char| it.is_ascii_digit()) {
            return !row.get(model).is_some_and(says_total);
        }
        let is_total = row.0.iter().any(says_total);
        let is_note = row.0.iter().filter(|cell| !cell.is_empty()).count() <= 1
            || ![date, row.get(amount).unwrap_or_default()].concat().contains(|it: char| it.is_ascii_digit())
            || row.0.get(0).is_some_and(|first| first.starts_with('#'));
        // Files that were joined repeat their header.
        !is_total && !is_note && letters(date) != letters(&self.header[day])
    }

    fn check_width(&self, row: Row<'_>) -> Result<(), String> {
        let (cells, columns) = (row.0.len(), self.columns.count);
        if row.0.iter().skip(columns).any(|cell| !cell.is_empty()) {
            return Err(format!(
                "it has {cells} cells for {columns} columns: quote the values that hold the delimiter"
            ));
        }
        if cells <= self.columns.amount {
            return Err(format!("it has {cells} cells for {columns} columns: the file may be cut off"));
        }
        // An unclosed quote takes in the rest of the file.
        let is_unclosed = |cell: &str| cell.contains('\n') && self.text.trim_end().ends_with(cell);
        if row.0.iter().next_back().is_some_and(is_unclosed) {
            return Err("a quote is not closed".to_owned());
        }
        Ok(())
    }
}

impl<'a> Row<'a> {
    /// Returns a cell, unless it is empty or the file has no such column.
    pub(super) fn get(self, column: impl Into<Option<usize>>) -> Option<&'a str> {
        self.0.get(column.into()?).filter(|cell| !EMPTY.iter().any(|empty| cell.eq_ignore_ascii_case(empty)))
    }

    pub(super) fn line(self) -> u64 {
        self.0.position().map_or(0, csv::Position::line)
    }
}

pub(super) fn records(text: &str, delimiter: u8) -> impl Iterator<Item = Result<StringRecord, FileError>> {
    let mut builder = ReaderBuilder::new();
    builder.has_headers(false).flexible(true).trim(Trim::All).delimiter(delimiter);
    let mut reader = builder.from_reader(text.as_bytes().take(0));
    std::iter::from_fn(move || {
        let (mut record, line) = (StringRecord::new(), reader.position().line());
        reader.get_mut().set_limit(ROW_BYTES_MAX);
        match reader.read_record(&mut record) {
            _ if reader.get_ref().limit() == 0 => {
                Some(Err(FileError::at(line, "it has more than 1 MiB: a quote may not be closed")))
            }
            Ok(is_read) => is_read.then_some(Ok(record)),
            Err(error) => Some(Err(FileError(error.to_string()))),
        }
    })
}
