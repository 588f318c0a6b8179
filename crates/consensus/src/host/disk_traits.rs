//! The interface of a disk: databases, files and the execution of blocking work.

use super::BoxedFuture;
use super::database_traits::{Table, Tables};
use super::write_batching::WriterWork;
use crate::store_error::StoreError;
use std::path::{Path, PathBuf};
use std::{fmt, io};
use tokio::sync::oneshot;

/// The used and free space of a file system, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// The bytes used by all processes.
    pub used: u64,
    /// The bytes still available to this process.
    pub left: u64,
}

/// Blocking work for [`Disk::run`].
pub type Job = Box<dyn FnOnce() + Send>;

/// An open file.
pub trait DiskFile: fmt::Debug + Send + Sync {
    /// Returns the file's size in bytes.
    ///
    /// # Errors
    /// Fails if the disk does.
    fn size(&self) -> io::Result<u64>;

    /// Reads `length` bytes at offset `from`, or fewer at the end of the file.
    ///
    /// # Errors
    /// Fails if the disk does.
    fn read(&self, from: u64, length: u64) -> io::Result<Vec<u8>>;

    /// Appends bytes to the file.
    ///
    /// # Errors
    /// Fails if the disk does.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;

    /// Makes the file's content durable. Its name is durable only after [`Disk::sync_dir`].
    ///
    /// # Errors
    /// Fails if the disk does.
    fn sync(&self) -> io::Result<()>;
}

/// A handle on the thread or task that writes a database.
pub trait WriterHandle: fmt::Debug + Send + Sync {
    /// Signals that a write has been queued.
    fn wake(&self);

    /// Waits until the writer has ended. Called after the stop message was queued.
    fn finish(&self);
}

/// The storage of a node. Every method except [`Disk::run`] may block.
pub trait Disk: fmt::Debug + Send + Sync + 'static {
    /// Opens or creates a database with these tables.
    ///
    /// # Errors
    /// Fails if the database is in use, damaged or foreign, or if the disk is full.
    fn open_database(&self, dir: &Path, tables: &[Table]) -> Result<Box<dyn Tables>, StoreError>;

    /// Starts a thread or task that performs a database's writes.
    ///
    /// # Errors
    /// Fails if it cannot be started.
    fn start_writer(&self, name: &str, work: WriterWork) -> io::Result<Box<dyn WriterHandle>>;

    /// Runs a blocking job. The future resolves when the job has finished.
    fn run(&self, job: Job) -> BoxedFuture<'static, ()>;

    /// Creates a directory and its parents.
    ///
    /// # Errors
    /// Fails if one cannot be created.
    fn create_dir(&self, dir: &Path) -> io::Result<()>;

    /// Lists a directory, in any order.
    ///
    /// # Errors
    /// Fails if the directory cannot be read.
    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>>;

    /// Creates an empty file, replacing any of the same name.
    ///
    /// # Errors
    /// Fails if the file cannot be created.
    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;

    /// Opens a file for reading.
    ///
    /// # Errors
    /// Fails if the file is missing or unreadable.
    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;

    /// Renames a file, replacing any file at `to`.
    ///
    /// # Errors
    /// Fails if the file cannot be renamed.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file. Open handles can still read it.
    ///
    /// # Errors
    /// Fails if the file cannot be removed.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable.
    ///
    /// # Errors
    /// Fails if the disk does.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// Returns the used and free space of the file system that holds `dir`.
    ///
    /// # Errors
    /// Fails if the file system does not report it.
    fn room(&self, dir: &Path) -> io::Result<DiskSpace>;
}

/// Runs `work` through [`Disk::run`], and returns its result.
pub(crate) async fn run_blocking<T: Send + 'static>(
    disk: &dyn Disk,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let (sender, result) = oneshot::channel();
    disk.run(Box::new(move || drop(sender.send(work())))).await;
    result.await.map_err(|_| io::Error::other("a blocking disk task panicked"))
}

/// Atomically replaces the file `name` in `dir`, and waits until the new content is durable.
pub(crate) fn replace_file(disk: &dyn Disk, dir: &Path, name: &str, bytes: &[u8]) -> Result<(), StoreError> {
    let draft = dir.join(format!("{name}.tmp"));
    let write = || -> io::Result<()> {
        let mut file = disk.create(&draft)?;
        file.append(bytes)?;
        file.sync()?;
        disk.rename(&draft, &dir.join(name))?;
        disk.sync_dir(dir)
    };
    write().map_err(|error| StoreError::from_io(&draft, &error))
}
