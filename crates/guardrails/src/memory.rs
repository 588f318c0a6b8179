//! Remembers what screening has found in the parts of requests, so that a turn costs what is new in it.
//!
//! A key is a part's keyed hash, with the salt of what was looked for. Only positions and labels are kept, never
//! text, and the result is the same on a node that has not seen the conversation.

use crate::tape::Found;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Four keys each, which makes 4 MiB.
const ROWS: usize = 1 << 17;
/// The entries take at most twice this.
const GENERATION_BYTES_MAX: usize = 2 << 20;
/// What an entry takes beside its findings, in a map that is half full.
const ENTRY_BYTES: usize = 2 * size_of::<(u128, Entry)>() + 32;

/// The salt of the fact that a service has changed a part.
const CHANGED: u128 = u128::MAX;

/// The outcomes of recently screened parts, in at most 8 MiB.
pub struct Memory {
    /// The keys without findings, which are most. A new one may displace any other in its row.
    keys: Box<[[AtomicU64; 4]]>,
    entries: Mutex<Generations>,
}

/// How an external service has changed a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Each time to the part with this hash.
    Fixed(u64),
    /// Not the same way each time, so the outcome depends on other parts.
    Varying,
}

#[derive(Clone)]
enum Entry {
    Findings(Arc<[Found]>),
    Change(Change),
}

impl Entry {
    fn bytes(&self) -> usize {
        ENTRY_BYTES + if let Self::Findings(found) = self { size_of_val(&**found) } else { 0 }
    }
}

/// When the newer generation is full, it replaces the older. An entry that is used moves to the newer.
#[derive(Default)]
struct Generations {
    newer: HashMap<u128, Entry>,
    newer_bytes: usize,
    older: HashMap<u128, Entry>,
}

impl Generations {
    /// Returns the entries that are displaced, for the caller to free after it has released the lock.
    fn insert(&mut self, key: u128, entry: Entry) -> Option<HashMap<u128, Entry>> {
        let oldest = (self.newer_bytes + entry.bytes() > GENERATION_BYTES_MAX).then(|| {
            self.newer_bytes = 0;
            std::mem::replace(&mut self.older, std::mem::take(&mut self.newer))
        });
        self.newer_bytes += entry.bytes();
        self.newer.insert(key, entry);
        oldest
    }
}

impl Default for Memory {
    fn default() -> Self {
        Self { keys: (0..ROWS).map(|_| Default::default()).collect(), entries: Mutex::default() }
    }
}

impl Memory {
    /// Forgets all parts.
    pub fn clear(&self) {
        self.keys.as_flattened().iter().for_each(|slot| slot.store(0, Relaxed));
        let _dropped_after_the_lock = std::mem::take(&mut *self.entries.lock());
    }

    /// Returns whether a key was added, and has not been displaced.
    #[must_use]
    pub fn contains(&self, key: u128) -> bool {
        let (row, tag) = self.place_of(key);
        row.iter().any(|slot| slot.load(Relaxed) == tag)
    }

    /// Notes a fact about a part, such as that nothing was found in it.
    pub fn add(&self, key: u128) {
        let (row, tag) = self.place_of(key);
        let free = row.iter().find(|slot| [0, tag].contains(&slot.load(Relaxed)));
        free.unwrap_or(&row[(key >> 126) as usize]).store(tag, Relaxed);
    }

    /// No tag is 0, which marks a free slot.
    fn place_of(&self, key: u128) -> (&[AtomicU64; 4], u64) {
        (&self.keys[(key >> u64::BITS) as usize % ROWS], key as u64 | 1)
    }

    /// Returns how a service has changed a part, unless that has been displaced.
    ///
    /// Entries are displaced long before keys are. A part without its entry counts as varying, because its context
    /// may still count as passed, and the service may find nothing in the part alone.
    #[must_use]
    pub fn change(&self, key: u128) -> Option<Change> {
        // The key is written after the entry and read before it, so an entry that is being added is not taken for lost.
        let was_changed = self.contains(key ^ CHANGED);
        if let Some(Entry::Change(change)) = self.entry(key) {
            self.add(key ^ CHANGED);
            return Some(change);
        }
        was_changed.then_some(Change::Varying).inspect(|it| self.set_change(key, *it))
    }

    /// Notes a change, and undoes [`Self::add`], so that the part is unknown once the change is displaced.
    pub fn set_change(&self, key: u128, change: Change) {
        let (row, tag) = self.place_of(key);
        row.iter().filter(|slot| slot.load(Relaxed) == tag).for_each(|slot| slot.store(0, Relaxed));
        self.insert(key, Entry::Change(change));
        self.add(key ^ CHANGED);
    }

    pub(crate) fn findings(&self, key: u128) -> Option<Arc<[Found]>> {
        if let Entry::Findings(found) = self.entry(key)? { Some(found) } else { None }
    }

    pub(crate) fn add_findings(&self, key: u128, found: Arc<[Found]>) {
        self.insert(key, Entry::Findings(found));
    }

    fn entry(&self, key: u128) -> Option<Entry> {
        let mut generations = self.entries.lock();
        if let Some(entry) = generations.newer.get(&key) {
            return Some(entry.clone());
        }
        let entry = generations.older.remove(&key)?;
        let oldest = generations.insert(key, entry.clone());
        drop((generations, oldest));
        Some(entry)
    }

    fn insert(&self, key: u128, entry: Entry) {
        // One part must not displace the findings of all others.
        if entry.bytes() <= GENERATION_BYTES_MAX / 16 {
            let _dropped_after_the_lock = self.entries.lock().insert(key, entry);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::detector::scan::Match;

    #[test]
    fn findings_stay_within_their_limit_and_those_in_use_are_kept() {
        let one = Found { text: 0, rule: 0, found: Match { range: 0..1, label: None } };
        let (memory, found): (_, Arc<[Found]>) = (Memory::default(), vec![one; 20].into());
        for key in 0..20_000 {
            memory.add_findings(key, Arc::clone(&found));
            assert!(memory.findings(0).is_some());
        }
        let n_kept = Arc::strong_count(&found) - 1;
        assert!(n_kept * size_of_val(&*found) <= 2 * GENERATION_BYTES_MAX && memory.findings(1).is_none());
        memory.clear();
        assert_eq!(Arc::strong_count(&found), 1);
    }

    #[test]
    fn a_part_whose_change_is_displaced_counts_as_varying_and_not_as_passed() {
        let memory = Memory::default();
        memory.add(0);
        memory.set_change(0, Change::Fixed(1));
        (1..50_000).for_each(|key| memory.add_findings(key, Arc::default()));
        assert_eq!((memory.change(0), memory.contains(0)), (Some(Change::Varying), false));
        memory.keys.as_flattened().iter().for_each(|slot| slot.store(0, Relaxed));
        assert_eq!(memory.change(0), Some(Change::Varying));
    }

    #[test]
    fn a_change_stays_fixed_while_another_thread_adds_or_moves_it() {
        let (memory, newest) = (Memory::default(), AtomicU64::new(0));
        let key = |number: u64| u128::from(number) << u64::BITS;
        // The second of these is in the older generation for part of the time.
        let read = |number: u64| [number, number.saturating_sub(5_000)].map(|it| memory.change(key(it)));
        let (n_keys, mut seen) = (100_000, Vec::new());
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while let number = newest.load(Relaxed)
                    && number < n_keys
                {
                    read(number);
                }
            });
            for number in 1..=n_keys {
                newest.store(number, Relaxed);
                memory.set_change(key(number), Change::Fixed(1));
                seen.extend(read(number));
            }
        });
        assert!(!seen.contains(&Some(Change::Varying)));
    }
}
