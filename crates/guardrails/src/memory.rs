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
/// The findings take at most twice this.
const GENERATION_BYTES_MAX: usize = 2 << 20;
/// What an entry takes beside its findings, in a map that is half full.
const ENTRY_BYTES: usize = 96;

/// The outcomes of recently screened parts, in at most 8 MiB.
pub struct Memory {
    /// The keys without findings, which are most. A new one may displace any other in its row.
    keys: Box<[[AtomicU64; 4]]>,
    findings: Mutex<Generations>,
}

/// When the newer generation is full, it replaces the older. An entry that is used moves to the newer.
#[derive(Default)]
struct Generations {
    newer: HashMap<u128, Arc<[Found]>>,
    newer_bytes: usize,
    older: HashMap<u128, Arc<[Found]>>,
}

impl Default for Memory {
    fn default() -> Self {
        Self { keys: (0..ROWS).map(|_| Default::default()).collect(), findings: Mutex::default() }
    }
}

impl Memory {
    /// Forgets all parts.
    pub fn clear(&self) {
        self.keys.as_flattened().iter().for_each(|slot| slot.store(0, Relaxed));
        let _dropped_after_the_lock = std::mem::take(&mut *self.findings.lock());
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

    pub(crate) fn findings(&self, key: u128) -> Option<Arc<[Found]>> {
        let mut generations = self.findings.lock();
        if let Some(found) = generations.newer.get(&key) {
            return Some(Arc::clone(found));
        }
        let found = generations.older.remove(&key)?;
        drop(generations);
        self.add_findings(key, Arc::clone(&found));
        Some(found)
    }

    pub(crate) fn add_findings(&self, key: u128, found: Arc<[Found]>) {
        let bytes = ENTRY_BYTES + size_of_val(&*found);
        // One part must not displace the findings of all others.
        if bytes > GENERATION_BYTES_MAX / 16 {
            return;
        }
        let mut generations = self.findings.lock();
        let oldest = (generations.newer_bytes + bytes > GENERATION_BYTES_MAX).then(|| {
            let older = std::mem::take(&mut generations.newer);
            std::mem::replace(&mut *generations, Generations { older, ..Generations::default() })
        });
        generations.newer.insert(key, found);
        generations.newer_bytes += bytes;
        drop((generations, oldest));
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
}
