//! A simulated disk. Synced writes survive a crash, and unsynced writes may or may not.

use crate::random_streams::SeededRng;
use crate::simulated_host::crash_at_chosen_point::{CrashTrigger, Database};
use crate::simulated_host::node_process::Process;
use crate::true_time_of_run::now;
use parking_lot::Mutex;
use quorate_consensus::host::{
    BoxedFuture, Disk, DiskFile, DiskSpace, Durability, Job, RecordVisitor, Table, Tables, Write,
    WriterHandle,
};
use quorate_consensus::{StoreError, WriterWork};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

/// A machine's disk, which outlives its processes.
#[derive(Debug)]
pub(crate) struct Storage {
    rng: SeededRng,
    /// The longest duration of a sync, in microseconds.
    pub(crate) max_sync_us: AtomicU64,
    /// No sync that starts before this time ends before it.
    stalled_until: Mutex<Option<Instant>>,
    content: Mutex<Image>,
    pub(crate) trigger: Arc<CrashTrigger>,
    /// The number of snapshots that were received and installed.
    pub(crate) installed: AtomicU64,
    /// The number of crashes that lost unsynced database writes.
    pub(crate) lost: AtomicU64,
}

/// The whole content of a disk.
#[derive(Debug, Default)]
pub(crate) struct Image {
    databases: BTreeMap<PathBuf, DatabaseState>,
    /// The current directory entries. `durable_names` has those that are certain to survive a crash.
    names: BTreeMap<PathBuf, Arc<Mutex<FileState>>>,
    durable_names: BTreeMap<PathBuf, Arc<Mutex<FileState>>>,
    /// The files that were created to receive a snapshot, not to build one.
    received: BTreeSet<PathBuf>,
}

#[derive(Debug, Default)]
struct FileState {
    all: Vec<u8>,
    synced: usize,
}

pub(crate) type Records = BTreeMap<(Table, Vec<u8>), Vec<u8>>;

#[derive(Debug, Default)]
struct DatabaseState {
    current: Records,
    durable: Records,
    /// The write batches since the latest sync.
    unsynced: Vec<Vec<Write>>,
}

impl DatabaseState {
    fn new(durable: Records) -> Self {
        Self { current: durable.clone(), durable, unsynced: Vec::new() }
    }

    fn write(&mut self, writes: Vec<Write>, durability: Durability) {
        writes.iter().for_each(|write| apply_write(&mut self.current, write));
        self.unsynced.push(writes);
        if durability == Durability::Synced {
            self.persist(usize::MAX);
        }
    }

    /// Destroys every record from `first` to `last`, both included, without waiting for a sync.
    ///
    /// This is RocksDB's worst case: a compacted file that covers exactly this range.
    fn reclaim(&mut self, table: Table, first: &[u8], last: &[u8]) {
        let range = (table, first.to_vec())..=(table, last.to_vec());
        for records in [&mut self.current, &mut self.durable] {
            records.retain(|key, _| !range.contains(key));
        }
    }

    /// Makes the first `count` unsynced batches durable.
    fn persist(&mut self, count: usize) {
        let count = count.min(self.unsynced.len());
        for write in self.unsynced.drain(..count).flatten() {
            apply_write(&mut self.durable, &write);
        }
    }
}

fn apply_write(records: &mut Records, write: &Write) {
    match write {
        Write::Put { table, key, value } => {
            records.insert((*table, key.clone()), value.clone());
        }
        Write::Delete { table, key } => {
            records.remove(&(*table, key.clone()));
        }
        Write::DeleteRange { table, from, to } => {
            let range = (*table, from.clone())..(*table, to.clone());
            let gone: Vec<_> = records.range(range).map(|(key, _)| key.clone()).collect();
            gone.iter().for_each(|key| drop(records.remove(key)));
        }
    }
}

impl Storage {
    pub(crate) fn new(rng: SeededRng, max_sync_us: u64, trigger: Arc<CrashTrigger>) -> Self {
        Self {
            rng,
            trigger,
            max_sync_us: AtomicU64::new(max_sync_us),
            stalled_until: Mutex::default(),
            content: Mutex::default(),
            installed: AtomicU64::new(0),
            lost: AtomicU64::new(0),
        }
    }

    /// Applies a crash, which keeps all synced writes and a random part of the others.
    pub(crate) fn crash(&self) {
        let mut image = self.content.lock();
        let mut has_lost = false;
        for state in image.databases.values_mut() {
            let kept = self.rng.index(state.unsynced.len() + 1);
            has_lost |= kept < state.unsynced.len();
            state.persist(kept);
            state.unsynced.clear();
            state.current = state.durable.clone();
        }
        // Decide each name separately, because directory entries are not written in order.
        let all: BTreeSet<PathBuf> = image.names.keys().chain(image.durable_names.keys()).cloned().collect();
        for name in all {
            let (new, old) = (image.names.get(&name).cloned(), image.durable_names.get(&name).cloned());
            let chosen = if self.rng.per_mille(500) { new } else { old };
            match chosen {
                Some(file) => {
                    let mut bytes = file.lock();
                    let (least, most) = (bytes.synced, bytes.all.len());
                    let kept = least + self.rng.index(most - least + 1);
                    bytes.all.truncate(kept);
                    bytes.synced = kept;
                    drop(bytes);
                    image.durable_names.insert(name, file);
                }
                None => drop(image.durable_names.remove(&name)),
            }
        }
        image.names = image.durable_names.clone();
        self.trigger.set_write_pending(Database::Log, false);
        self.trigger.set_write_pending(Database::Journal, false);
        self.lost.fetch_add(u64::from(has_lost), Ordering::Relaxed);
    }

    /// Returns a copy of everything that is durable.
    pub(crate) fn durable_image(&self) -> Image {
        let image = self.content.lock();
        let states = image
            .databases
            .iter()
            .map(|(dir, state)| (dir.clone(), DatabaseState::new(state.durable.clone())));
        let files = image.durable_names.iter().map(|(name, file)| {
            let bytes = file.lock();
            let all: Vec<u8> = bytes.all.iter().take(bytes.synced).copied().collect();
            (name.clone(), Arc::new(Mutex::new(FileState { synced: all.len(), all })))
        });
        let names: BTreeMap<_, _> = files.collect();
        let received = image.received.clone();
        Image { databases: states.collect(), names: names.clone(), durable_names: names, received }
    }

    /// Replaces the disk's content, and returns the previous content.
    pub(crate) fn swap_image(&self, image: Image) -> Image {
        std::mem::replace(&mut *self.content.lock(), image)
    }

    /// Returns a copy of a database's durable records.
    pub(crate) fn copy_database(&self, database: &str) -> Records {
        let image = self.content.lock();
        image.databases.get(Path::new(database)).map(|state| state.durable.clone()).unwrap_or_default()
    }

    /// Replaces a database with an earlier copy.
    pub(crate) fn restore_database(&self, database: &str, copy: Records) {
        self.content.lock().databases.insert(database.into(), DatabaseState::new(copy));
    }

    /// Holds up all syncs for `span`.
    pub(crate) fn stall(&self, span: Duration) {
        *self.stalled_until.lock() = Some(now() + span);
    }

    /// Returns whether a sync that starts now can take longer than `sync_us`.
    pub(crate) fn is_slower_than(&self, sync_us: u64) -> bool {
        self.max_sync_us.load(Ordering::Relaxed) > sync_us || !self.stall_left().is_zero()
    }

    fn stall_left(&self) -> Duration {
        self.stalled_until.lock().map(|until| until.saturating_duration_since(now())).unwrap_or_default()
    }

    fn delay(&self) -> Duration {
        self.stall_left() + self.rng.micros(50..self.max_sync_us.load(Ordering::Relaxed).max(51))
    }
}

/// One process's access to its machine's disk.
#[derive(Clone, Debug)]
pub(crate) struct NodeDisk {
    storage: Arc<Storage>,
    process: Arc<Process>,
    is_building: Arc<AtomicBool>,
}

impl NodeDisk {
    pub(crate) fn new(storage: Arc<Storage>, process: Arc<Process>) -> Self {
        Self { storage, process, is_building: Arc::default() }
    }

    /// Calls `with` on the disk's content. Fails if the process has ended.
    fn image<T>(&self, with: impl FnOnce(&mut Image) -> io::Result<T>) -> io::Result<T> {
        if !self.process.is_alive() {
            return Err(io::Error::other("the process has ended"));
        }
        with(&mut self.storage.content.lock())
    }
}

#[derive(Debug)]
struct OpenDatabase {
    disk: NodeDisk,
    dir: PathBuf,
}

impl OpenDatabase {
    fn database(&self) -> Database {
        if self.dir.ends_with("journal") { Database::Journal } else { Database::Log }
    }

    fn with_state<T>(&self, with: impl FnOnce(&mut DatabaseState) -> T) -> Result<T, StoreError> {
        let dir = self.dir.clone();
        let done = self.disk.image(|image| Ok(with(image.databases.entry(dir).or_default())));
        done.map_err(|error| StoreError::Io { dir: self.dir.clone(), cause: error.to_string() })
    }
}

impl Tables for OpenDatabase {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.with_state(|state| state.current.get(&(table, key.to_vec())).cloned())
    }

    fn scan(&self, table: Table, from: &[u8], visit: RecordVisitor<'_>) -> Result<(), StoreError> {
        let records: Vec<_> = self.with_state(|state| {
            let records = state.current.range((table, from.to_vec())..);
            let records = records.take_while(|((of, _), _)| *of == table);
            records.map(|((_, key), value)| (key.clone(), value.clone())).collect()
        })?;
        for (key, value) in records {
            if let ControlFlow::Break(()) = visit(&key, &value)? {
                break;
            }
        }
        Ok(())
    }

    fn write(&self, writes: Vec<Write>, durability: Durability) -> Result<(), StoreError> {
        self.with_state(|state| state.write(writes, durability))?;
        if durability == Durability::Synced && self.disk.storage.trigger.on_sync(self.database()) {
            // The node crashes here. Freeze it, so that nothing that it does now reaches a peer.
            self.disk.process.freeze();
        }
        Ok(())
    }

    fn reclaim(&self, table: Table, first: &[u8], last: &[u8]) -> Result<(), StoreError> {
        self.with_state(|state| state.reclaim(table, first, last))
    }

    fn compact(&self, _table: Table) -> Result<(), StoreError> {
        Ok(())
    }
}

#[derive(Debug)]
struct OpenFile {
    disk: NodeDisk,
    bytes: Arc<Mutex<FileState>>,
}

impl DiskFile for OpenFile {
    fn size(&self) -> io::Result<u64> {
        self.disk.image(|_| Ok(self.bytes.lock().all.len() as u64))
    }

    fn read(&self, from: u64, length: u64) -> io::Result<Vec<u8>> {
        self.disk.image(|_| {
            let bytes = self.bytes.lock();
            let index = |at: u64| usize::try_from(at).unwrap_or(usize::MAX).min(bytes.all.len());
            Ok(bytes.all[index(from)..index(from.saturating_add(length))].to_vec())
        })
    }

    fn append(&mut self, chunk: &[u8]) -> io::Result<()> {
        self.disk.image(|_| {
            self.bytes.lock().all.extend_from_slice(chunk);
            Ok(())
        })
    }

    fn sync(&self) -> io::Result<()> {
        self.disk.image(|_| {
            let mut bytes = self.bytes.lock();
            bytes.synced = bytes.all.len();
            Ok(())
        })
    }
}

/// The handle of a database's writer. The writer is a task, because the paused clock would not wait for a
/// thread.
#[derive(Debug)]
struct WriterTask {
    wake_up: Arc<Notify>,
    trigger: Arc<CrashTrigger>,
    database: Database,
}

impl WriterHandle for WriterTask {
    fn wake(&self) {
        self.trigger.set_write_pending(self.database, true);
        self.wake_up.notify_one();
    }

    fn finish(&self) {
        self.wake_up.notify_one();
    }
}

impl NodeDisk {
    async fn write(self, work: WriterWork, (wake_up, database): (Arc<Notify>, Database)) {
        loop {
            wake_up.notified().await;
            while let Some(taken) = work.take() {
                tokio::time::sleep(self.storage.delay()).await;
                self.process.runnable().await;
                if work.write(taken) {
                    return;
                }
            }
            self.storage.trigger.set_write_pending(database, false);
        }
    }
}

fn absent() -> io::Error {
    io::ErrorKind::NotFound.into()
}

impl Disk for NodeDisk {
    fn open_database(&self, dir: &Path, _tables: &[Table]) -> Result<Box<dyn Tables>, StoreError> {
        Ok(Box::new(OpenDatabase { disk: self.clone(), dir: dir.to_owned() }))
    }

    fn start_writer(&self, name: &str, work: WriterWork) -> io::Result<Box<dyn WriterHandle>> {
        let (wake_up, database) = (Arc::new(Notify::new()), Database::of_writer(name));
        self.process.spawn(self.clone().write(work, (wake_up.clone(), database)));
        Ok(Box::new(WriterTask { wake_up, trigger: self.storage.trigger.clone(), database }))
    }

    fn run(&self, job: Job) -> BoxedFuture<'static, ()> {
        let disk = self.clone();
        Box::pin(async move {
            tokio::time::sleep(disk.storage.delay()).await;
            disk.process.runnable().await;
            disk.is_building.store(true, Ordering::Relaxed);
            job();
            disk.is_building.store(false, Ordering::Relaxed);
        })
    }

    fn create_dir(&self, _dir: &Path) -> io::Result<()> {
        Ok(())
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        self.image(|image| {
            Ok(image.names.keys().filter(|path| path.parent() == Some(dir)).cloned().collect())
        })
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let is_received = !self.is_building.load(Ordering::Relaxed);
        let bytes: Arc<Mutex<FileState>> = Arc::default();
        self.image(|image| {
            image.names.insert(path.to_owned(), bytes.clone());
            if is_received {
                image.received.insert(path.to_owned())
            } else {
                image.received.remove(path)
            };
            Ok(())
        })?;
        Ok(Box::new(OpenFile { disk: self.clone(), bytes }))
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let bytes = self.image(|image| image.names.get(path).cloned().ok_or_else(absent))?;
        Ok(Box::new(OpenFile { disk: self.clone(), bytes }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.image(|image| {
            let bytes = image.names.remove(from).ok_or_else(absent)?;
            image.names.insert(to.to_owned(), bytes);
            let is_snapshot = to.extension().is_some_and(|extension| extension == "snapshot");
            if is_snapshot && image.received.remove(from) {
                self.storage.installed.fetch_add(1, Ordering::Relaxed);
            }
            Ok(())
        })
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.image(|image| image.names.remove(path).map(drop).ok_or_else(absent))
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.image(|image| {
            image.durable_names.retain(|path, _| path.parent() != Some(dir));
            let names = image.names.iter().filter(|(path, _)| path.parent() == Some(dir));
            image.durable_names.extend(names.map(|(path, bytes)| (path.clone(), bytes.clone())));
            Ok(())
        })
    }

    /// Reports unlimited space, because simulated disks are never full.
    fn room(&self, _dir: &Path) -> io::Result<DiskSpace> {
        Ok(DiskSpace { used: 0, left: u64::MAX })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event_log_and_determinism_digest::Story;
    use crate::simulated_host::faulty_network::{CrashKind, Latency, SimNetwork};

    const TABLE: Table = Table("records");

    fn start_process(storage: &Arc<Storage>) -> (NodeDisk, Arc<Process>) {
        let latency = Latency { usual_us: 100, late: 0, late_us: 200 };
        let story = Arc::new(Story::new(now(), false));
        let process = Arc::new(Process::new(
            0,
            Arc::new(SimNetwork::new(latency, (SeededRng::of(1, 1), story), vec![Arc::default()])),
        ));
        (NodeDisk::new(storage.clone(), process.clone()), process)
    }

    fn put(number: u8) -> Vec<Write> {
        vec![Write::Put { table: TABLE, key: vec![number], value: vec![number] }]
    }

    fn stored_keys(tables: &dyn Tables) -> Vec<u8> {
        let mut stored_keys = Vec::new();
        let mut note = |key: &[u8], _: &[u8]| {
            stored_keys.push(key[0]);
            Ok(ControlFlow::Continue(()))
        };
        tables.scan(TABLE, &[], &mut note).unwrap();
        stored_keys
    }

    #[test]
    fn a_crash_keeps_synced_writes_and_a_prefix_of_the_rest_and_a_dead_process_cannot_write() {
        let mut kept = BTreeSet::new();
        for seed in 0..40 {
            let storage = Arc::new(Storage::new(SeededRng::of(seed, 1), 100, Arc::default()));
            let (disk, process) = start_process(&storage);
            let tables = disk.open_database("/db".as_ref(), &[TABLE]).unwrap();
            tables.write(put(1), Durability::Unsynced).unwrap();
            tables.write(put(2), Durability::Synced).unwrap();
            tables.write(put(3), Durability::Unsynced).unwrap();
            tables.write(put(4), Durability::Unsynced).unwrap();
            process.end(CrashKind::Killed);
            storage.crash();
            assert!(tables.write(put(5), Durability::Synced).is_err());
            let (again, _) = start_process(&storage);
            kept.insert(stored_keys(&*again.open_database("/db".as_ref(), &[TABLE]).unwrap()));
        }
        assert_eq!(kept, BTreeSet::from([vec![1, 2], vec![1, 2, 3], vec![1, 2, 3, 4]]));
    }

    #[test]
    fn reclaiming_destroys_live_records_at_both_ends_and_a_crash_does_not_restore_them() {
        let storage = Arc::new(Storage::new(SeededRng::of(1, 1), 100, Arc::default()));
        let (disk, process) = start_process(&storage);
        let tables = disk.open_database("/db".as_ref(), &[TABLE]).unwrap();
        tables.write((1..=5).flat_map(put).collect(), Durability::Synced).unwrap();
        tables.reclaim(TABLE, &[2], &[4]).unwrap();
        assert_eq!(stored_keys(&*tables), [1, 5]);
        process.end(CrashKind::Killed);
        storage.crash();
        let (again, _) = start_process(&storage);
        assert_eq!(stored_keys(&*again.open_database("/db".as_ref(), &[TABLE]).unwrap()), [1, 5]);
    }

    #[test]
    fn a_file_name_is_durable_only_after_its_directory_is_synced() {
        let (mut has_lost, dir) = (false, Path::new("/node"));
        for seed in 0..20 {
            let storage = Arc::new(Storage::new(SeededRng::of(seed, 1), 100, Arc::default()));
            let (disk, process) = start_process(&storage);
            let (safe, unsafe_name) = (dir.join("safe"), dir.join("unsafe"));
            let mut file = disk.create(&safe).unwrap();
            file.append(b"content").unwrap();
            file.sync().unwrap();
            disk.sync_dir(dir).unwrap();
            disk.create(&unsafe_name).unwrap();
            process.end(CrashKind::Vanished);
            storage.crash();
            let (again, _) = start_process(&storage);
            assert_eq!(again.open(&safe).unwrap().read(0, 100).unwrap(), b"content");
            has_lost |= again.open(&unsafe_name).is_err();
        }
        assert!(has_lost, "no crash has lost a name that was not synced");
    }
}
