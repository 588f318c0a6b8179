//! Takes queued records to the disk: spool, segments, totals and retention.
//!
//! No failure here reaches a request. It is logged and counted, and the writer goes on.

use super::batch::{Batch, encode_unnumbered};
use super::bodies::OpenFile;
use super::body_frames::Captured;
use super::directory::{self, Directory, ignore_missing};
use super::export_cursors::{self, TOTALS};
use super::file_names::{BodiesFile, FileId, FileName, Segment};
use super::metrics::{Dropped, Metrics, ModelMetrics};
use super::pending_spend_totals::PendingTotals;
use super::queue::{HalfHourSums, Queue};
use super::retention::{self, Candidate, Room};
use super::settings::Settings;
use crate::format::{decode_rows, frames, spool_to_parquet};
use crate::record::RequestRecord;
use crate::spend::{HALF_HOUR_MS, Period};
use parking_lot::Mutex;
use quorate_domain::{Clock, LogTime, MonoTime, Span};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use std::{fs, io, thread};

const SPOOL: &str = "spool";
/// The spool is sealed at this many records, this many bytes or this age. It is also held in memory.
pub(super) const SEGMENT_RECORDS: usize = 16_384;
const SEGMENT_BYTES: usize = 32 << 20;
const SEGMENT_AGE: Span = Span::from_millis(15 * 60_000);
/// How often the queued bodies are written while a segment is encoded.
const BODIES_INTERVAL: Duration = Duration::from_millis(10);
/// The least time between two checkpoints. Large totals wait longer, to bound the cost of rewriting them.
const CHECKPOINT_INTERVAL_MS: u64 = 5_000;
const CHECKPOINT_ROWS_PER_MS: u64 = 2;
const FAILURE_LOG_INTERVAL: Span = Span::from_millis(60_000);

pub(super) struct Writer {
    /// Lock it after the writer.
    pub(super) queue: Arc<Mutex<Queue>>,
    pub(super) directory: Directory,
    /// The records in the spool, in the order of their sequence numbers.
    pub(super) unsealed: Vec<Arc<Batch>>,
    pub(super) totals: PendingTotals,
    pub(super) room: Room,
    pub(super) next_sequence: u64,
    /// The cursors on the disk.
    pub(super) cursors: BTreeMap<String, u64>,
    /// The exporters that this run of the node has.
    pub(super) exporters: BTreeSet<String>,
    /// The nodes that have left the cluster.
    pub(super) removed: BTreeSet<u64>,
    /// The ids of the bodies that this run has erased. Some may still arrive.
    pub(super) erased_bodies: foldhash::HashSet<u64>,
    node: u64,
    settings: Settings,
    clock: Arc<dyn Clock>,
    metrics: Metrics,
    by_model: ModelMetrics,
    bodies_file: Option<OpenFile>,
    /// The buffers of the last segment. New memory would cost page faults.
    spare_buffers: Vec<Vec<u8>>,
    /// The number of records in the spool, and their bytes.
    spool_size: (usize, usize),
    seal_at: MonoTime,
    checkpoint_at: MonoTime,
    log_failure_at: MonoTime,
}

impl Writer {
    /// Opens a directory, and recovers what the last run left in its spool.
    pub(super) fn open(
        root: &Path,
        node: u64,
        settings: Settings,
        clock: Arc<dyn Clock>,
        metrics: Metrics,
    ) -> Self {
        let mut writer = Self {
            queue: Arc::default(),
            directory: Directory::empty(root, metrics.damaged_bytes.clone()),
            unsealed: Vec::new(),
            totals: PendingTotals::default(),
            room: Room::RecordsAndBodies,
            // A machine crash loses records that were already exported. Starting from the time never reuses
            // their numbers, as no node writes a record every microsecond.
            next_sequence: clock.wall().millis() * 1_000,
            cursors: BTreeMap::new(),
            exporters: BTreeSet::new(),
            removed: BTreeSet::new(),
            erased_bodies: foldhash::HashSet::default(),
            by_model: ModelMetrics::new(metrics.clone(), settings),
            node,
            settings,
            clock,
            metrics,
            bodies_file: None,
            spare_buffers: Vec::new(),
            spool_size: (0, 0),
            seal_at: MonoTime::NEVER,
            checkpoint_at: MonoTime::default(),
            log_failure_at: MonoTime::default(),
        };
        let scanned = writer.directory.scan();
        writer.check("list its files", scanned);
        let cursors = export_cursors::load(&writer.directory);
        writer.cursors = writer.check("read its cursors", cursors).unwrap_or_default();
        writer.recover();
        writer.apply_retention();
        writer
    }

    fn recover(&mut self) {
        let sealed_to = self.directory.own_segments().last().map_or(0, |segment| segment.last_sequence);
        let mut spooled = self.read_spool();
        // A crash may have come between sealing the spool and deleting it.
        spooled.retain(|record| record.sequence > sealed_to && record.node == self.node);
        let totals_to = self.cursors.get(TOTALS).copied().unwrap_or(0);
        let segments: Vec<_> =
            self.directory.own_segments().filter(|it| it.last_sequence > totals_to).collect();
        for segment in segments {
            let file = self.directory.open_parquet(FileId::own(FileName::Segment(segment)));
            let records = self.check("read a segment", file.and_then(|file| file.read_fields(|_| true)));
            self.replay(&records.unwrap_or_default(), totals_to);
        }
        self.replay(&spooled, totals_to);
        let versions =
            self.directory.spend_files().filter(|file| file.node == self.node).map(|file| file.version);
        let used = versions.chain(self.cursors.values().copied()).chain(spooled.last().map(|it| it.sequence));
        self.next_sequence = self.next_sequence.max(used.fold(sealed_to, u64::max) + 1);
        let mut batch = Batch::default();
        for record in &spooled {
            let mut row = Vec::new();
            encode_unnumbered(record, &mut row);
            batch.push((record.node, record.sequence), record.ended_at, &row);
        }
        self.unsealed.extend((batch.n_records > 0).then(|| Arc::new(batch)));
        self.seal();
        self.checkpoint();
        self.totals.since_min = self.next_sequence;
    }

    /// Adds the records after the last checkpoint to the totals.
    fn replay(&mut self, records: &[RequestRecord], totals_to: u64) {
        let unsaved = records.iter().filter(|record| record.sequence > totals_to);
        unsaved.for_each(|record| self.totals.replay(record, &self.directory));
    }

    fn read_spool(&mut self) -> Vec<RequestRecord> {
        let bytes = ignore_missing(fs::read(self.directory.path(SPOOL)));
        let bytes = self.check("read its spool", bytes).unwrap_or_default();
        let found = frames(&bytes);
        let (mut records, mut damaged_bytes) = (Vec::new(), found.damaged_bytes);
        for payload in found.payloads {
            match decode_rows(payload) {
                Some(rows) => records.extend(rows),
                None => damaged_bytes += payload.len(),
            }
        }
        if damaged_bytes > 0 {
            self.metrics.damaged_bytes.inc_by(damaged_bytes as u64);
            tracing::warn!(
                damaged_bytes,
                recovered = records.len(),
                "the spool of records is damaged: skipping that part"
            );
        }
        records
    }

    /// Takes everything in a queue.
    pub(super) fn ingest(&mut self, mut queue: Queue) {
        let (first_sequence, n_records) = (self.next_sequence, queue.rows().len() as u64);
        self.next_sequence += n_records;
        // The queue overflows only when it holds records, so each batch of totals has a new version.
        queue.half_hours.iter().for_each(|(half_hour, sums)| self.add_totals(*half_hour, sums));
        self.write_bodies(queue.take_bodies());
        if self.room < Room::Records {
            return self.metrics.dropped(Dropped::Record, n_records);
        }
        let mut rows = (first_sequence..).zip(queue.rows()).peekable();
        while rows.peek().is_some() {
            let n_rows = SEGMENT_RECORDS - self.spool_size.0;
            let unnumbered = rows.clone().take(n_rows).map(|(_, (_, row))| row);
            let mut batch = Batch::with_room_for(unnumbered, &mut self.spare_buffers);
            for (sequence, (ended_at, row)) in rows.by_ref().take(n_rows) {
                batch.push((self.node, sequence), ended_at, row);
            }
            self.spool(batch);
        }
    }

    fn write_bodies(&mut self, mut bodies: Vec<(u64, Captured)>) {
        bodies.retain(|(id, _)| !self.erased_bodies.contains(id));
        if self.room < Room::RecordsAndBodies {
            self.metrics.dropped(Dropped::Bodies, bodies.len() as u64);
        } else if !bodies.is_empty() {
            let next =
                (BodiesFile { node: self.node, opened: self.clock.wall() }, self.settings.body_bytes_max);
            let appended = super::bodies::append(&mut self.directory, &mut self.bodies_file, next, &bodies);
            if self.check("write bodies", appended).is_none() {
                self.metrics.dropped(Dropped::Bodies, bodies.len() as u64);
            }
        }
    }

    /// Makes the next bodies begin a new file.
    pub(super) fn close_bodies_file(&mut self) {
        self.bodies_file = None;
    }

    fn add_totals(&mut self, half_hour: u64, sums: &HalfHourSums) {
        let mut totals = sums.charges.clone();
        for (key, (amounts, timings)) in &sums.by_key {
            totals.add_spend(key.clone(), amounts);
            self.by_model.count(key, amounts);
            self.by_model.time(key, timings);
        }
        let at = LogTime::from_millis(half_hour * HALF_HOUR_MS);
        for period in Period::containing(at) {
            self.totals.add(period, at, &totals, self.next_sequence - 1);
        }
    }

    fn spool(&mut self, batch: Batch) {
        // If this fails, the records are still sealed from memory.
        self.check("write its spool", directory::append(&self.directory.path(SPOOL), &batch.bytes));
        self.metrics.written.inc_by(batch.n_records as u64);
        self.spool_size = (self.spool_size.0 + batch.n_records, self.spool_size.1 + batch.bytes.len());
        self.unsealed.push(Arc::new(batch));
        self.seal_at = self.seal_at.min(self.clock.mono().plus(SEGMENT_AGE));
        if self.spool_size.0 >= SEGMENT_RECORDS || self.spool_size.1 >= SEGMENT_BYTES {
            self.seal();
        }
    }

    /// Turns the spool into a segment.
    pub(super) fn seal(&mut self) {
        let batches = std::mem::take(&mut self.unsealed);
        (self.spool_size, self.seal_at) = ((0, 0), MonoTime::NEVER);
        let n_records = batches.iter().map(|batch| batch.n_records as u64).sum();
        let written = self.write_segment(&batches, n_records);
        if self.check("seal its spool", written).is_none() {
            self.metrics.dropped(Dropped::Record, n_records);
            // Nothing else on the disk holds their totals.
            self.checkpoint();
        }
        self.spare_buffers =
            batches.into_iter().filter_map(Arc::into_inner).map(|batch| batch.bytes).collect();
        self.check("delete its spool", ignore_missing(fs::remove_file(self.directory.path(SPOOL))));
    }

    fn write_segment(&mut self, batches: &[Arc<Batch>], n_records: u64) -> io::Result<()> {
        let (Some(first), Some(last)) = (batches.first(), batches.last()) else { return Ok(()) };
        let bytes = self.encode_segment(batches)?;
        let segment = Segment {
            node: self.node,
            first_sequence: first.first_sequence,
            last_sequence: last.last_sequence,
            oldest: batches.iter().map(|batch| batch.oldest).fold(first.oldest, Ord::min),
            newest: batches.iter().map(|batch| batch.newest).fold(first.newest, Ord::max),
            n_records,
            checksum: crc32fast::hash(&bytes),
        };
        self.directory.write(FileId::own(FileName::Segment(segment)), &bytes)
    }

    /// Encodes on another thread, and writes the queued bodies meanwhile. Encoding gives way to requests, so on a
    /// busy core it takes long enough for bodies to fill their queue.
    fn encode_segment(&mut self, batches: &[Arc<Batch>]) -> io::Result<Vec<u8>> {
        let rows: Vec<_> = batches.iter().flat_map(|batch| batch.rows()).collect();
        let encode = || spool_to_parquet::<RequestRecord>(&rows);
        let (sender, encoded) = mpsc::channel();
        thread::scope(|scope| {
            let encoder = thread::Builder::new().name("seal-records".to_owned());
            if encoder.spawn_scoped(scope, move || drop(sender.send(encode()))).is_err() {
                // A process at its limit of threads must not lose the records.
                return encode();
            }
            loop {
                let bodies = self.queue.lock().take_bodies();
                self.write_bodies(bodies);
                match encoded.recv_timeout(BODIES_INTERVAL) {
                    Err(RecvTimeoutError::Timeout) => {}
                    ended => return ended.map_err(io::Error::other)?,
                }
            }
        })
    }

    /// Writes the pending totals to their files.
    pub(super) fn checkpoint(&mut self) {
        if self.totals.is_empty() {
            return;
        }
        let written = self.totals.checkpoint(&mut self.directory, self.node);
        let mut interval_ms = CHECKPOINT_INTERVAL_MS;
        if let Some(n_rows) = self.check("write spend totals", written) {
            self.save_cursor(TOTALS, self.next_sequence - 1);
            interval_ms = interval_ms.max(n_rows as u64 / CHECKPOINT_ROWS_PER_MS);
        }
        self.checkpoint_at = self.clock.mono().plus(Span::from_millis(interval_ms));
    }

    pub(super) fn save_cursor(&mut self, name: &str, sequence: u64) {
        self.cursors.insert(name.to_owned(), sequence);
        self.check("write a cursor", export_cursors::save(&self.directory, name, sequence));
    }

    /// Does the work that is due by time.
    pub(super) fn maintain(&mut self) {
        let now = self.clock.mono();
        if now >= self.seal_at {
            self.seal();
        }
        if now >= self.checkpoint_at {
            self.checkpoint();
        }
        self.apply_retention();
        self.exporters.iter().for_each(|name| self.metrics.set_export_backlog(name, self.backlog(name)));
    }

    /// Returns the number of records after an exporter's cursor.
    pub(super) fn backlog(&self, exporter: &str) -> u64 {
        let cursor = self.cursors.get(exporter).copied().unwrap_or(0);
        let sealed = self.directory.own_segments().map(|segment| records_after(segment, cursor));
        let unsealed =
            self.unsealed.iter().map(|it| it.last_sequence.saturating_sub(cursor).min(it.n_records as u64));
        sealed.chain(unsealed).sum()
    }

    fn apply_retention(&mut self) {
        let space = self.directory.disk_space();
        let Some(space) = self.check("measure its disk", space) else { return };
        let is_spare = |file: FileId| file.inherited_from.is_some_and(|node| !self.removed.contains(&node));
        let files =
            self.directory.files().map(|(file, bytes)| Candidate { file, bytes, is_spare: is_spare(file) });
        let plan = retention::plan(files.collect(), &self.settings, self.clock.wall(), space);
        for evicted in &plan.evicted {
            tracing::warn!(file = %evicted.file.path().display(), "the disk is short of space: deleting old records");
            let segment = evicted.file.segment().filter(|_| !evicted.is_spare);
            self.metrics.dropped(Dropped::Record, segment.map_or(0, |segment| segment.n_records));
        }
        plan.expired
            .into_iter()
            .chain(plan.evicted.iter().map(|it| it.file))
            .for_each(|file| self.delete(file));
        if std::mem::replace(&mut self.room, plan.room) != plan.room {
            match plan.room {
                Room::OnlyTotals => tracing::warn!("the disk is short of space: keeping only spend totals"),
                Room::Records => tracing::warn!("the disk is short of space: keeping records without bodies"),
                Room::RecordsAndBodies => tracing::info!("the disk has space for records and bodies again"),
            }
        }
        let mut sums = [("records", 0), ("bodies", 0), ("totals", 0)];
        for (file, bytes) in self.directory.files() {
            sums[usize::from(file.bodies().is_some()) + 2 * usize::from(file.spend().is_some())].1 += bytes;
        }
        sums.into_iter().for_each(|(what, bytes)| self.metrics.set_stored_bytes(what, bytes));
    }

    pub(super) fn delete(&mut self, file: FileId) {
        if let Some(segment) = file.segment().filter(|_| file.inherited_from.is_none()) {
            let slowest = self.exporters.iter().filter_map(|name| self.cursors.get(name)).min();
            self.metrics
                .dropped(Dropped::Unexported, slowest.map_or(0, |cursor| records_after(segment, *cursor)));
        }
        let removed = self.directory.remove(file);
        self.check("delete a file", removed);
    }

    /// Counts a failure, and logs at most one a minute.
    fn check<T>(&mut self, action: &str, result: io::Result<T>) -> Option<T> {
        let (error, now) = match result {
            Ok(value) => return Some(value),
            Err(error) => (error, self.clock.mono()),
        };
        self.metrics.write_errors.inc();
        if now >= self.log_failure_at {
            self.log_failure_at = now.plus(FAILURE_LOG_INTERVAL);
            tracing::error!(%error, "the record store cannot {action}");
        }
        None
    }
}

fn records_after(segment: Segment, cursor: u64) -> u64 {
    segment.last_sequence.saturating_sub(cursor).min(segment.n_records)
}
