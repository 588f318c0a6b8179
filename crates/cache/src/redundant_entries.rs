//! Keeps two copies of entries that no provider call can make again, so that they outlive one node.

use crate::entry::{Entry, Freshness, Key};
use crate::single_flight_lookup::Cache;
use futures_util::future::join_all;
use std::collections::BTreeMap;

const COPIES: usize = 2;

impl Cache {
    /// Stores each entry on two nodes. The next node stands in for one that does not reply.
    pub async fn put_redundant(&self, entries: &[(Key, Entry)]) {
        for _ in 0..COPIES {
            let put = async |(node, positions): (u64, Vec<usize>)| {
                self.put_at(node, positions.into_iter().map(|at| entries[at].clone()).collect()).await
            };
            let holders = self.holders(entries.iter().map(|(key, _)| *key));
            if !join_all(holders.into_iter().map(put)).await.contains(&false) {
                return;
            }
        }
    }

    /// Gets entries of [`Self::put_redundant`], and replaces their lost copies.
    pub async fn get_redundant(&self, keys: &[Key]) -> Vec<Option<Entry>> {
        let get = |(node, positions)| self.get_at(node, keys, positions, Freshness::ANY);
        let (mut entries, mut lost_copies) = (vec![None; keys.len()], vec![0; keys.len()]);
        let holders = self.holders(keys.iter().copied());
        holders.values().flatten().for_each(|at| lost_copies[*at] += 1);
        for (at, entry) in join_all(holders.into_iter().map(get)).await.into_iter().flatten() {
            entries[at] = Some(entry);
            lost_copies[at] -= 1;
        }
        // The members may have changed, or the writer may have reached other nodes than this one does.
        let missing: Vec<_> = (0..keys.len()).filter(|at| entries[*at].is_none()).collect();
        let everywhere = self.cluster().peers.serving().into_iter().map(|node| get((node, missing.clone())));
        for (at, entry) in join_all(everywhere).await.into_iter().flatten() {
            entries[at] = Some(entry);
        }
        let to_copy = (0..keys.len()).filter(|at| lost_copies[*at] > 0);
        let to_copy: Vec<_> = to_copy.filter_map(|at| Some((keys[at], entries[at].clone()?))).collect();
        self.put_redundant(&to_copy).await;
        // A holder may not have applied a purge yet.
        entries.into_iter().map(|entry| entry.filter(|it| self.cluster().is_valid(it))).collect()
    }

    /// Returns the positions of the keys that each node should hold.
    fn holders(&self, keys: impl Iterator<Item = Key>) -> BTreeMap<u64, Vec<usize>> {
        let mut holders = BTreeMap::<_, Vec<_>>::new();
        for (at, key) in keys.enumerate() {
            for node in self.cluster().ranked_owners(key).into_iter().take(COPIES) {
                holders.entry(node).or_default().push(at);
            }
        }
        holders
    }
}
