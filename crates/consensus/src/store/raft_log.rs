//! Implements openraft's log storage: the entries, the vote, and the committed and purged positions.

use super::log_cache::LogCache;
use super::open_database_format_and_key_layout::raise_format;
use super::track_node_restarts_in_log::{LoggedStart, NodeStarts};
use super::{Database, Keyspace, LOG, META, Writer};
use crate::codec::{self, EntryV1, Kind, LogIdV1, VoteV1};
use crate::host::write_batching::{Change, Done};
use crate::host::write_stall_timer::WriteTimer;
use crate::host::{Disk, Write};
use crate::metrics::SyncMetrics;
use crate::raft_types::{self, Types};
use crate::store_error::StoreError;
use openraft::EntryPayload;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use parking_lot::RwLock;
use quorate_domain::{MonoTime, NodeId, Span};
use quorate_membership::StorageId;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, ControlFlow, Range, RangeBounds};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const PURPOSE: &str = "raft log";

pub(super) const VOTE: u8 = 1;
pub(super) const COMMITTED: u8 = 2;
pub(super) const PURGED: u8 = 3;

/// The size at which one append to a follower is full, so that it meets its deadline on a slow link.
const READ_BYTES: usize = 1 << 20;

/// The time that an election may take after a vote, in syncs. The voters, the winner and its followers sync in
/// turn, and openraft then holds back all messages of a leader that was so slow to start, for five election timeouts.
const ELECTION_SYNCS: u32 = 6;
/// The limit on that time, unless as many election timeouts are longer.
const ELECTION_WAIT_MAX: Duration = Duration::from_secs(5);

/// A cheap handle on the log.
#[derive(Clone, Debug)]
pub(crate) struct LogStore(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    /// `None` once the log is closed.
    database: RwLock<Option<Arc<Database>>>,
    keys: Keyspace,
    writer: Writer,
    metrics: SyncMetrics,
    /// The index of the last entry known to be durable.
    durable: Arc<AtomicU64>,
    cached: RwLock<Cached>,
}

/// Frequently read data, as it will be on disk after the queued writes.
#[derive(Debug, Default)]
struct Cached {
    /// Changes only once the vote is durable, and before openraft acts on it.
    vote: Option<raft_types::Vote>,
    /// How long that vote took to sync.
    vote_sync: Duration,
    /// When that vote became durable.
    voted_at: MonoTime,
    /// The shorter of the last two votes' syncs.
    usual_sync: Duration,
    committed: Option<raft_types::LogId>,
    purged: Option<raft_types::LogId>,
    tail: LogCache,
    starts: NodeStarts,
}

/// Returns the time that an election may take after a vote.
pub(super) fn election_wait(sync: Duration, election_max: Duration) -> Duration {
    (sync * ELECTION_SYNCS).min(ELECTION_WAIT_MAX.max(election_max * ELECTION_SYNCS))
}

/// Returns the cluster level that a release must know to decode the entry. Only a finalized cluster proposes
/// one.
fn level_of(entry: &raft_types::Entry) -> u32 {
    let EntryPayload::Normal(batch) = &entry.payload else { return 1 };
    batch.proposals.iter().map(|proposal| proposal.command.level()).max().unwrap_or(1)
}

impl LogStore {
    /// Opens or creates the log in `dir` and reads its newest entries.
    pub(crate) fn open(disk: &dyn Disk, dir: &Path, metrics: SyncMetrics) -> Result<Self, StoreError> {
        let database = Arc::new(Database::open(disk, dir, PURPOSE, &[LOG, META])?);
        let keys = Keyspace::default();
        let cached = Cached::load(&database, keys)?;
        let durable = Arc::new(AtomicU64::new(cached.tail.last().map_or(0, |last| last.index)));
        let writer = Writer::start(disk, "raft-log", &database, metrics.clone())?;
        let (database, cached) = (RwLock::new(Some(database)), RwLock::new(cached));
        Ok(Self(Arc::new(Shared { database, keys, writer, metrics, durable, cached })))
    }

    /// Flushes queued writes and closes the files. Blocks. Reads from the disk fail afterwards.
    pub(crate) fn close(&self) {
        self.0.writer.stop();
        self.0.database.write().take();
    }

    fn database(&self) -> Result<Arc<Database>, StoreError> {
        let stopped = || StoreError::Stopped { cause: "the node is stopping".to_owned() };
        self.0.database.read().clone().ok_or_else(stopped)
    }

    /// Returns the index of the last entry, whether durable or queued, or 0 if there is none.
    pub(crate) fn last_index(&self) -> u64 {
        let cached = self.0.cached.read();
        cached.tail.last().or(cached.purged).map_or(0, |last| last.index)
    }

    /// Returns whether the stored vote is for `leader`. If so, this node has neither voted for a later leader nor
    /// acknowledged its entries (G3). This never waits for the disk.
    pub(crate) fn has_voted_for(&self, leader: raft_types::LeaderId) -> bool {
        self.0.cached.read().vote.is_some_and(|vote| vote.leader_id == leader)
    }

    /// Returns whether votes are synced so slowly that the last one's election may still be running. The node
    /// then neither requests nor grants a pre-vote, or each election would be overtaken by the next.
    pub(crate) fn awaits_election(&self, election_max: Duration) -> bool {
        let cached = self.0.cached.read();
        self.0.metrics.start()
            < cached.voted_at.plus(Span::of(election_wait(cached.usual_sync, election_max)))
    }

    /// Returns the latest start of `node` in the log, committed or not, that follows the `known` storage id
    /// and start count.
    pub(crate) fn latest_start(&self, node: NodeId, known: Option<(StorageId, u64)>) -> Option<LoggedStart> {
        self.0.cached.read().starts.latest(node, known)
    }

    /// Makes the queued writes durable, so that a restart applies at least what is applied now.
    pub(crate) async fn sync(&self) -> Result<(), StoreError> {
        self.0.writer.write(Vec::new()).await
    }

    /// Returns the timer of the write in progress.
    pub(crate) fn write_timer(&self) -> &WriteTimer {
        self.0.writer.write_timer()
    }

    /// Frees the disk space of all removed entries. Blocks.
    pub(crate) fn compact(&self) -> Result<(), StoreError> {
        let database = self.database()?;
        [LOG, META].into_iter().try_for_each(|table| database.raw.compact(table))
    }

    /// Returns the id of the last purged entry.
    pub(crate) fn purged(&self) -> Option<raft_types::LogId> {
        self.0.cached.read().purged
    }

    /// Fails if this start created the log. A node that has started before may have lost votes and
    /// acknowledged entries with it.
    pub(crate) fn require_existing(&self) -> Result<(), StoreError> {
        let database = self.database()?;
        if database.is_new {
            let cause = "it is empty, although this node has started before".to_owned();
            return Err(StoreError::Corrupt { dir: database.dir.clone(), cause });
        }
        Ok(())
    }

    /// Fails if the log has entries. Without an identity, the node cannot know which node wrote them.
    pub(crate) fn require_empty(&self) -> Result<(), StoreError> {
        if self.last_index() > 0 {
            let cause = "it has a log, but the file `identity` beside it is missing".to_owned();
            return Err(StoreError::Corrupt { dir: self.database()?.dir.clone(), cause });
        }
        Ok(())
    }

    /// Fails if an earlier write failed.
    pub(crate) fn check(&self) -> Result<(), StoreError> {
        self.0.writer.check()
    }

    /// Makes the next writes fail, as a full disk would.
    #[cfg(test)]
    pub(crate) fn fail(&self, cause: &str) {
        self.0.writer.fail(cause);
    }

    fn put_meta<T: Serialize>(&self, tag: u8, kind: Kind, record: &T) -> Write {
        Write::Put { table: META, key: self.0.keys.tag(tag), value: codec::encode(kind, record) }
    }

    /// Returns the part of `range` that is in the log.
    fn present(&self, range: &impl RangeBounds<u64>) -> Range<u64> {
        let cached = self.0.cached.read();
        let first = cached.tail.oldest();
        let end = cached.tail.last().map_or(first, |last| last.index + 1);
        let from = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index + 1,
            Bound::Unbounded => 0,
        };
        let upto = match range.end_bound() {
            Bound::Included(index) => index.saturating_add(1),
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        from.max(first)..upto.min(end)
    }

    /// Reads consecutive entries, from the cache where possible. Stops after `bytes_max`, but returns at
    /// least one entry of a non-empty range.
    fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<raft_types::Entry>, StoreError> {
        let mut entries = Vec::new();
        let mut bytes = 0;
        // Hold the lock throughout. An entry that left the cache in between would leave a gap.
        let cached = self.0.cached.read();
        let kept_from = cached.tail.first_index().unwrap_or(u64::MAX);
        for index in range.start..range.end.min(kept_from) {
            if bytes >= bytes_max {
                return Ok(entries);
            }
            let (entry, size) = self.read_from_disk(index)?;
            bytes += size;
            entries.push(entry);
        }
        let next = range.start + entries.len() as u64;
        for (entry, size) in cached.tail.range(next..range.end) {
            if bytes >= bytes_max {
                break;
            }
            bytes += size;
            entries.push(entry.clone());
        }
        Ok(entries)
    }

    fn read_from_disk(&self, index: u64) -> Result<(raft_types::Entry, usize), StoreError> {
        let database = self.database()?;
        let Some(bytes) = database.get(LOG, &self.0.keys.at(index))? else {
            let cause = format!("entry {index} is missing");
            return Err(StoreError::Corrupt { dir: database.dir.clone(), cause });
        };
        Ok((decode_entry(&database, index, &bytes)?, bytes.len()))
    }
}

impl Cached {
    fn load(database: &Database, keys: Keyspace) -> Result<Self, StoreError> {
        let vote: Option<VoteV1> = read_meta(database, keys, VOTE, Kind::Vote)?;
        let committed: Option<LogIdV1> = read_meta(database, keys, COMMITTED, Kind::LogId)?;
        let purged: Option<LogIdV1> = read_meta(database, keys, PURGED, Kind::LogId)?;
        let mut cached = Self {
            vote: vote.map(Into::into),
            vote_sync: Duration::ZERO,
            voted_at: MonoTime::default(),
            usual_sync: Duration::ZERO,
            committed: committed.map(Into::into),
            purged: purged.map(Into::into),
            tail: LogCache::default(),
            starts: NodeStarts::default(),
        };
        // A gap or a damaged entry must be found before the node votes on the basis of this log.
        scan_entries(database, cached.purged, |entry, bytes| {
            cached.starts.record(&entry);
            cached.tail.push(entry, bytes, u64::MAX);
        })?;
        Ok(cached)
    }
}

/// Visits each entry after `purged` with its stored size. Fails on a gap or a damaged entry.
pub(super) fn scan_entries(
    database: &Database,
    purged: Option<raft_types::LogId>,
    mut visit: impl FnMut(raft_types::Entry, usize),
) -> Result<(), StoreError> {
    let keys = Keyspace::default();
    let mut expected = purged.map(|purged| purged.index + 1);
    database.raw.scan(LOG, &keys.at(expected.unwrap_or(0)), &mut |key, bytes| {
        let Some(index) = keys.index_of(key) else { return Ok(ControlFlow::Break(())) };
        if let Some(expected) = expected.filter(|expected| index != *expected) {
            let cause = format!("found entry {index} where entry {expected} was expected");
            return Err(StoreError::Corrupt { dir: database.dir.clone(), cause });
        }
        visit(decode_entry(database, index, bytes)?, bytes.len());
        expected = Some(index + 1);
        Ok(ControlFlow::Continue(()))
    })
}

fn decode_entry(database: &Database, index: u64, bytes: &[u8]) -> Result<raft_types::Entry, StoreError> {
    let corrupt = |cause: String| StoreError::Corrupt { dir: database.dir.clone(), cause };
    let stored: EntryV1 =
        codec::decode(Kind::Entry, bytes).map_err(|error| StoreError::from_codec(&database.dir, &error))?;
    let entry = raft_types::Entry::try_from(stored).map_err(|error| corrupt(error.to_string()))?;
    if entry.log_id.index == index {
        Ok(entry)
    } else {
        Err(corrupt(format!("entry {} is stored as entry {index}", entry.log_id.index)))
    }
}

pub(super) fn read_meta<T: DeserializeOwned>(
    database: &Database,
    keys: Keyspace,
    tag: u8,
    kind: Kind,
) -> Result<Option<T>, StoreError> {
    let Some(bytes) = database.get(META, &keys.tag(tag))? else { return Ok(None) };
    codec::decode(kind, &bytes).map(Some).map_err(|error| StoreError::from_codec(&database.dir, &error))
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: RB,
    ) -> Result<Vec<raft_types::Entry>, io::Error> {
        Ok(self.read(self.present(&range), usize::MAX)?)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<raft_types::Entry>, io::Error> {
        Ok(self.read(self.present(&(start..end)), READ_BYTES)?)
    }

    async fn read_vote(&mut self) -> Result<Option<raft_types::Vote>, io::Error> {
        Ok(self.0.cached.read().vote)
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, io::Error> {
        let cached = self.0.cached.read();
        Ok(LogState { last_purged_log_id: cached.purged, last_log_id: cached.tail.last().or(cached.purged) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &raft_types::Vote) -> Result<(), io::Error> {
        let started = self.0.metrics.start();
        self.0.writer.write(vec![self.put_meta(VOTE, Kind::Vote, &VoteV1::from(vote))]).await?;
        let (now, mut cached) = (self.0.metrics.start(), self.0.cached.write());
        cached.vote = Some(*vote);
        // One slow sync may be a stall that is over now, so only the second in a row delays elections.
        let sync = now.since(started);
        cached.usual_sync = sync.min(cached.vote_sync);
        cached.vote_sync = sync;
        cached.voted_at = now;
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<raft_types::LogId>) -> Result<(), io::Error> {
        let write = match &committed {
            Some(id) => self.put_meta(COMMITTED, Kind::LogId, &LogIdV1::from(id)),
            None => Write::Delete { table: META, key: self.0.keys.tag(COMMITTED) },
        };
        self.0.cached.write().committed = committed;
        Ok(self.0.writer.submit(Change { writes: vec![write], done: Done::Unsynced }).await?)
    }

    async fn read_committed(&mut self) -> Result<Option<raft_types::LogId>, io::Error> {
        Ok(self.0.cached.read().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = raft_types::Entry> + Send,
        I::IntoIter: Send,
    {
        let mut writes = Vec::new();
        let durable = self.0.durable.load(Ordering::Acquire);
        let mut level = 1;
        for entry in entries {
            level = level.max(level_of(&entry));
            let value = codec::encode(Kind::Entry, &EntryV1::from(&entry));
            let key = self.0.keys.at(entry.log_id.index);
            let mut cached = self.0.cached.write();
            cached.starts.record(&entry);
            cached.tail.push(entry, value.len(), durable);
            writes.push(Write::Put { table: LOG, key, value });
        }
        let last = self.0.cached.read().tail.last().map_or(0, |last| last.index);
        let (entries, durable) = (writes.len() as u64, self.0.durable.clone());
        let done = Done::Flushed { callback, entries, last, durable };
        writes.extend(raise_format(&*self.database()?, level, PURPOSE));
        Ok(self.0.writer.submit(Change { writes, done }).await?)
    }

    async fn truncate_after(&mut self, last: Option<raft_types::LogId>) -> Result<(), io::Error> {
        let (first, end) = {
            let mut cached = self.0.cached.write();
            let end = cached.tail.last().map_or(0, |id| id.index + 1);
            let first = last.map_or(cached.tail.oldest(), |id| id.index + 1);
            cached.tail.truncate(last);
            cached.starts.truncate(last.map(|id| id.index));
            (first, end)
        };
        let gone = (first..end).map(|index| Write::Delete { table: LOG, key: self.0.keys.at(index) });
        self.0.writer.write(gone.collect()).await?;
        // Lower the index only now, when all appends from before the truncation have raised it.
        self.0.durable.fetch_min(first.saturating_sub(1), Ordering::AcqRel);
        Ok(())
    }

    async fn purge(&mut self, upto: raft_types::LogId) -> Result<(), io::Error> {
        let keys = self.0.keys;
        let from = {
            let mut cached = self.0.cached.write();
            let from = cached.purged.map_or(0, |purged| purged.index + 1);
            cached.purged = Some(upto);
            cached.tail.purge(upto.index);
            cached.starts.purge(upto.index);
            from
        };
        let record = self.put_meta(PURGED, Kind::LogId, &LogIdV1::from(&upto));
        let gone = Write::DeleteRange { table: LOG, from: keys.at(from), to: keys.at(upto.index + 1) };
        self.0.writer.write(vec![record, gone]).await?;
        // `reclaim` includes its end, so it gets the last purged key, not the first kept one.
        Ok(self.database()?.raw.reclaim(LOG, &keys.at(from), &keys.at(upto.index))?)
    }
}
