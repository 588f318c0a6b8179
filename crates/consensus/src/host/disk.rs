//! What a disk must do: tables of records, files, and somebody who does what blocks.

use super::BoxedFuture;
use super::tables::{Table, Tables};
use super::write_batching::WriterWork;
use crate::store_error::StoreError;
use std::path::{Path, PathBuf};
use std::{fmt, io};
use tokio::sync::oneshot;

/// How much room there is, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// Taken, by whomever.
    pub used: u64,
    /// Left for this process.
    pub left: u64,
}

/// What blocks, to be done aside.
pub type Job = Box<dyn FnOnce() + Send>;

/// An open file.
pub trait DiskFile: fmt::Debug + Send + Sync {
    /// How many bytes it has.
    ///
    /// # Errors
    /// When the disk fails.
    fn size(&self) -> io::Result<u64>;

    /// A piece of it; shorter at its end.
    ///
    /// # Errors
    /// When the disk fails.
    fn read(&self, from: u64, length: u64) -> io::Result<Vec<u8>>;

    /// Adds a piece at its end.
    ///
    /// # Errors
    /// When the disk fails.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;

    /// Makes its content durable; its name is so only with its directory's [`Disk::sync_dir`].
    ///
    /// # Errors
    /// When the disk fails.
    fn sync(&self) -> io::Result<()>;
}

/// Whoever writes a database.
pub trait WriterHandle: fmt::Debug + Send + Sync {
    /// There is something to do.
    fn wake(&self);

    /// Returns when everything is done. Called after the work was told to end.
    fn finish(&self);
}

/// Where a node keeps its data. But for [`Disk::run`], all calls may block.
pub trait Disk: fmt::Debug + Send + Sync + 'static {
    /// Opens or creates a database with these tables.
    ///
    /// # Errors
    /// When it is in use, damaged or foreign, or the disk is full.
    fn open_database(&self, dir: &Path, tables: &[Table]) -> Result<Box<dyn Tables>, StoreError>;

    /// Begins to do a database's work.
    ///
    /// # Errors
    /// When nobody can be found to do it.
    fn start_writer(&self, name: &str, work: WriterWork) -> io::Result<Box<dyn WriterHandle>>;

    /// Does what blocks. The future is there when it is done.
    fn run(&self, job: Job) -> BoxedFuture<'static, ()>;

    /// Makes a directory, and those above it.
    ///
    /// # Errors
    /// When it cannot.
    fn create_dir(&self, dir: &Path) -> io::Result<()>;

    /// The files of a directory, in any order.
    ///
    /// # Errors
    /// When it cannot be read.
    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>>;

    /// Makes an empty file, in place of another of this name.
    ///
    /// # Errors
    /// When it cannot.
    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;

    /// Opens a file to be read.
    ///
    /// # Errors
    /// When there is none, or it cannot be read.
    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;

    /// Gives a file another name, in place of another file of that name.
    ///
    /// # Errors
    /// When it cannot.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file. Who has it open can still read it.
    ///
    /// # Errors
    /// When it cannot.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable.
    ///
    /// # Errors
    /// When the disk fails.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// How much room there is where this directory is.
    ///
    /// # Errors
    /// When the disk does not say.
    fn room(&self, dir: &Path) -> io::Result<DiskSpace>;
}

/// Does what blocks aside, and brings back what came of it.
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
