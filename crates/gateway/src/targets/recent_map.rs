//! A map of bounded size that forgets the entries that were written longest ago.

use std::collections::HashMap;
use std::hash::Hash;

/// Keeps at least the last `N` entries, and at most twice as many.
#[derive(Debug)]
pub(crate) struct RecentMap<K, V, const N: usize> {
    /// When it is full, it replaces `previous`.
    current: HashMap<K, V>,
    previous: HashMap<K, V>,
}

impl<K: Eq + Hash, V, const N: usize> RecentMap<K, V, N> {
    pub(crate) fn insert(&mut self, key: K, value: V) {
        if self.current.len() >= N {
            std::mem::swap(&mut self.current, &mut self.previous);
            self.current.clear();
        }
        self.current.insert(key, value);
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        self.current.get(key).or_else(|| self.previous.get(key))
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        self.current.remove(key).or(self.previous.remove(key))
    }
}

impl<K, V, const N: usize> Default for RecentMap<K, V, N> {
    fn default() -> Self {
        Self { current: HashMap::new(), previous: HashMap::new() }
    }
}
