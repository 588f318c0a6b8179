//! The interface of a database: sorted tables and atomic writes.

use crate::store_error::StoreError;
use std::fmt;
use std::ops::ControlFlow;

/// A table of a database; records are sorted by key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Table(pub &'static str);

/// One effect on a database.
#[derive(Clone, Debug)]
pub enum Write {
    /// A record is stored, in place of another of the same key.
    Put {
        /// The table.
        table: Table,
        /// The key.
        key: Vec<u8>,
        /// The record.
        value: Vec<u8>,
    },
    /// A record is removed, if it is there.
    Delete {
        /// The table.
        table: Table,
        /// The key.
        key: Vec<u8>,
    },
    /// All records from a key up to, but not including, another are removed.
    DeleteRange {
        /// The table.
        table: Table,
        /// The first key.
        from: Vec<u8>,
        /// The key behind the last.
        to: Vec<u8>,
    },
}

/// When a write has to be safe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// When the call returns, with everything written before.
    Synced,
    /// Some time; a crash may lose it, and then everything written after.
    Unsynced,
}

/// What is called for each record of a scan.
pub type RecordVisitor<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>, StoreError>;

/// An open database. All calls may block.
pub trait Tables: fmt::Debug + Send + Sync {
    /// One record.
    ///
    /// # Errors
    /// When it cannot be read.
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError>;

    /// Visits records in order from a key on, until the visitor has seen enough.
    ///
    /// # Errors
    /// When a record cannot be read, or the visitor's.
    fn scan(&self, table: Table, from: &[u8], visit: RecordVisitor<'_>) -> Result<(), StoreError>;

    /// Writes all or nothing.
    ///
    /// # Errors
    /// When it cannot: what the disk holds then is not known.
    fn write(&self, writes: Vec<Write>, durability: Durability) -> Result<(), StoreError>;

    /// Frees the space of removed records from `first` to `last`, as far as that is cheap.
    ///
    /// Unlike in [`Write::DeleteRange`], **both ends are included**. Any record in the range may be destroyed, even
    /// one that was never removed, and a crash does not bring it back.
    ///
    /// # Errors
    /// When the disk fails.
    fn reclaim(&self, table: Table, first: &[u8], last: &[u8]) -> Result<(), StoreError>;

    /// Frees all that removed records take. Needs some room and a while.
    ///
    /// # Errors
    /// When the disk fails.
    fn compact(&self, table: Table) -> Result<(), StoreError>;
}
