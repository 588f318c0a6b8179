//! Splits encoded rows into columns, in one pass. Most cells equal those of the row before, so a column is kept as
//! runs of equal rows.

use super::column::{Column, Nesting};
use super::spool_encoding::take_cell_of;

/// The encoder gives way after this many rows, which take a few tenths of a millisecond.
pub(super) const ROWS_PER_TURN: usize = 1_024;

/// Consecutive rows that have the same cells in one column.
#[derive(Clone, Copy, Default)]
pub(super) struct Run<'a> {
    /// The encoded cells of each row. Nulls are left out.
    pub(super) cells: &'a [u8],
    /// The length of each row's collection, or 1 for a plain column.
    pub(super) n_items: u32,
    pub(super) n_rows: u32,
}

/// Returns the runs of each column. This release must have encoded the rows, so that their cells are in order.
pub(super) fn split<'a, R>(columns: &[Column<R>], rows: &[&'a [u8]]) -> Vec<Vec<Run<'a>>> {
    // The first column of a collection has no nulls, so it shows the collection's length.
    let begins_collection = |at: usize| at == 0 || columns[at - 1].shape.nesting != columns[at].shape.nesting;
    let is_plain = |at: usize| columns[at].shape.nesting == Nesting::None;
    let layout: Vec<_> =
        (0..columns.len()).map(|at| (columns[at].tag, is_plain(at), begins_collection(at))).collect();
    let (mut open, mut closed) = (vec![Run::default(); columns.len()], vec![Vec::new(); columns.len()]);
    let mut previous: &[u8] = &[];
    for (number, &row) in (1_usize..).zip(rows) {
        if number.is_multiple_of(ROWS_PER_TURN) {
            give_way();
        }
        let (mut rest, mut n_items) = (row, 1);
        let mut n_equal = common_prefix(rest, previous);
        for ((run, closed), &(tag, is_plain, begins_collection)) in
            open.iter_mut().zip(&mut closed).zip(&layout)
        {
            let before = run.cells.len();
            previous = &previous[before..];
            // The byte after the cells must be equal too, or this row may have more of them.
            if n_equal > before && (begins_collection || run.n_items == n_items) {
                (rest, n_equal, n_items) = (&rest[before..], n_equal - before, run.n_items);
                run.n_rows += 1;
                continue;
            }
            let start = rest;
            let n_cells = std::iter::from_fn(|| take_cell_of(&mut rest, tag).map(|_| 1)).sum();
            if begins_collection {
                n_items = if is_plain { 1 } else { n_cells };
            }
            let next = Run { cells: &start[..start.len() - rest.len()], n_items, n_rows: 1 };
            closed.push(std::mem::replace(run, next));
            n_equal = common_prefix(rest, previous);
        }
        previous = row;
    }
    closed.iter_mut().zip(open).for_each(|(closed, run)| closed.push(run));
    closed
}

/// Lets the requests that wait for this core go first. The kernel would let a file's encoder keep it for milliseconds.
pub(super) fn give_way() {
    std::thread::yield_now();
}

fn common_prefix(one: &[u8], other: &[u8]) -> usize {
    let words = one.as_chunks::<8>().0.iter().zip(other.as_chunks::<8>().0);
    let at = 8 * words.take_while(|(one, other)| one == other).count();
    at + one[at..].iter().zip(&other[at..]).take_while(|(one, other)| one == other).count()
}
