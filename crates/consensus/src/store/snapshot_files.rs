//! Snapshot files. Each is written under a temporary name, synced and renamed, and then its directory is
//! synced. A file holds two records: the snapshot's metadata and the state.

use crate::codec::{self, HEADER_LEN, Kind, SnapshotMetaV1};
use crate::host::{Disk, DiskFile, Host};
use crate::raft_types;
use crate::replicated_state::SnapshotState;
use crate::store_error::StoreError;
use parking_lot::Mutex;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

const FINISHED: &str = "snapshot";
const UNFINISHED: &str = "tmp";
/// A file is synced after this many bytes. One large sync at its end would delay the log's syncs on the same disk.
const SYNC_BYTES: u64 = 4 << 20;

/// An open snapshot file. It stays readable even after a newer snapshot has replaced it.
#[derive(Debug)]
pub(crate) struct SnapshotFile {
    file: Box<dyn DiskFile>,
    pub(crate) path: PathBuf,
    pub(crate) size: u64,
}

/// The directory of snapshots, of which at most one is current.
#[derive(Debug)]
pub(crate) struct Snapshots {
    pub(crate) disk: Arc<dyn Disk>,
    pub(super) dir: PathBuf,
    current: Mutex<Option<(raft_types::SnapshotMeta, PathBuf)>>,
    drafts: AtomicU64,
}

impl Snapshots {
    /// Opens the directory, removes unfinished files and finds the newest snapshot.
    pub(crate) fn open(disk: Arc<dyn Disk>, dir: &Path) -> Result<Self, StoreError> {
        disk.create_dir(dir).map_err(|error| StoreError::from_io(dir, &error))?;
        let mut finished = Vec::new();
        let listing = disk.list(dir).map_err(|error| StoreError::from_io(dir, &error))?;
        for path in listing {
            match path.extension().and_then(|extension| extension.to_str()) {
                Some(FINISHED) => finished.push(path),
                Some(UNFINISHED) => {
                    disk.remove(&path).map_err(|error| StoreError::from_io(&path, &error))?;
                }
                Some(_) | None => {}
            }
        }
        // Names sort by index. The newest file counts even if it is damaged, because an older state must not
        // return silently.
        let current = match finished.into_iter().max() {
            Some(path) => Some((SnapshotFile::open(&*disk, &path)?.meta()?, path)),
            None => None,
        };
        Ok(Self { disk, dir: dir.to_owned(), current: Mutex::new(current), drafts: AtomicU64::new(0) })
    }

    /// Opens the newest snapshot of a stopped node without changing anything.
    pub(crate) fn newest_offline(dir: &Path) -> Result<Option<SnapshotFile>, StoreError> {
        let disk = Host::machine().disk;
        let listing = match disk.list(dir) {
            Ok(listing) => listing,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(StoreError::from_io(dir, &error)),
        };
        let is_finished = |path: &PathBuf| path.extension().is_some_and(|extension| extension == FINISHED);
        let newest = listing.into_iter().filter(is_finished).max();
        newest.map(|path| SnapshotFile::open(&*disk, &path)).transpose()
    }

    /// Returns the current snapshot's metadata and open file.
    pub(crate) fn current(&self) -> Result<Option<(raft_types::SnapshotMeta, SnapshotFile)>, StoreError> {
        let current = self.current.lock();
        let Some((meta, path)) = current.as_ref() else { return Ok(None) };
        Ok(Some((meta.clone(), SnapshotFile::open(&*self.disk, path)?)))
    }

    /// Checks that the whole current snapshot can be decoded.
    pub(crate) fn verify(&self) -> Result<(), StoreError> {
        match self.current()? {
            Some((_, file)) => file.read().map(drop),
            None => Ok(()),
        }
    }

    /// Fails unless the current snapshot covers all purged entries.
    pub(crate) fn check_covers(&self, purged: Option<raft_types::LogId>) -> Result<(), StoreError> {
        let covered = self.current.lock().as_ref().and_then(|(meta, _)| meta.last_log_id);
        match purged {
            Some(purged) if covered.is_none_or(|covered| covered.index < purged.index) => {
                let cause = format!(
                    "the log begins after entry {}, and no snapshot covers the earlier entries",
                    purged.index
                );
                Err(StoreError::Corrupt { dir: self.dir.clone(), cause })
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Writes a snapshot and makes it the current one. Blocks until it is durable.
    pub(crate) fn write(
        &self,
        meta: &raft_types::SnapshotMeta,
        state: &SnapshotState,
    ) -> Result<SnapshotFile, StoreError> {
        let mut incoming = self.receive()?;
        incoming.write(&codec::encode(Kind::SnapshotMeta, &SnapshotMetaV1::from(meta)))?;
        state.write(&mut incoming).map_err(|error| StoreError::from_io(&incoming.path, &error))?;
        let written = incoming.finish()?;
        self.adopt(meta, &written)
    }

    /// Creates a temporary file to be filled in chunks.
    pub(crate) fn receive(&self) -> Result<Incoming, StoreError> {
        let draft = self.drafts.fetch_add(1, Ordering::Relaxed);
        let path = self.dir.join(format!("{draft}.{UNFINISHED}"));
        let file = self.disk.create(&path).map_err(|error| StoreError::from_io(&path, &error))?;
        Ok(Incoming { file, path, size: 0, sum: crc32fast::Hasher::new() })
    }

    /// Makes a synced file the current snapshot, and removes the previous one.
    ///
    /// A file that covers less than the current snapshot is discarded, because the log up to the current one
    /// is purged. This happens when a build finishes after a newer snapshot was installed.
    pub(crate) fn adopt(
        &self,
        meta: &raft_types::SnapshotMeta,
        file: &SnapshotFile,
    ) -> Result<SnapshotFile, StoreError> {
        let mut current = self.current.lock();
        if current.as_ref().is_some_and(|(newer, _)| newer.last_log_id > meta.last_log_id) {
            let outdated = SnapshotFile::open(&*self.disk, &file.path)?;
            // The builder can still read the file through the open handle.
            self.disk.remove(&file.path).map_err(|error| StoreError::from_io(&file.path, &error))?;
            return Ok(outdated);
        }
        let path = self.dir.join(file_name(meta));
        if file.path != path {
            self.disk.rename(&file.path, &path).map_err(|error| StoreError::from_io(&path, &error))?;
            self.disk.sync_dir(&self.dir).map_err(|error| StoreError::from_io(&self.dir, &error))?;
        }
        let earlier = current.replace((meta.clone(), path.clone()));
        if let Some((_, earlier)) = earlier.filter(|(_, earlier)| *earlier != path) {
            self.disk.remove(&earlier).map_err(|error| StoreError::from_io(&earlier, &error))?;
        }
        SnapshotFile::open(&*self.disk, &path)
    }
}

/// Returns a name that sorts by index, and then by term.
fn file_name(meta: &raft_types::SnapshotMeta) -> String {
    let (index, term) = meta.last_log_id.map_or((0, 0), |id| (id.index + 1, id.leader_id.term));
    format!("{index:020}-{term:020}.{FINISHED}")
}

impl SnapshotFile {
    fn open(disk: &dyn Disk, path: &Path) -> Result<Self, StoreError> {
        let file = disk.open(path).map_err(|error| StoreError::from_io(path, &error))?;
        let size = file.size().map_err(|error| StoreError::from_io(path, &error))?;
        Ok(Self { file, path: path.to_owned(), size })
    }

    /// Reads only the snapshot's metadata.
    pub(crate) fn meta(&self) -> Result<raft_types::SnapshotMeta, StoreError> {
        let header = self.bytes(0, HEADER_LEN as u64)?;
        let length = self.first_record(&header)?;
        let stored: SnapshotMetaV1 = codec::decode(Kind::SnapshotMeta, &self.bytes(0, length)?)
            .map_err(|error| StoreError::from_own(&self.path, &error))?;
        stored.try_into().map_err(|error| self.corrupt(&error))
    }

    /// Reads the metadata and the state.
    pub(crate) fn read(&self) -> Result<(raft_types::SnapshotMeta, SnapshotState), StoreError> {
        let bytes = self.bytes(0, self.size)?;
        let meta = self.meta()?;
        let state = usize::try_from(self.first_record(&bytes)?).map_or(&[][..], |start| &bytes[start..]);
        let state = SnapshotState::decode(state).map_err(|error| StoreError::from_own(&self.path, &error))?;
        Ok((meta, state))
    }

    /// Reads `length` bytes at offset `from`, or fewer at the end of the file.
    pub(crate) fn bytes(&self, from: u64, length: u64) -> Result<Vec<u8>, StoreError> {
        self.file.read(from, length).map_err(|error| StoreError::from_io(&self.path, &error))
    }

    /// Returns the size of the first record, and checks that the file is at least that long.
    fn first_record(&self, bytes: &[u8]) -> Result<u64, StoreError> {
        let header = bytes.first_chunk().copied().unwrap_or_default();
        let length = codec::open_header(Kind::SnapshotMeta, header)
            .map_err(|error| StoreError::from_own(&self.path, &error))?;
        let end = (HEADER_LEN + length) as u64;
        if end <= self.size { Ok(end) } else { Err(self.corrupt(&"it is truncated")) }
    }

    fn corrupt(&self, cause: &dyn std::fmt::Display) -> StoreError {
        StoreError::Corrupt { dir: self.path.clone(), cause: cause.to_string() }
    }
}

/// A snapshot file that is being written. If it is dropped unfinished, the next start removes it.
#[derive(Debug)]
pub(crate) struct Incoming {
    file: Box<dyn DiskFile>,
    path: PathBuf,
    size: u64,
    sum: crc32fast::Hasher,
}

impl Incoming {
    /// Appends a chunk.
    pub(crate) fn write(&mut self, chunk: &[u8]) -> Result<(), StoreError> {
        io::Write::write_all(self, chunk).map_err(|error| StoreError::from_io(&self.path, &error))
    }

    /// Returns the number of bytes written so far.
    pub(crate) const fn size(&self) -> u64 {
        self.size
    }

    /// Returns the CRC-32 of the bytes written so far.
    pub(crate) fn checksum(&self) -> u32 {
        self.sum.clone().finalize()
    }

    /// Makes the content durable.
    pub(crate) fn finish(self) -> Result<SnapshotFile, StoreError> {
        self.file.sync().map_err(|error| StoreError::from_io(&self.path, &error))?;
        Ok(SnapshotFile { file: self.file, path: self.path, size: self.size })
    }
}

impl io::Write for Incoming {
    fn write(&mut self, chunk: &[u8]) -> io::Result<usize> {
        self.file.append(chunk)?;
        self.sum.update(chunk);
        let before = self.size;
        self.size += chunk.len() as u64;
        if self.size / SYNC_BYTES > before / SYNC_BYTES {
            self.file.sync()?;
        }
        Ok(chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
