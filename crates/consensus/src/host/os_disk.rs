//! The real disk: RocksDB, ordinary files, and threads for blocking work.

use super::rocksdb_tables::Rocks;
use super::write_batching::WriterWork;
use super::{BoxedFuture, Disk, DiskFile, DiskSpace, Job, Table, Tables, WriterHandle};
use crate::store_error::StoreError;
use parking_lot::Mutex;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::thread::JoinHandle;

/// The operating system's disk.
#[derive(Debug)]
pub(super) struct MachineDisk;

#[derive(Debug)]
struct OpenFile(File);

/// A writer thread. It blocks on its queue, so it needs no wake-up.
#[derive(Debug)]
struct WriterThread(Mutex<Option<JoinHandle<()>>>);

impl WriterHandle for WriterThread {
    fn wake(&self) {}

    fn finish(&self) {
        if let Some(thread) = self.0.lock().take() {
            let _ = thread.join();
        }
    }
}

impl DiskFile for OpenFile {
    fn size(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn read(&self, from: u64, length: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let mut file = &self.0;
        file.seek(SeekFrom::Start(from))?;
        file.take(length).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.write_all(bytes)
    }

    fn sync(&self) -> io::Result<()> {
        self.0.sync_all()
    }
}

impl Disk for MachineDisk {
    fn open_database(&self, dir: &Path, tables: &[Table]) -> Result<Box<dyn Tables>, StoreError> {
        Ok(Box::new(Rocks::open(dir, tables)?))
    }

    fn start_writer(&self, name: &str, work: WriterWork) -> io::Result<Box<dyn WriterHandle>> {
        let thread = std::thread::Builder::new().name(name.to_owned()).spawn(move || work.run())?;
        Ok(Box::new(WriterThread(Mutex::new(Some(thread)))))
    }

    fn run(&self, job: Job) -> BoxedFuture<'static, ()> {
        let done = tokio::task::spawn_blocking(job);
        // If the job panics, `run_blocking` notices the missing result.
        Box::pin(async { drop(done.await) })
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        std::fs::create_dir_all(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        std::fs::read_dir(dir)?.map(|item| Ok(item?.path())).collect()
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let file = File::options().read(true).write(true).create(true).truncate(true).open(path)?;
        Ok(Box::new(OpenFile(file)))
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        Ok(Box::new(OpenFile(File::open(path)?)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        std::fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_file(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        File::open(dir)?.sync_all()
    }

    fn room(&self, dir: &Path) -> io::Result<DiskSpace> {
        let found = rustix::fs::statvfs(dir)?;
        let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
        let used = bytes(found.f_blocks.saturating_sub(found.f_bfree));
        Ok(DiskSpace { used, left: bytes(found.f_bavail) })
    }
}
