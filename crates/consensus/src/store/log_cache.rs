//! A cache of the newest log entries, so that replicating and applying seldom read the disk.

use crate::raft_types;
use std::collections::VecDeque;
use std::ops::Range;

/// Above this size or number, the oldest entries are evicted. A small entry takes several times its size.
const BYTES_MAX: usize = 8 << 20;
const ENTRIES_MAX: usize = 4_096;

/// Consecutive entries that end with the last entry of the log.
#[derive(Debug, Default)]
pub(super) struct LogCache {
    entries: VecDeque<CachedEntry>,
    bytes: usize,
    /// The index of the log's first entry, whether cached or not.
    oldest: u64,
    last: Option<raft_types::LogId>,
}

#[derive(Debug)]
struct CachedEntry {
    entry: raft_types::Entry,
    bytes: usize,
}

impl LogCache {
    /// Returns the id of the log's last entry, whether cached or not.
    pub(super) const fn last(&self) -> Option<raft_types::LogId> {
        self.last
    }

    /// Returns the index of the log's first entry, whether cached or not. It is meaningless while the log is
    /// empty.
    pub(super) const fn oldest(&self) -> u64 {
        self.oldest
    }

    /// Returns the index of the first cached entry.
    pub(super) fn first_index(&self) -> Option<u64> {
        self.entries.front().map(|item| item.entry.log_id.index)
    }

    /// Adds the next entry. If the cache is too large, evicts the oldest entries up to index `durable`.
    pub(super) fn push(&mut self, entry: raft_types::Entry, bytes: usize, durable: u64) {
        if self.last.is_none() {
            self.oldest = entry.log_id.index;
        }
        self.last = Some(entry.log_id);
        self.bytes += bytes;
        self.entries.push_back(CachedEntry { entry, bytes });
        while (self.bytes > BYTES_MAX || self.entries.len() > ENTRIES_MAX)
            && self.first_index().is_some_and(|first| first <= durable)
        {
            self.pop_front();
        }
    }

    /// Drops the entries after `last`, which becomes the last entry.
    pub(super) fn truncate(&mut self, last: Option<raft_types::LogId>) {
        while self.entries.back().is_some_and(|item| last.is_none_or(|id| item.entry.log_id.index > id.index))
        {
            let removed = self.entries.pop_back();
            self.bytes -= removed.map_or(0, |item| item.bytes);
        }
        let unchanged = |id: &raft_types::LogId| self.last.is_none_or(|ours| id.index >= ours.index);
        if !last.as_ref().is_some_and(unchanged) {
            self.last = last.filter(|id| id.index >= self.oldest);
        }
    }

    /// Drops the entries up to index `upto`.
    pub(super) fn purge(&mut self, upto: u64) {
        while self.first_index().is_some_and(|first| first <= upto) {
            self.pop_front();
        }
        self.oldest = self.oldest.max(upto + 1);
        if self.last.is_some_and(|last| last.index <= upto) {
            self.last = None;
        }
    }

    /// Returns the cached entries in `range`, with their sizes.
    pub(super) fn range(&self, range: Range<u64>) -> impl Iterator<Item = (&raft_types::Entry, usize)> {
        let first = self.first_index().unwrap_or(u64::MAX);
        let skip = usize::try_from(range.start.saturating_sub(first)).unwrap_or(usize::MAX);
        self.entries
            .iter()
            .skip(skip)
            .take_while(move |item| item.entry.log_id.index < range.end)
            .map(|item| (&item.entry, item.bytes))
    }

    fn pop_front(&mut self) {
        let removed = self.entries.pop_front();
        self.bytes -= removed.map_or(0, |item| item.bytes);
    }
}
