//! A sorted map whose copies share their entries, so that a snapshot of a million of them stops nothing.

use serde::de::{MapAccess, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::sync::Arc;

/// The most entries in a chunk. The first write to a shared chunk copies it.
const CHUNK_MAX: usize = if cfg!(test) { 4 } else { 128 };
/// A chunk grows by this many entries, so that little of its memory is unused.
const GROWTH: usize = 16;

/// A sorted map in copy-on-write chunks. It is stored and printed as a `BTreeMap` is.
#[derive(Clone)]
pub struct ChunkedMap<K, V> {
    chunks: Vec<Chunk<K, V>>,
    len: usize,
}

#[derive(Clone)]
struct Chunk<K, V> {
    /// Lower keys belong to earlier chunks. The first chunk takes them too.
    from: K,
    /// Sorted, and never empty.
    entries: Arc<Vec<(K, V)>>,
}

impl<K, V> ChunkedMap<K, V> {
    /// Returns the number of entries.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Returns whether there are no entries.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns all entries in order.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.iter_at(0, 0)
    }

    fn iter_at(&self, chunk: usize, index: usize) -> impl Iterator<Item = (&K, &V)> {
        let entries = self.chunks[chunk..].iter().flat_map(|chunk| chunk.entries.iter());
        entries.skip(index).map(|(key, value)| (key, value))
    }
}

impl<K: Clone + Ord, V: Clone> ChunkedMap<K, V> {
    /// Returns the entries from a key on, in order.
    pub fn iter_from<'a>(&'a self, first: &K) -> impl Iterator<Item = (&'a K, &'a V)> + use<'a, K, V> {
        let (chunk, Ok(index) | Err(index)) = self.position(first);
        self.iter_at(chunk, index)
    }

    /// Returns a key's value.
    pub fn get(&self, key: &K) -> Option<&V> {
        let (chunk, index) = self.position(key);
        index.ok().map(|index| &self.chunks[chunk].entries[index].1)
    }

    /// Returns a key's value for a change, which no copy of the map sees.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let (chunk, index) = self.position(key);
        index.ok().map(|index| &mut self.entries_mut(chunk)[index].1)
    }

    /// Returns a key's value for a change, and adds the default value if there is none.
    pub fn get_or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        let (chunk, index) = match self.position_for_insert(&key) {
            (chunk, Ok(index)) => (chunk, index),
            (chunk, Err(index)) => self.insert_at(chunk, index, (key, V::default())),
        };
        &mut self.entries_mut(chunk)[index].1
    }

    /// Adds or replaces a key's value.
    pub fn insert(&mut self, key: K, value: V) {
        match self.position_for_insert(&key) {
            (chunk, Ok(index)) => self.entries_mut(chunk)[index].1 = value,
            (chunk, Err(index)) => _ = self.insert_at(chunk, index, (key, value)),
        }
    }

    /// Removes and returns a key's value.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        let (chunk, Ok(index)) = self.position(key) else { return None };
        self.len -= 1;
        let entries = self.entries_mut(chunk);
        let (_, value) = entries.remove(index);
        if entries.is_empty() {
            self.chunks.remove(chunk);
        } else if entries.capacity() > entries.len() + 2 * GROWTH {
            entries.shrink_to_fit();
        }
        Some(value)
    }

    /// Visits all values for a change, and removes the entries for which `keep` returns `false`.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.chunks.retain_mut(|chunk| {
            let entries = Arc::make_mut(&mut chunk.entries);
            entries.retain_mut(|(key, value)| keep(key, value));
            entries.shrink_to(entries.len() + 2 * GROWTH);
            !entries.is_empty()
        });
        self.len = self.chunks.iter().map(|chunk| chunk.entries.len()).sum();
    }

    /// Adds an entry, and returns its position after any split.
    fn insert_at(&mut self, mut chunk: usize, mut index: usize, entry: (K, V)) -> (usize, usize) {
        let len = self.chunks.get(chunk).map(|chunk| chunk.entries.len());
        if len.is_none() || (index == CHUNK_MAX && chunk + 1 == self.chunks.len()) {
            // Rising keys leave full chunks behind.
            (chunk, index) = (self.chunks.len(), 0);
            self.chunks.push(Chunk { from: entry.0.clone(), entries: Arc::default() });
        } else if len == Some(CHUNK_MAX) {
            let upper = self.entries_mut(chunk).split_off(CHUNK_MAX / 2);
            self.entries_mut(chunk).shrink_to_fit();
            self.chunks.insert(chunk + 1, Chunk { from: upper[0].0.clone(), entries: Arc::new(upper) });
            if index > CHUNK_MAX / 2 {
                (chunk, index) = (chunk + 1, index - CHUNK_MAX / 2);
            }
        }
        self.len += 1;
        let entries = self.entries_mut(chunk);
        if entries.len() == entries.capacity() {
            entries.reserve_exact(GROWTH);
        }
        entries.insert(index, entry);
        (chunk, index)
    }

    fn entries_mut(&mut self, chunk: usize) -> &mut Vec<(K, V)> {
        Arc::make_mut(&mut self.chunks[chunk].entries)
    }

    /// A snapshot's keys come in rising order, and need no search.
    fn position_for_insert(&self, key: &K) -> (usize, Result<usize, usize>) {
        match self.chunks.last().filter(|last| last.entries.last().is_some_and(|(highest, _)| highest < key))
        {
            Some(last) => (self.chunks.len() - 1, Err(last.entries.len())),
            None => self.position(key),
        }
    }

    fn position(&self, key: &K) -> (usize, Result<usize, usize>) {
        let Some(later) = self.chunks.get(1..) else { return (0, Err(0)) };
        let chunk = later.partition_point(|chunk| chunk.from <= *key);
        (chunk, self.chunks[chunk].entries.binary_search_by(|(other, _)| other.cmp(key)))
    }
}

impl<K, V> Default for ChunkedMap<K, V> {
    fn default() -> Self {
        Self { chunks: Vec::new(), len: 0 }
    }
}

impl<K: Clone + Ord, V: Clone> FromIterator<(K, V)> for ChunkedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::default();
        entries.into_iter().for_each(|(key, value)| map.insert(key, value));
        map
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for ChunkedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<K: Eq, V: Eq> Eq for ChunkedMap<K, V> {}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for ChunkedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<K: Serialize, V: Serialize> Serialize for ChunkedMap<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len))?;
        self.iter().try_for_each(|(key, value)| map.serialize_entry(key, value))?;
        map.end()
    }
}

impl<'de, K: Clone + Ord + Deserialize<'de>, V: Clone + Deserialize<'de>> Deserialize<'de>
    for ChunkedMap<K, V>
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(MapVisitor(Self::default()))
    }
}

struct MapVisitor<K, V>(ChunkedMap<K, V>);

impl<'de, K: Clone + Ord + Deserialize<'de>, V: Clone + Deserialize<'de>> Visitor<'de> for MapVisitor<K, V> {
    type Value = ChunkedMap<K, V>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<M: MapAccess<'de>>(mut self, mut entries: M) -> Result<Self::Value, M::Error> {
        while let Some((key, value)) = entries.next_entry()? {
            self.0.insert(key, value);
        }
        Ok(self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #[test]
        fn it_and_its_earlier_copies_agree_with_btree_maps(steps in vec((0..6, 0..32_u8, any::<u8>()), 0..200)) {
            let (mut map, mut model, mut copies) = (ChunkedMap::default(), BTreeMap::new(), Vec::new());
            for (step, key, value) in steps {
                match step {
                    0 => _ = (map.insert(key, value), model.insert(key, value)),
                    1 => [map.get_or_default(key), model.entry(key).or_default()].into_iter().for_each(|it| *it ^= value),
                    2 => [map.get_mut(&key), model.get_mut(&key)].into_iter().flatten().for_each(|it| *it ^= value),
                    3 => prop_assert_eq!(map.remove(&key), model.remove(&key)),
                    4 => _ = (map.retain(|it, _| it / 2 != key), model.retain(|it, _| it / 2 != key)),
                    _ => copies.push((map.clone(), model.clone())),
                }
                prop_assert_eq!((map.len(), map.get(&key)), (model.len(), model.get(&key)));
                prop_assert!(map.iter_from(&key).eq(model.range(key..)));
            }
            prop_assert!(copies.iter().all(|(map, model)| map.iter().eq(model)));
        }
    }
}
