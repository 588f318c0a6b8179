//! Opens the database of a stopped node read-only, and keeps the node from starting in the meantime.

use super::rocksdb_tables::Rocks;
use super::{Table, Tables};
use crate::store_error::StoreError;
use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::io::Errno;
use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

/// The file that `RocksDB` locks while it has a database open.
const LOCK: &str = "LOCK";

/// Opens the database in `dir` read-only. Other processes find it locked until it is dropped.
pub(crate) fn open_read_only(dir: &Path, tables: &[Table]) -> Result<Box<dyn Tables>, StoreError> {
    let lock = lock(dir)?;
    Ok(Box::new(Rocks::read_only(dir, tables, lock)?))
}

/// Takes the lock that `RocksDB` would take. Returns `None` on a read-only file system, which cannot be
/// written anyway.
fn lock(dir: &Path) -> Result<Option<File>, StoreError> {
    let path = dir.join(LOCK);
    let file = match File::options().read(true).write(true).open(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::ReadOnlyFilesystem => return Ok(None),
        Err(error) => return Err(StoreError::from_io(&path, &error)),
    };
    match fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(Some(file)),
        Err(Errno::ACCESS | Errno::AGAIN) => Err(StoreError::Locked { dir: dir.to_owned() }),
        Err(errno) => Err(StoreError::from_io(&path, &errno.into())),
    }
}
