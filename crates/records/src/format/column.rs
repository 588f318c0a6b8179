//! The description of a stored column, and the conversion of fields to and from its cells.

use crate::record::RecordKind;
use crate::text::Text;
use quorate_domain::LogTime;

/// The type of a column's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnKind {
    /// A whole number below 2^63.
    Integer,
    /// Milliseconds since 1970, in UTC.
    Time,
    /// True or false.
    Flag,
    /// A floating-point number.
    Float,
    /// Text with few distinct values.
    Label,
    /// Text that is mostly unique.
    Id,
}

/// The collection that a column belongs to, by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nesting {
    /// One value per row.
    None,
    /// A list of plain values.
    List(&'static str),
    /// A map, with the columns `key` and `value`.
    Map(&'static str),
    /// A list of structures, with one column per field.
    Structs(&'static str),
}

/// A column's place in a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ColumnShape {
    /// Its name within its collection.
    pub name: &'static str,
    /// The type of its values.
    pub kind: ColumnKind,
    /// Its collection.
    pub nesting: Nesting,
}

/// One value of a column.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Cell<'a> {
    Null,
    Integer(u64),
    Float(f64),
    Text(&'a str),
}

/// A column of rows of type `R`. The `usize` of its accessors is the index within the row's collection.
pub(crate) struct Column<R> {
    /// Identifies the column in the spool.
    pub(crate) tag: u8,
    pub(crate) shape: ColumnShape,
    /// Appends the column's cells of a row, in the spool's encoding.
    pub(crate) encode: fn(&R, &mut Vec<u8>),
    pub(crate) get: fn(&R, usize) -> Cell<'_>,
    pub(crate) set: fn(&mut R, usize, Cell<'_>),
}

/// A type that is stored as a row. The columns of one collection are adjacent, and the first has no nulls.
pub(crate) trait Row: Default + 'static {
    fn columns() -> &'static [Column<Self>];
    /// Appends the cells of all columns from the one at this index.
    fn encode_from(&self, first: usize, out: &mut Vec<u8>);
}

/// A field that is stored in a cell. A cell of another type gives the default.
pub(crate) trait Stored {
    fn to_cell(&self) -> Cell<'_>;
    fn from_cell(cell: Cell<'_>) -> Self;
}

impl ColumnShape {
    /// Returns the name of the row's field that holds the column.
    #[must_use]
    pub const fn field(&self) -> &'static str {
        match self.nesting {
            Nesting::None => self.name,
            Nesting::List(name) | Nesting::Map(name) | Nesting::Structs(name) => name,
        }
    }
}

/// Returns an item of a list, which grows to hold it.
pub(crate) fn item<T: Default>(list: &mut Vec<T>, index: usize) -> &mut T {
    if list.len() <= index {
        list.resize_with(index + 1, T::default);
    }
    &mut list[index]
}

impl Stored for u64 {
    fn to_cell(&self) -> Cell<'_> {
        Cell::Integer(*self)
    }

    fn from_cell(cell: Cell<'_>) -> Self {
        if let Cell::Integer(value) = cell { value } else { 0 }
    }
}

impl Stored for bool {
    fn to_cell(&self) -> Cell<'_> {
        Cell::Integer((*self).into())
    }

    fn from_cell(cell: Cell<'_>) -> Self {
        u64::from_cell(cell) != 0
    }
}

impl Stored for LogTime {
    fn to_cell(&self) -> Cell<'_> {
        Cell::Integer(self.millis())
    }

    fn from_cell(cell: Cell<'_>) -> Self {
        Self::from_millis(u64::from_cell(cell))
    }
}

impl Stored for f64 {
    fn to_cell(&self) -> Cell<'_> {
        Cell::Float(*self)
    }

    fn from_cell(cell: Cell<'_>) -> Self {
        if let Cell::Float(value) = cell { value } else { 0.0 }
    }
}

impl Stored for Text {
    fn to_cell(&self) -> Cell<'_> {
        Cell::Text(self)
    }

    fn from_cell(cell: Cell<'_>) -> Self {
        if let Cell::Text(text) = cell { Self::copy(text) } else { Self::default() }
    }
}

impl Stored for RecordKind {
    fn to_cell(&self) -> Cell<'_> {
        Cell::Text(self.name())
    }

    fn from_cell(cell: Cell<'_>) -> Self {
        Self::ALL.into_iter().find(|kind| cell == Cell::Text(kind.name())).unwrap_or_default()
    }
}

impl<T: Stored> Stored for Option<T> {
    fn to_cell(&self) -> Cell<'_> {
        self.as_ref().map_or(Cell::Null, T::to_cell)
    }

    fn from_cell(cell: Cell<'_>) -> Self {
        (cell != Cell::Null).then(|| T::from_cell(cell))
    }
}
