//! The store as the rest of the node uses it. Only the `record` functions never wait for the disk.

use super::batch::Batch;
use super::body_frames::{Captured, Turn};
use super::checked_files::CheckedFiles;
use super::directory::Directory;
use super::file_names::{FileId, FileName};
use super::metrics::{Dropped, Metrics};
use super::queue::Queue;
use super::running_requests::{RunningRequest, RunningRequests};
use super::settings::Settings;
use super::writer::Writer;
use crate::record::{Bodies, Erasures, RequestRecord};
use futures_util::future::{Either, select};
use parking_lot::{Mutex, MutexGuard};
use quorate_domain::{Clock, NodeId, Span};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Notify;

/// How long a record waits in the queue, where a crash of the process loses it.
const WRITE_INTERVAL: Duration = Duration::from_millis(100);
const WRITES_PER_MAINTENANCE: u64 = 10;
/// Waiting records are built by the writer, or by the request that finds this many. Between two requests, the code
/// that builds one would leave the CPU's caches.
pub(super) const BUILD_BATCH: usize = 128;

type BuildRecord = Box<dyn FnOnce() -> RequestRecord + Send>;

/// The records of one node.
pub struct Store {
    pub(crate) node: u64,
    pub(crate) clock: Arc<dyn Clock>,
    pub(super) metrics: Metrics,
    spend_retention: Span,
    /// The records that are not built yet. Lock it after `queue`, so that none is ever in neither.
    unbuilt: Mutex<Vec<BuildRecord>>,
    queue: Arc<Mutex<Queue>>,
    /// Wakes the writer before the queue is full of bodies.
    filling: Notify,
    pub(super) writer: Mutex<Writer>,
    /// Locked last, and briefly.
    pub(super) erasures: Mutex<Option<Arc<Erasures>>>,
    /// Locked before the writer.
    pub(super) checked: Mutex<CheckedFiles>,
    /// Whether an erased person's request has ended since the last round of erasing.
    pub(super) has_late_records: AtomicBool,
    pub(super) running: RunningRequests,
}

/// The records at one moment, for reading without a lock.
pub(super) struct Snapshot {
    pub(super) directory: Directory,
    pub(super) unsealed: Vec<Arc<Batch>>,
}

impl Store {
    /// Opens the store in a directory, and recovers from a crash. Failures are logged, so that a node can still
    /// start on a full disk.
    #[must_use]
    pub fn open(
        root: &Path,
        node: NodeId,
        settings: Settings,
        clock: Arc<dyn Clock>,
        metrics: Metrics,
    ) -> Arc<Self> {
        let writer = Writer::open(root, node.get(), settings, Arc::clone(&clock), metrics.clone());
        Arc::new(Self {
            node: node.get(),
            clock,
            metrics,
            spend_retention: settings.spend_retention,
            unbuilt: Mutex::default(),
            queue: Arc::clone(&writer.queue),
            filling: Notify::new(),
            writer: Mutex::new(writer),
            erasures: Mutex::default(),
            checked: Mutex::default(),
            has_late_records: AtomicBool::new(false),
            running: RunningRequests::default(),
        })
    }

    /// Returns how long daily totals are kept.
    #[must_use]
    pub const fn spend_retention(&self) -> Span {
        self.spend_retention
    }

    /// Counts a request of a child key as running. `keys` has that key, its ancestors and its root.
    #[doc(hidden)]
    #[must_use]
    pub fn start_request(&self, keys: Arc<[u64]>) -> RunningRequest {
        self.running.add(keys)
    }

    /// Queues a record. If the queue is full, only its spend totals are kept.
    pub fn record(&self, record: RequestRecord) {
        self.record_with(|| record);
    }

    /// Queues the record that `build` returns. It is called later, together with others.
    pub fn record_with(&self, build: impl FnOnce() -> RequestRecord + Send + 'static) {
        let build = Box::new(build);
        let mut unbuilt = self.unbuilt.lock();
        unbuilt.push(build);
        if unbuilt.len() == BUILD_BATCH {
            drop(unbuilt);
            drop(self.complete_queue());
        }
    }

    /// Queues any number of records. It waits for the writer in between, so that the queue drops none.
    pub async fn record_all(self: &Arc<Self>, records: impl Iterator<Item = RequestRecord>) {
        const QUEUED_MAX: usize = 2_048;
        for (count, record) in (1_usize..).zip(records) {
            self.record(record);
            if count.is_multiple_of(QUEUED_MAX) {
                self.blocking(|store| drop(store.current())).await;
            }
        }
    }

    /// Locks the queue, after it has taken the unbuilt records.
    fn complete_queue(&self) -> MutexGuard<'_, Queue> {
        let mut queue = self.queue.lock();
        let unbuilt = std::mem::replace(&mut *self.unbuilt.lock(), Vec::with_capacity(BUILD_BATCH));
        let (erasures, mut n_dropped) = (self.erasures(), 0);
        for record in unbuilt.into_iter().map(|build| build()) {
            n_dropped += u64::from(!queue.push(&record));
            if erasures.as_ref().is_some_and(|erasures| erasures.is_late(&record)) {
                self.has_late_records.store(true, Ordering::Release);
            }
        }
        if n_dropped > 0 {
            self.metrics.dropped(Dropped::Record, n_dropped);
        }
        queue
    }

    pub(super) fn erasures(&self) -> Option<Arc<Erasures>> {
        self.erasures.lock().clone()
    }

    /// Queues the bodies of the record with this `bodies_id`, unless the queue is full.
    pub fn record_bodies(&self, id: u64, bodies: Bodies) {
        self.queue_bodies(id, Captured::Whole(bodies));
    }

    /// Does the same for a turn of a conversation, whose repeated parts are stored once. Earlier releases cannot
    /// read it. It is unstable.
    #[doc(hidden)]
    pub fn record_turn(&self, id: u64, turn: Turn) {
        self.queue_bodies(id, Captured::Turn(turn));
    }

    fn queue_bodies(&self, id: u64, bodies: Captured) {
        let mut queue = self.queue.lock();
        let (is_kept, is_filling) = (queue.push_bodies(id, bodies), queue.is_filling());
        drop(queue);
        if is_filling {
            self.filling.notify_one();
        }
        if !is_kept {
            self.metrics.dropped(Dropped::Bodies, 1);
        }
    }

    /// Queues the message of the record with this `provider_message_id`. It is kept as bodies are.
    pub fn record_provider_message(&self, id: u64, message: String) {
        self.record_bodies(id, Bodies { response: Some(message), ..Bodies::default() });
    }

    /// Writes what is queued, until the future is dropped.
    pub async fn run(self: Arc<Self>) {
        for round in 1..=u64::MAX {
            let mut interval = std::pin::pin!(tokio::time::sleep(WRITE_INTERVAL));
            while let Either::Right(_) = select(&mut interval, std::pin::pin!(self.filling.notified())).await
            {
                self.blocking(|store| drop(store.current())).await;
            }
            if round % WRITES_PER_MAINTENANCE == 0 {
                self.blocking(Self::maintain).await;
            } else if !self.complete_queue().is_empty() {
                self.blocking(|store| drop(store.current())).await;
            }
        }
    }

    /// Runs work that waits for the disk on a thread for such work.
    pub async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> T {
        let store = Arc::clone(self);
        match tokio::task::spawn_blocking(move || work(&store)).await.map_err(|error| error.try_into_panic())
        {
            Ok(result) => result,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The runtime is shutting down, and is about to drop this future.
            Err(Err(_cancelled)) => std::future::pending().await,
        }
    }

    /// Writes what is queued, and does the work that is due by time.
    pub fn maintain(&self) {
        self.current().maintain();
    }

    /// Makes everything so far durable, in Parquet files.
    pub fn flush(&self) {
        let mut writer = self.current();
        writer.seal();
        writer.checkpoint();
    }

    /// Locks the writer, after it has taken what is queued.
    pub(super) fn current(&self) -> MutexGuard<'_, Writer> {
        let mut writer = self.writer.lock();
        let mut locked = self.complete_queue();
        let successor = locked.successor();
        let queue = std::mem::replace(&mut *locked, successor);
        drop(locked);
        if !queue.is_empty() {
            writer.ingest(queue);
        }
        writer
    }

    pub(super) fn snapshot(&self) -> Snapshot {
        let writer = self.current();
        Snapshot { directory: writer.directory.clone(), unsealed: writer.unsealed.clone() }
    }

    /// Registers an exporter, and returns its cursor. A new one starts at the oldest record if it `backfills`.
    pub fn start_exporter(&self, name: &str, backfills: bool) -> u64 {
        self.metrics.export_failed(name, 0);
        let mut writer = self.writer.lock();
        writer.exporters.insert(name.to_owned());
        let start = if backfills { 0 } else { writer.next_sequence - 1 };
        let cursor = writer.cursors.get(name).copied().unwrap_or(start);
        writer.save_cursor(name, cursor);
        cursor
    }

    /// Notes that an exporter has delivered every record up to this sequence number.
    pub fn export_succeeded(&self, name: &str, sequence: u64) {
        self.writer.lock().save_cursor(name, sequence);
    }

    /// Counts a failed delivery.
    pub fn export_failed(&self, name: &str) {
        self.metrics.export_failed(name, 1);
    }

    /// Returns the number of records that an exporter has yet to deliver.
    #[must_use]
    pub fn backlog(&self, exporter: &str) -> u64 {
        self.current().backlog(exporter)
    }

    /// Returns this node's next records after a sequence number, at most `limit`. Damaged segments are skipped.
    ///
    /// # Errors
    /// A segment cannot be read now.
    pub fn read_after(&self, cursor: u64, limit: usize) -> io::Result<Vec<RequestRecord>> {
        let mut records = self.stored_after(cursor, limit)?;
        if let Some(erasures) = self.erasures() {
            let latest_us = erasures.latest().millis().saturating_mul(1_000);
            records.iter_mut().filter(|it| it.started_us() < latest_us).for_each(|it| _ = erasures.apply(it));
        }
        Ok(records)
    }

    fn stored_after(&self, cursor: u64, limit: usize) -> io::Result<Vec<RequestRecord>> {
        let Snapshot { directory, unsealed } = self.snapshot();
        for segment in directory.own_segments().filter(|segment| segment.last_sequence > cursor) {
            match directory.open_parquet(FileId::own(FileName::Segment(segment))) {
                Ok(file) => {
                    let numbers = file.read_fields::<RequestRecord>(|field| field == "sequence")?;
                    let first = numbers.partition_point(|record| record.sequence <= cursor);
                    return file.read_rows(&(first..numbers.len()).take(limit).collect::<Vec<_>>());
                }
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) if error.kind() == ErrorKind::InvalidData => {
                    tracing::error!(%error, records = segment.n_records, "an exporter skips damaged records");
                }
                Err(error) => return Err(error),
            }
        }
        let batches = unsealed.iter().filter(|batch| batch.last_sequence > cursor);
        Ok(batches.flat_map(|batch| batch.decode()).filter(|it| it.sequence > cursor).take(limit).collect())
    }
}
