//! The queue in front of a database's single writer thread. The [`Disk`] provides the thread, and
//! `host/write_batching.rs` holds its work.

use super::Database;
use crate::host::write_batching::{Change, Done, WriterMessage, WriterWork};
use crate::host::write_stall_timer::WriteTimer;
use crate::host::{Disk, Write, WriterHandle};
use crate::metrics::SyncMetrics;
use crate::store_error::StoreError;
use crossbeam::channel::Sender;
use std::sync::{Arc, OnceLock};
use tokio::sync::{Semaphore, oneshot};

/// The capacity of the queue. A change can hold a thousand entries, so a longer queue would add no
/// throughput.
const QUEUE_MAX: usize = 1_024;

/// A handle on a database's writer thread.
#[derive(Debug)]
pub(crate) struct Writer {
    queue: Sender<WriterMessage>,
    slots: Arc<Semaphore>,
    failure: Arc<OnceLock<String>>,
    write_timer: WriteTimer,
    thread: Box<dyn WriterHandle>,
}

impl Writer {
    /// Starts the thread.
    pub(crate) fn start(
        disk: &dyn Disk,
        name: &str,
        database: &Database,
        metrics: SyncMetrics,
    ) -> Result<Self, StoreError> {
        // The channel holds one message more than there are slots, so that `Stop` always fits.
        let (queue, messages) = crossbeam::channel::bounded(QUEUE_MAX + 1);
        let failure = Arc::new(OnceLock::new());
        let (dir, tables) = (&database.dir, database.raw.clone());
        let write_timer = WriteTimer::default();
        let (failed, timer) = (failure.clone(), write_timer.clone());
        let work = WriterWork { messages, tables, metrics, failure: failed, write_timer: timer };
        let thread = disk.start_writer(name, work).map_err(|error| StoreError::from_io(dir, &error))?;
        let slots = Arc::new(Semaphore::new(QUEUE_MAX));
        Ok(Self { queue, slots, failure, write_timer, thread })
    }

    /// Queues a change. Waits for queue capacity, but not for the disk.
    pub(crate) async fn submit(&self, change: Change) -> Result<(), StoreError> {
        self.check()?;
        let slot = self.slots.clone().acquire_owned().await.map_err(|_| stopped())?;
        self.queue
            .try_send(WriterMessage::Write(change, slot))
            .map_err(|_| self.check().err().unwrap_or_else(stopped))?;
        self.thread.wake();
        Ok(())
    }

    /// Applies `writes` and waits until they are durable.
    pub(crate) async fn write(&self, writes: Vec<Write>) -> Result<(), StoreError> {
        let entries = writes.len() as u64;
        let (sender, reply) = oneshot::channel();
        self.submit(Change { writes, done: Done::Reply { entries, sender } }).await?;
        reply.await.unwrap_or_else(|_| Err(stopped()))
    }

    /// Returns the timer of the write in progress.
    pub(crate) fn write_timer(&self) -> &WriteTimer {
        &self.write_timer
    }

    /// Fails if an earlier write failed.
    pub(crate) fn check(&self) -> Result<(), StoreError> {
        match self.failure.get() {
            Some(cause) => Err(StoreError::Stopped { cause: cause.clone() }),
            None => Ok(()),
        }
    }

    /// Makes the next writes fail, as a full disk would.
    #[cfg(test)]
    pub(crate) fn fail(&self, cause: &str) {
        self.failure.get_or_init(|| cause.to_owned());
    }

    /// Flushes queued writes and stops the thread. Blocks until it has ended.
    pub(crate) fn stop(&self) {
        self.slots.close();
        let _ = self.queue.try_send(WriterMessage::Stop);
        self.thread.finish();
    }
}

/// Stops the thread, so that the files are closed as soon as the last handle is dropped.
impl Drop for Writer {
    fn drop(&mut self) {
        self.stop();
    }
}

fn stopped() -> StoreError {
    StoreError::Stopped { cause: "the node is stopping".to_owned() }
}
