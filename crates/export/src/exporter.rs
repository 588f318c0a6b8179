//! The loop that reads records after a cursor, and delivers them with retries.

use crate::clickhouse::ClickHouse;
use crate::http_client::HttpClient;
use crate::otlp::Otlp;
use crate::s3::S3;
use crate::sink::{Batching, Payload, Sink};
use crate::webhook::Webhook;
use quorate_domain::{Clock, Name};
use quorate_records::{RequestRecord, Store};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const BACKOFF_MIN: Duration = Duration::from_millis(500);
const BACKOFF_MAX: Duration = Duration::from_secs(10);
/// The most records in memory. A segment is decoded once for all its batches.
const READ_MAX: usize = 16_384;
/// The records that are kept after a failure and sent again, to find out cheaply whether the target is back.
const PROBE_RECORDS: usize = 100;

/// Where an exporter delivers.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "each type has its own")]
pub enum Target {
    ClickHouse(ClickHouse),
    S3(S3),
    Webhook(Webhook),
    Otlp(Otlp),
}

/// Delivers one node's records to one target.
pub struct Exporter {
    name: Name,
    sink: Arc<dyn Sink>,
    store: Arc<Store>,
    clock: Arc<dyn Clock>,
    http: HttpClient,
    first_cursor: u64,
    /// The callers of [`Self::flush`]. While there are any, no record waits for its batch to fill.
    n_flushing: AtomicUsize,
}

impl Exporter {
    /// Creates an exporter. Its name identifies its cursor in the store.
    pub async fn new(name: Name, target: Target, store: Arc<Store>, clock: Arc<dyn Clock>) -> Arc<Self> {
        let sink: Arc<dyn Sink> = match target {
            Target::ClickHouse(sink) => Arc::new(sink),
            Target::S3(sink) => Arc::new(sink),
            Target::Webhook(sink) => Arc::new(sink),
            Target::Otlp(sink) => Arc::new(sink),
        };
        let (cursor_name, backfills) = (name.clone(), sink.batching().backfills);
        let first_cursor =
            store.blocking(move |store| store.start_exporter(cursor_name.as_str(), backfills)).await;
        let (http, n_flushing) = Default::default();
        Arc::new(Self { name, sink, store, clock, http, first_cursor, n_flushing })
    }

    /// Delivers records until the future is dropped.
    pub async fn run(self: Arc<Self>) {
        let Batching { records_max, linger, .. } = self.sink.batching();
        let (exporter, mut cursor) = (self.name.as_str(), self.first_cursor);
        let (mut due, mut backoff, mut probe) = (None, None::<Duration>, Vec::new());
        loop {
            let (backlog, now) = (self.backlog().await, self.clock.mono());
            due = (backlog > 0).then(|| due.unwrap_or(now.plus(linger)));
            let is_flushing = self.n_flushing.load(Ordering::Relaxed) > 0;
            if !due.is_some_and(|due| due <= now || is_flushing || backlog >= records_max as u64) {
                tokio::time::sleep(POLL_INTERVAL).await;
                continue;
            }
            match self.deliver_next(&mut cursor, &mut probe).await {
                Ok(n_records) => {
                    if backoff.take().is_some() {
                        tracing::info!(exporter, "the exporter delivers again");
                    }
                    // A backlog is worked off without lingering.
                    due = due.filter(|_| (n_records as u64) < backlog);
                    if n_records == 0 {
                        tokio::time::sleep(BACKOFF_MAX).await;
                    }
                }
                Err(error) => {
                    self.store.export_failed(exporter);
                    if backoff.is_none() {
                        tracing::warn!(exporter, error, "the exporter cannot deliver: retrying");
                    }
                    let pause = backoff.map_or(BACKOFF_MIN, |last| (last * 2).min(BACKOFF_MAX));
                    tokio::time::sleep(*backoff.insert(pause)).await;
                }
            }
        }
    }

    /// Waits until everything is delivered, which needs [`Self::run`] to be running.
    pub async fn flush(&self) {
        struct Flushing<'a>(&'a AtomicUsize);
        impl Drop for Flushing<'_> {
            fn drop(&mut self) {
                self.0.fetch_sub(1, Ordering::Relaxed);
            }
        }
        self.n_flushing.fetch_add(1, Ordering::Relaxed);
        let _flushing = Flushing(&self.n_flushing);
        while self.backlog().await > 0 {
            tokio::time::sleep(POLL_INTERVAL / 5).await;
        }
    }

    async fn backlog(&self) -> u64 {
        let name = self.name.clone();
        self.store.blocking(move |store| store.backlog(name.as_str())).await
    }

    /// Delivers the probe, or else the next records of the store. A failure leaves a new probe.
    async fn deliver_next(&self, cursor: &mut u64, probe: &mut Vec<RequestRecord>) -> Result<usize, String> {
        let (after, mut records) = (*cursor, std::mem::take(probe));
        if records.is_empty() {
            let read = self.store.blocking(move |store| store.read_after(after, READ_MAX)).await;
            records = read.map_err(|error| error.to_string())?;
        }
        let records = Arc::new(records);
        self.deliver(cursor, &records).await.inspect_err(|_| {
            probe.extend(records.iter().filter(|it| it.sequence > *cursor).take(PROBE_RECORDS).cloned());
        })
    }

    /// Delivers records, and moves the cursor with each batch. Returns their number.
    async fn deliver(&self, cursor: &mut u64, records: &Arc<Vec<RequestRecord>>) -> Result<usize, String> {
        let mut n_sent = 0;
        while n_sent < records.len() {
            let (all, sink) = (Arc::clone(records), Arc::clone(&self.sink));
            let (payload, n_records) =
                self.store.blocking(move |_| encode_batch(&*sink, &all[n_sent..])).await?;
            n_sent += n_records;
            let last = records[n_sent - 1].sequence;
            if !payload.body.is_empty() {
                self.sink.send(&self.http, payload, self.clock.wall()).await?;
            }
            let name = self.name.clone();
            self.store.blocking(move |store| store.export_succeeded(name.as_str(), last)).await;
            *cursor = last;
        }
        Ok(n_sent)
    }
}

/// Encodes as many of the first records as the target takes in one request. Returns the payload and their number.
fn encode_batch(sink: &dyn Sink, records: &[RequestRecord]) -> Result<(Payload, usize), String> {
    let Batching { records_max, bytes_max, .. } = sink.batching();
    let mut batch = &records[..records.len().min(records_max)];
    loop {
        let (first, last) = batch.first().zip(batch.last()).ok_or("an empty batch")?;
        let body = sink.encode(batch).map_err(|error| error.to_string())?;
        if body.len() <= bytes_max || batch.len() == 1 {
            let payload =
                Payload { body, first_id: first.id(), last_id: last.id(), first_at: first.ended_at };
            return Ok((payload, batch.len()));
        }
        batch = &batch[..(batch.len() / body.len().div_ceil(bytes_max)).max(1)];
    }
}
