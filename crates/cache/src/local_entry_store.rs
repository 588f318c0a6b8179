//! The part of the cache that this node owns: entries and semantic indexes within one budget of bytes, and claims.

use crate::entry::{Entry, Freshness, Key};
use crate::protocol::{BATCH_BYTES, Reply, Request, ReviewedLesson};
use crate::semantic::{Advice, Calibration, Index};
use moka::ops::compute::Op;
use moka::policy::EvictionPolicy;
use parking_lot::Mutex;
use quorate_catalog::CacheOrigin;
use quorate_domain::{MonoTime, Span};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A claim lapses unless its node renews it, so the requests that wait for a dead node go on.
pub(crate) const CLAIM_TTL: Span = Span::from_millis(3_000);
/// An index outlives its entries, because what it has learned is expensive.
const INDEX_TTL: Duration = Duration::from_secs(7 * 86_400);

type IsPurged<'a> = &'a dyn Fn(&CacheOrigin) -> bool;

#[derive(Clone)]
enum Value {
    Entry(Entry),
    /// With its size and its time to live when it was last inserted.
    Index(Arc<Mutex<Index>>, usize, Duration),
}

struct Expiry;

pub(crate) struct Shard {
    values: moka::sync::Cache<Key, Value>,
    /// The node that is filling each entry, and until when.
    claims: Mutex<HashMap<Key, (u64, MonoTime)>>,
    /// The partitions whose calibrations have changed since they were saved.
    unsaved: Mutex<HashSet<Key>>,
    bytes_max: u64,
    /// The bytes inserted since moka last evicted.
    unswept: AtomicU64,
}

impl Value {
    fn bytes(&self) -> usize {
        match self {
            Self::Entry(entry) => entry.bytes(),
            Self::Index(_, bytes, _) => *bytes,
        }
    }

    fn ttl(&self) -> Duration {
        match self {
            Self::Entry(entry) => entry.head.ttl.into(),
            Self::Index(.., ttl) => *ttl,
        }
    }
}

impl moka::Expiry<Key, Value> for Expiry {
    fn expire_after_create(&self, _: &Key, value: &Value, _: std::time::Instant) -> Option<Duration> {
        Some(value.ttl())
    }

    fn expire_after_update(
        &self,
        _: &Key,
        value: &Value,
        _: std::time::Instant,
        _: Option<Duration>,
    ) -> Option<Duration> {
        Some(value.ttl())
    }
}

impl Shard {
    pub(crate) fn new(bytes_max: u64) -> Self {
        let values = moka::sync::Cache::builder()
            .max_capacity(bytes_max)
            .weigher(|_, value: &Value| u32::try_from(value.bytes()).unwrap_or(u32::MAX))
            // The default policy may refuse a new entry, for which other requests are waiting.
            .eviction_policy(EvictionPolicy::lru())
            .expire_after(Expiry)
            .build();
        let (claims, unsaved, unswept) = Default::default();
        Self { values, claims, unsaved, bytes_max, unswept }
    }

    /// Executes a request of the node `from`.
    pub(crate) fn execute(
        &self,
        (from, now): (u64, MonoTime),
        (request, entries): (Request, Vec<Entry>),
        is_purged: IsPurged<'_>,
    ) -> (Reply, Vec<Entry>) {
        let get =
            |key, freshness| self.get(key, freshness, now).filter(|entry| !is_purged(&entry.head.origin));
        match request {
            Request::GetOrClaim(key, freshness) => {
                // A put stores before it releases, so under this lock a filled entry is never claimed again.
                let mut claims = self.claims.lock();
                if let Some(entry) = get(key, freshness) {
                    return (Reply::Found(vec![true]), vec![entry]);
                }
                if claims.get(&key).is_some_and(|(node, until)| *node != from && now < *until) {
                    return (Reply::Busy, Vec::new());
                }
                claims.insert(key, (from, now.plus(CLAIM_TTL)));
                return (Reply::Claimed, Vec::new());
            }
            Request::Get(keys, freshness) => {
                let (mut found, mut entries, mut bytes) = (Vec::new(), Vec::new(), 0);
                for entry in keys.into_iter().map(|key| get(key, freshness)) {
                    found.push(entry.is_some());
                    bytes += entry.as_ref().map_or(0, Entry::bytes);
                    entries.extend(entry);
                    if bytes >= BATCH_BYTES {
                        break;
                    }
                }
                return (Reply::Found(found), entries);
            }
            Request::Search(partition, probe, rule) => {
                let advice = self.index(partition).map(|index| index.lock().search(&probe, rule, now));
                return (Reply::Advice(advice.unwrap_or(Advice::Miss)), Vec::new());
            }
            Request::Put(keys) => {
                for (key, entry) in keys.into_iter().zip(entries) {
                    self.insert(key, Value::Entry(entry));
                    self.release(key, from);
                }
            }
            Request::Renew(keys) => {
                let mut claims = self.claims.lock();
                for key in keys {
                    let own = claims.get_mut(&key).filter(|(node, _)| *node == from);
                    own.into_iter().for_each(|(_, until)| *until = now.plus(CLAIM_TTL));
                }
            }
            Request::Release(key) => self.release(key, from),
            Request::Learn(partition, lesson) => self.learn(partition, *lesson, now),
        }
        (Reply::Done, Vec::new())
    }

    pub(crate) fn get(&self, key: Key, freshness: Freshness, now: MonoTime) -> Option<Entry> {
        let Value::Entry(entry) = self.values.get(&key)? else { return None };
        entry.is_fresh(freshness, now).then_some(entry)
    }

    fn index(&self, partition: Key) -> Option<Arc<Mutex<Index>>> {
        if let Value::Index(index, ..) = self.values.get(&partition)? { Some(index) } else { None }
    }

    fn new_index(&self, partition: Key) -> Index {
        // One index must leave room for the responses that it points to.
        Index::new(partition.short(), usize::try_from(self.bytes_max / 4).unwrap_or(usize::MAX))
    }

    fn learn(&self, partition: Key, ReviewedLesson { lesson, review }: ReviewedLesson, now: MonoTime) {
        let new = || Value::Index(Arc::new(Mutex::new(self.new_index(partition))), 0, INDEX_TTL);
        let Value::Index(index, bytes_before, _) = self.values.get_with(partition, new) else { return };
        let (bytes, is_trained) = {
            let mut index = index.lock();
            index.learn_reviewed(lesson, review, now);
            (index.bytes(), index.calibration.is_trained())
        };
        self.values.insert(partition, Value::Index(index, bytes, INDEX_TTL));
        self.count_growth(bytes.saturating_sub(bytes_before));
        if is_trained {
            self.unsaved.lock().insert(partition);
        }
    }

    /// Returns the encoded calibrations that have changed since the last call.
    pub(crate) fn take_unsaved(&self) -> impl Iterator<Item = (Key, Vec<u8>)> {
        let partitions = std::mem::take(&mut *self.unsaved.lock());
        partitions.into_iter().filter_map(|key| Some((key, self.index(key)?.lock().calibration.to_bytes())))
    }

    /// Creates an index without questions from a calibration of this age, unless that has expired.
    pub(crate) fn restore(&self, partition: Key, calibration: Calibration, age: Span) {
        let Some(ttl) = INDEX_TTL.checked_sub(age.into()) else { return };
        let mut index = self.new_index(partition);
        index.calibration = calibration;
        let bytes = index.bytes();
        self.insert(partition, Value::Index(Arc::new(Mutex::new(index)), bytes, ttl));
    }

    pub(crate) fn contains(&self, key: Key) -> bool {
        self.values.contains_key(&key)
    }

    fn insert(&self, key: Key, value: Value) {
        let bytes = value.bytes();
        // Unlike `insert`, this takes the key's lock, which `remove_purged` relies on.
        self.values.entry(key).and_upsert_with(|_| value);
        self.count_growth(bytes);
    }

    /// moka evicts after a number of writes, whatever their size, which would let large entries overshoot.
    fn count_growth(&self, bytes: usize) {
        if self.unswept.fetch_add(bytes as u64, Ordering::Relaxed) + bytes as u64 > self.bytes_max / 128 {
            self.unswept.store(0, Ordering::Relaxed);
            self.values.run_pending_tasks();
        }
    }

    fn release(&self, key: Key, from: u64) {
        let mut claims = self.claims.lock();
        if claims.get(&key).is_some_and(|(node, _)| *node == from) {
            claims.remove(&key);
        }
    }

    /// Frees what has expired.
    pub(crate) fn sweep(&self, now: MonoTime) {
        self.claims.lock().retain(|_, (_, until)| now < *until);
        self.values.run_pending_tasks();
    }

    /// Frees the entries that a purge has invalidated, and their questions. Takes time in proportion to the cache.
    pub(crate) fn drop_purged(&self, is_purged: IsPurged<'_>) {
        for (key, value) in &self.values {
            match value {
                Value::Entry(entry) if is_purged(&entry.head.origin) => self.remove_purged(*key, is_purged),
                Value::Entry(_) => {}
                Value::Index(index, ..) => index.lock().forget(is_purged),
            }
        }
    }

    /// Checks the entry again under its key's lock, because a request may have replaced it with a valid one.
    fn remove_purged(&self, key: Key, is_purged: IsPurged<'_>) {
        self.values.entry(key).and_compute_with(|current| match current.map(moka::Entry::into_value) {
            Some(Value::Entry(entry)) if is_purged(&entry.head.origin) => Op::Remove,
            Some(Value::Entry(_) | Value::Index(..)) | None => Op::Nop,
        });
    }

    /// Returns the number of entries and indexes, and their bytes.
    pub(crate) fn size(&self) -> (u64, u64) {
        (self.values.entry_count(), self.values.weighted_size())
    }
}
