//! Limits the attempts that read on for their usage after their clients have disconnected.

use parking_lot::Mutex;
use quorate_domain::KeyId;
use std::sync::Arc;

const PER_KEY_MAX: usize = 64;
const PER_NODE_MAX: usize = 1_024;

/// The key of each attempt that holds a slot.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadOnSlots(Arc<Mutex<Vec<KeyId>>>);

/// An attempt's permission to read on. Dropping it frees the slot.
#[derive(Debug)]
pub(crate) struct ReadOnSlot {
    slots: ReadOnSlots,
    key: KeyId,
}

impl ReadOnSlots {
    /// Takes a slot, unless the key or the node is at its limit.
    pub(crate) fn take(&self, key: KeyId) -> Option<ReadOnSlot> {
        let mut keys = self.0.lock();
        if keys.len() >= PER_NODE_MAX || keys.iter().filter(|it| **it == key).count() >= PER_KEY_MAX {
            return None;
        }
        keys.push(key);
        Some(ReadOnSlot { slots: self.clone(), key })
    }
}

impl Drop for ReadOnSlot {
    fn drop(&mut self) {
        let mut keys = self.slots.0.lock();
        if let Some(index) = keys.iter().position(|key| *key == self.key) {
            keys.swap_remove(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_leaves_slots_for_others_and_a_dropped_slot_is_free_again() {
        let slots = ReadOnSlots::default();
        let take_all = |key| std::iter::from_fn(|| slots.take(KeyId::new(key))).collect::<Vec<_>>();
        let mut held: Vec<_> = (0..20).map(take_all).collect();
        assert_eq!([held[0].len(), held[1].len(), held[19].len()], [PER_KEY_MAX, PER_KEY_MAX, 0]);
        assert_eq!(held.iter().map(Vec::len).sum::<usize>(), PER_NODE_MAX);
        held[0].pop();
        assert_eq!([take_all(1).len(), take_all(19).len()], [0, 1]);
    }
}
