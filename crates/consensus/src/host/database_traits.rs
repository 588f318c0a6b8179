//! The interface of a database: sorted tables and atomic writes.

use crate::store_error::StoreError;
use std::fmt;
use std::ops::ControlFlow;

/// A table of a database. Its records are sorted by key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Table(pub &'static str);

impl Table {
    /// The one table that gets many bytes, for which a database keeps a larger buffer.
    pub(crate) const RAFT_LOG: Self = Self("log");
}

/// One change to a database.
#[derive(Clone, Debug)]
pub enum Write {
    /// Stores a record, replacing any with the same key.
    Put {
        /// The table.
        table: Table,
        /// The key.
        key: Vec<u8>,
        /// The record.
        value: Vec<u8>,
    },
    /// Removes a record, if it exists.
    Delete {
        /// The table.
        table: Table,
        /// The key.
        key: Vec<u8>,
    },
    /// Removes the records from `from` up to, but not including, `to`.
    DeleteRange {
        /// The table.
        table: Table,
        /// The first key.
        from: Vec<u8>,
        /// The first key that is kept.
        to: Vec<u8>,
    },
}

/// The point at which a write must be durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Before the call returns, together with all earlier writes.
    Synced,
    /// At some later time. A crash may lose the write, and then loses all later ones too.
    Unsynced,
}

/// The callback for each record of a scan.
pub type RecordVisitor<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>, StoreError>;

/// An open database. All calls may block.
pub trait Tables: fmt::Debug + Send + Sync {
    /// Reads one record.
    ///
    /// # Errors
    /// Fails if the record cannot be read.
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError>;

    /// Visits the records in key order, starting at `from`, until `visit` breaks.
    ///
    /// # Errors
    /// Fails if a record cannot be read or `visit` fails.
    fn scan(&self, table: Table, from: &[u8], visit: RecordVisitor<'_>) -> Result<(), StoreError>;

    /// Applies `writes` atomically.
    ///
    /// # Errors
    /// Fails if the disk does. The disk's content is then unknown.
    fn write(&self, writes: Vec<Write>, durability: Durability) -> Result<(), StoreError>;

    /// Frees the space of removed records from `first` to `last`, as far as that is cheap.
    ///
    /// Unlike in [`Write::DeleteRange`], **both ends are included**. Any record in the range may be
    /// destroyed, even one that was never removed, and a crash does not bring it back.
    ///
    /// # Errors
    /// Fails if the disk does.
    fn reclaim(&self, table: Table, first: &[u8], last: &[u8]) -> Result<(), StoreError>;

    /// Frees the space of all removed records. This takes time and needs some free space.
    ///
    /// # Errors
    /// Fails if the disk does.
    fn compact(&self, table: Table) -> Result<(), StoreError>;
}
