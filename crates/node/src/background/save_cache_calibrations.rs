//! Keeps the calibration of each semantic index in a file, so that a restart does not repeat its checks.

use anyhow::Result;
use quorate_cache::{Cluster, Key};
use std::collections::HashSet;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const DIRECTORY: &str = "semantic-cache";
/// A crash loses the checks of this long.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// The most that is read. A full calibration has less than a tenth of it.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The files of a node. Each is removed with its index, so `cache.bytes_max` also bounds their size.
pub(crate) struct CalibrationFiles {
    cache: Arc<Cluster>,
    directory: PathBuf,
    saved: HashSet<Key>,
}

impl CalibrationFiles {
    /// Gives the cache the saved calibrations. A damaged file is removed, because the node can learn it
    /// again.
    pub(crate) fn restore(cache: &Arc<Cluster>, data_dir: &Path) -> Self {
        let mut files =
            Self { cache: Arc::clone(cache), directory: data_dir.join(DIRECTORY), saved: HashSet::new() };
        let paths = match fs::read_dir(&files.directory) {
            Ok(entries) => entries.flatten().map(|entry| entry.path()),
            Err(error) if error.kind() == ErrorKind::NotFound => return files,
            Err(error) => {
                tracing::warn!(%error, "cannot list the calibrations of the semantic cache");
                return files;
            }
        };
        for path in paths {
            if let Err(error) = files.read(&path) {
                tracing::warn!(%error, file = %path.display(), "discarding a calibration of the semantic cache: it will be learned again");
                remove(&path);
            }
        }
        files
    }

    /// Saves what has changed at intervals, and once more at `stop`.
    pub(crate) async fn run(mut self, stop: CancellationToken) -> Result<()> {
        loop {
            let is_last = stop.run_until_cancelled(tokio::time::sleep(SAVE_INTERVAL)).await.is_none();
            self = tokio::task::spawn_blocking(move || self.save()).await?;
            if is_last {
                return Ok(());
            }
        }
    }

    fn read(&mut self, path: &Path) -> io::Result<()> {
        if path.extension().is_some() {
            return Err(io::Error::other("its writing was interrupted"));
        }
        let mut file = Vec::new();
        File::open(path)?.take(FILE_BYTES_MAX).read_to_end(&mut file)?;
        let partition = self.cache.restore_calibration(&file);
        self.saved.insert(partition.ok_or_else(|| io::Error::other("it is damaged or has another format"))?);
        Ok(())
    }

    fn save(mut self) -> Self {
        let path_of = |partition: Key| self.directory.join(format!("{:016x}", partition.short()));
        self.saved.extract_if(|it| !self.cache.has_index(*it)).for_each(|it| remove(&path_of(it)));
        let mut failure = None;
        for (partition, file) in self.cache.take_unsaved_calibrations() {
            self.saved.insert(partition);
            let written =
                fs::create_dir_all(&self.directory).and_then(|()| write(&path_of(partition), &file));
            failure = failure.or(written.err());
        }
        if let Some(error) = failure {
            tracing::warn!(%error, "cannot save the calibrations of the semantic cache");
        }
        self
    }
}

/// Replaces a file without a sync, which would compete with the log's. Its hash reveals a power failure.
fn write(path: &Path, file: &[u8]) -> io::Result<()> {
    let temporary = path.with_extension("new");
    fs::write(&temporary, file)?;
    fs::rename(temporary, path)
}

fn remove(path: &Path) {
    if let Err(error) = fs::remove_file(path)
        && error.kind() != ErrorKind::NotFound
    {
        tracing::warn!(%error, file = %path.display(), "cannot remove a calibration of the semantic cache");
    }
}
