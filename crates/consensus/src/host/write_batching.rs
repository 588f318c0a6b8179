//! The work of a database's writer thread: takes all queued changes, writes them as one batch, syncs once and
//! then notifies the callers in order.

use super::database_traits::{Durability, Tables, Write};
use super::write_stall_timer::WriteTimer;
use crate::metrics::SyncMetrics;
use crate::raft_types;
use crate::store_error::StoreError;
use crossbeam::channel::Receiver;
use openraft::storage::IOFlushed;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use tokio::sync::{OwnedSemaphorePermit, oneshot};

/// The size at which a batch is full, so that its first caller does not wait for many megabytes queued after
/// it.
const BATCH_BYTES: usize = 8 << 20;

/// The party to notify when a change is durable.
pub(crate) enum Done {
    /// None. The change needs no fsync of its own, and a crash may lose it.
    Unsynced,
    /// openraft. The log's durable index is raised too.
    Flushed { callback: IOFlushed<raft_types::Types>, entries: u64, last: u64, durable: Arc<AtomicU64> },
    /// A waiting caller.
    Reply { entries: u64, sender: oneshot::Sender<Result<(), StoreError>> },
}

/// Writes that are applied atomically, and the party to notify.
pub(crate) struct Change {
    pub(crate) writes: Vec<Write>,
    pub(crate) done: Done,
}

pub(crate) enum WriterMessage {
    Write(Change, OwnedSemaphorePermit),
    Stop,
}

/// The writer's end of a database's write queue. A [`Disk`](crate::host::Disk) runs it on a thread or task of
/// its choice.
pub struct WriterWork {
    pub(crate) messages: Receiver<WriterMessage>,
    pub(crate) tables: Arc<dyn Tables>,
    pub(crate) metrics: SyncMetrics,
    pub(crate) failure: Arc<OnceLock<String>>,
    pub(crate) write_timer: WriteTimer,
}

/// Queued changes that are written together.
pub struct QueuedBatch {
    changes: Vec<(Change, OwnedSemaphorePermit)>,
    is_last: bool,
}

impl WriterWork {
    /// Writes batches until it receives the stop message. Blocks.
    pub fn run(self) {
        let mut is_last = false;
        while !is_last && let Ok(first) = self.messages.recv() {
            is_last = self.write(self.collect(first));
        }
    }

    /// Takes the next batch from the queue, if there is one.
    #[must_use]
    pub fn take(&self) -> Option<QueuedBatch> {
        Some(self.collect(self.messages.try_recv().ok()?))
    }

    /// Writes a batch, and then notifies its callers in order. Returns whether the writer must stop. May
    /// block.
    pub fn write(&self, queued: QueuedBatch) -> bool {
        let (changes, slots): (Vec<_>, Vec<_>) = queued.changes.into_iter().unzip();
        let (batch, dones) = batch(changes);
        let result = match self.failure.get() {
            Some(cause) => Err(cause.clone()),
            None => self.commit(batch, &dones),
        };
        drop(slots);
        for done in dones {
            done.notify(result.as_ref().err());
        }
        queued.is_last
    }

    /// Takes queued changes until the batch is full.
    fn collect(&self, first: WriterMessage) -> QueuedBatch {
        let mut queued = QueuedBatch { changes: Vec::new(), is_last: false };
        let mut next = Some(first);
        let mut bytes = 0;
        while let Some(message) = next {
            match message {
                WriterMessage::Stop => {
                    queued.is_last = true;
                    break;
                }
                WriterMessage::Write(change, slot) => {
                    bytes += change.writes.iter().map(Write::bytes).sum::<usize>();
                    queued.changes.push((change, slot));
                }
            }
            next = if bytes < BATCH_BYTES { self.messages.try_recv().ok() } else { None };
        }
        queued
    }

    /// Writes a batch, and records a failure so that nothing is written after it. The disk's content is
    /// unknown then, because fsync may report a loss once and succeed the next time.
    fn commit(&self, batch: Vec<Write>, dones: &[Done]) -> Result<(), String> {
        let entries: u64 = dones.iter().map(Done::entries).sum();
        let sync = dones.iter().any(|done| !matches!(done, Done::Unsynced));
        let durability = if sync { Durability::Synced } else { Durability::Unsynced };
        let timer = self.metrics.start();
        self.write_timer.begin(timer);
        let written = self.tables.write(batch, durability);
        self.write_timer.end();
        if sync {
            self.metrics.synced(timer, entries);
        }
        written.map_err(|error| {
            let cause = error.to_string();
            tracing::error!(%cause, "a write to the disk failed; the node stops");
            self.failure.get_or_init(|| cause).clone()
        })
    }
}

fn batch(changes: Vec<Change>) -> (Vec<Write>, Vec<Done>) {
    let mut batch = Vec::new();
    let mut dones = Vec::with_capacity(changes.len());
    for change in changes {
        batch.extend(change.writes);
        dones.push(change.done);
    }
    (batch, dones)
}

impl std::fmt::Debug for WriterWork {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("WriterWork").field("tables", &self.tables).finish_non_exhaustive()
    }
}

impl std::fmt::Debug for QueuedBatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("QueuedBatch").field("changes", &self.changes.len()).finish_non_exhaustive()
    }
}

impl Write {
    fn bytes(&self) -> usize {
        match self {
            Self::Put { key, value, .. } => key.len() + value.len(),
            Self::Delete { key, .. } => key.len(),
            Self::DeleteRange { from, to, .. } => from.len() + to.len(),
        }
    }
}

impl Done {
    const fn entries(&self) -> u64 {
        match self {
            Self::Unsynced => 0,
            Self::Flushed { entries, .. } | Self::Reply { entries, .. } => *entries,
        }
    }

    fn notify(self, failure: Option<&String>) {
        let result = || failure.map_or(Ok(()), |cause| Err(StoreError::Stopped { cause: cause.clone() }));
        match self {
            Self::Unsynced => {}
            Self::Flushed { callback, last, durable, .. } => {
                if failure.is_none() {
                    durable.fetch_max(last, Ordering::Release);
                }
                callback.io_completed(result().map_err(io::Error::from));
            }
            Self::Reply { sender, .. } => {
                let _ = sender.send(result());
            }
        }
    }
}
