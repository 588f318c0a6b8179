//! The row encoding of the spool, which is cheap to append to.
//!
//! A row is its cells followed by a zero byte. A cell is its column's tag, then the varint `index << 2 | type`,
//! then a varint: an integer, the bits of a float, or the length of the UTF-8 that follows. Nulls are left out.

use super::column::{Cell, Row};

const END_OF_ROW: u8 = 0;
const INTEGER: u64 = 0;
const FLOAT: u64 = 1;
const TEXT: u64 = 2;
/// No collection in a row is longer.
pub(super) const INDEX_MAX: usize = 1 << 16;

/// A cell whose text is not checked yet.
#[derive(Clone, Copy)]
pub(super) enum RawCell<'a> {
    Integer(u64),
    Float(f64),
    Text(&'a [u8]),
}

pub(crate) fn encode_row<R: Row>(row: &R, out: &mut Vec<u8>) {
    encode_row_without(0, row, out);
}

/// Encodes a row without its first columns. [`encode_first_columns`] supplies them later.
pub(crate) fn encode_row_without<R: Row>(n_columns: usize, row: &R, out: &mut Vec<u8>) {
    row.encode_from(n_columns, out);
    out.push(END_OF_ROW);
}

/// Encodes the first columns of a row, which are integers.
pub(crate) fn encode_first_columns<R: Row>(values: &[u64], out: &mut Vec<u8>) {
    R::columns()
        .iter()
        .zip(values)
        .for_each(|(column, value)| put_cell(out, column.tag, 0, Cell::Integer(*value)));
}

/// Inlined for each column, where the cell's type is known.
#[inline(always)]
pub(super) fn put_cell(out: &mut Vec<u8>, tag: u8, index: usize, cell: Cell<'_>) {
    let header = (index as u64) << 2;
    match cell {
        Cell::Null => {}
        Cell::Integer(value) => put_head(out, tag, header | INTEGER, value),
        Cell::Float(value) => put_head(out, tag, header | FLOAT, value.to_bits()),
        Cell::Text(text) => {
            put_head(out, tag, header | TEXT, text.len() as u64);
            out.extend_from_slice(text.as_bytes());
        }
    }
}

#[inline(always)]
fn put_head(out: &mut Vec<u8>, tag: u8, header: u64, value: u64) {
    if header | value < 0x80 {
        out.extend_from_slice(&[tag, header as u8, value as u8]);
    } else {
        put_long_head(out, tag, header, value);
    }
}

#[inline(never)]
fn put_long_head(out: &mut Vec<u8>, tag: u8, header: u64, value: u64) {
    out.push(tag);
    put_varint(out, header);
    put_varint(out, value);
}

/// Takes a row's next cell with its index, if it belongs to this column.
#[inline]
pub(super) fn take_cell_of<'a>(row: &mut &'a [u8], tag: u8) -> Option<(usize, RawCell<'a>)> {
    let mut rest = row.strip_prefix(&[tag])?;
    let cell = take_cell(&mut rest)?;
    *row = rest;
    Some(cell)
}

/// Takes what follows a tag, and returns the index and the cell.
#[inline]
fn take_cell<'a>(bytes: &mut &'a [u8]) -> Option<(usize, RawCell<'a>)> {
    let (header, value) = (take_varint(bytes)?, take_varint(bytes)?);
    let cell = match header & 3 {
        INTEGER => RawCell::Integer(value),
        FLOAT => RawCell::Float(f64::from_bits(value)),
        TEXT => RawCell::Text(bytes.split_off(..usize::try_from(value).ok()?)?),
        _ => return None,
    };
    Some((usize::try_from(header >> 2).ok().filter(|index| *index < INDEX_MAX)?, cell))
}

/// Decodes consecutive rows. Cells of unknown columns are skipped. Returns `None` if the bytes are malformed.
pub(crate) fn decode_rows<R: Row>(mut bytes: &[u8]) -> Option<Vec<R>> {
    let mut by_tag = [None; 256];
    R::columns().iter().for_each(|column| by_tag[usize::from(column.tag)] = Some(column));
    let (mut rows, mut row) = (Vec::new(), R::default());
    while let Some(&tag) = bytes.split_off_first() {
        if tag == END_OF_ROW {
            rows.push(std::mem::take(&mut row));
            continue;
        }
        let (index, cell) = take_cell(&mut bytes)?;
        let cell = match cell {
            RawCell::Integer(value) => Cell::Integer(value),
            RawCell::Float(value) => Cell::Float(value),
            RawCell::Text(text) => Cell::Text(std::str::from_utf8(text).ok()?),
        };
        if let Some(column) = by_tag[usize::from(tag)] {
            (column.set)(&mut row, index, cell);
        }
    }
    Some(rows)
}

pub(crate) fn put_varint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

#[inline]
pub(crate) fn take_varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let byte = *bytes.split_off_first()?;
        value |= u64::from(byte & 0x7F) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}
