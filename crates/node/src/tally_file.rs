//! Keeps the wallet's tally in a file on a memory file system (docs/adr/0054-tally.md).

use parking_lot::Mutex;
use quorate_domain::NodeId;
use quorate_wallet::TallyStore;
use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The `f_type` of a tmpfs.
const TMPFS_MAGIC: u32 = 0x0102_1994;
/// Enough for about a thousand requests between two rewrites.
const SPARE_BYTES: usize = 256 << 10;
/// With more cores, threads share lanes. All lanes together then take about 8 MiB.
const LANES_MAX: usize = 32;

/// A lane of one node's tally. Its writer holds a lock on the file, which ends with the process.
#[derive(Debug)]
pub(crate) struct TallyFile {
    path: PathBuf,
    /// `None` after a failure, until the next rewrite.
    file: Mutex<Option<File>>,
}

/// Fails unless `dir` is on a tmpfs.
///
/// A file on a disk could be outdated: it can lose writes without a reboot, or be restored from a backup.
pub(crate) fn require_tmpfs(dir: &Path) -> io::Result<()> {
    let is_in_memory = u32::try_from(rustix::fs::statfs(dir)?.f_type).ok() == Some(TMPFS_MAGIC);
    if is_in_memory { Ok(()) } else { Err(io::Error::other("is not on a tmpfs")) }
}

impl TallyFile {
    /// Names the node's file in a directory.
    ///
    /// # Errors
    /// The directory is not on a tmpfs.
    pub(crate) fn new(dir: &Path, cluster: impl Display, node: NodeId) -> io::Result<Self> {
        require_tmpfs(dir)?;
        Ok(Self { path: dir.join(format!("quorate-{cluster}-{node}.tally")), file: Mutex::new(None) })
    }

    fn read(&self) -> io::Result<Vec<u8>> {
        let flags = rustix::fs::OFlags::NOFOLLOW | rustix::fs::OFlags::NONBLOCK;
        let mut file =
            File::options().read(true).custom_flags(flags.bits().cast_signed()).open(&self.path)?;
        file.try_lock().map_err(|_| io::Error::other("another process still writes it"))?;
        // The directory may be writable by all users. A file with no link left has been replaced.
        let found = file.metadata()?;
        if found.uid() != rustix::process::geteuid().as_raw() || found.nlink() != 1 {
            return Err(io::Error::other("it is not this user's own file"));
        }
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn create(&self, bytes: &[u8]) -> io::Result<File> {
        let temporary = self.path.with_extension("new");
        drop(fs::remove_file(&temporary));
        let mut file = File::options().write(true).create_new(true).mode(0o600).open(&temporary)?;
        let written = file.lock().and_then(|()| file.write_all(bytes));
        written.and_then(|()| fs::rename(&temporary, &self.path)).inspect_err(|_| {
            drop(fs::remove_file(&temporary));
        })?;
        Ok(file)
    }

    /// Deletes or empties the file, which is about to become outdated. Aborts the process if it can do
    /// neither.
    fn invalidate(&self, file: Option<File>) {
        let is_emptied = file.is_none_or(|file| file.set_len(0).is_ok());
        if fs::remove_file(&self.path).is_err() && !is_emptied {
            tracing::error!(path = %self.path.display(), "cannot delete the tally: aborting, so that no budget is overspent");
            std::process::abort();
        }
    }

    fn fail(&self, file: Option<File>, error: &io::Error) {
        self.invalidate(file);
        tracing::warn!(%error, path = %self.path.display(), "cannot write the tally: a crash would charge budgets up to the watermarks");
    }
}

impl TallyStore for TallyFile {
    fn load(&self) -> Option<Vec<u8>> {
        let read = self.read();
        if let Some(error) = read.as_ref().err().filter(|error| error.kind() != ErrorKind::NotFound) {
            tracing::warn!(%error, path = %self.path.display(), "ignoring the tally of the previous run");
        }
        read.ok()
    }

    fn replace(&self, bytes: &[u8]) {
        let mut file = self.file.lock();
        match self.create(bytes) {
            Ok(new) => *file = Some(new),
            Err(error) => self.fail(file.take(), &error),
        }
    }

    fn append(&self, bytes: &[u8]) {
        let mut file = self.file.lock();
        if let Some(Err(error)) = file.as_mut().map(|file| file.write_all(bytes)) {
            self.fail(file.take(), &error);
        }
    }

    fn remove(&self) {
        self.invalidate(self.file.lock().take());
    }

    fn spare_bytes(&self) -> usize {
        SPARE_BYTES
    }

    /// The kernel locks a file for each write, so each worker thread needs its own.
    fn n_lanes(&self) -> usize {
        std::thread::available_parallelism().map_or(1, usize::from).min(LANES_MAX)
    }

    fn lane(&self, number: usize) -> Option<Arc<dyn TallyStore>> {
        let path = self.path.with_extension(format!("{number}.tally"));
        Some(Arc::new(Self { path, file: Mutex::new(None) }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn in_memory() -> (tempfile::TempDir, impl Fn() -> TallyFile) {
        let dir = tempfile::tempdir_in("/dev/shm").unwrap();
        let path = dir.path().to_owned();
        (dir, move || TallyFile::new(&path, "c", NodeId::new(1)).unwrap())
    }

    #[test]
    fn a_tally_is_read_only_after_its_writer_is_gone() {
        let (_dir, open) = in_memory();
        let writer = open();
        writer.replace(b"first");
        writer.replace(b"header");
        writer.append(b" line");
        assert_eq!(open().load(), None);
        drop(writer);
        assert_eq!(open().load().unwrap(), b"header line");
    }

    #[test]
    fn a_failed_write_leaves_no_outdated_tally() {
        let (_dir, open) = in_memory();
        let writer = open();
        writer.replace(b"header");
        fs::create_dir(writer.path.with_extension("new")).unwrap();
        writer.replace(b"header and more");
        writer.append(b" line");
        drop(writer);
        assert_eq!(open().load(), None);
    }

    #[test]
    fn a_link_and_a_directory_on_another_file_system_are_refused() {
        let (dir, open) = in_memory();
        fs::write(dir.path().join("other"), "header").unwrap();
        std::os::unix::fs::symlink("other", open().path).unwrap();
        assert_eq!(open().load(), None);
        assert!(TallyFile::new("/proc".as_ref(), "c", NodeId::new(1)).is_err());
    }
}
