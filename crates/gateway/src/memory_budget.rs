//! Limits the memory of the requests in flight, and shares it between keys.
//!
//! A key may hold at most [`SHARE`] times what is still free. So one key alone gets three quarters, keys that
//! compete converge on equal parts, and there is always room for a smaller request of another key.

use crate::error::RequestError;
use parking_lot::Mutex;
use quorate_dialect::wire::JsonBody;
use quorate_domain::KeyId;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The buffers of a request's two connections, and its task.
const REQUEST_BYTES: usize = 64 << 10;
/// The client's body, its internal form, and the provider's body.
const BODY_COPIES: usize = 3;
/// A stream keeps no body, but a large one has grown its connection's buffers.
const STREAM_BYTES_MAX: usize = 192 << 10;
const SHARE: usize = 3;
/// A key that holds more is busy: it has over 64 small requests in flight, or a few large ones.
const BUSY_BYTES: usize = 64 * REQUEST_BYTES;

/// Returns the smallest budget that admits a body of this size.
#[must_use]
pub const fn memory_needed_for(body_bytes: usize) -> usize {
    let bytes = counted(body_bytes);
    bytes.saturating_add(bytes.div_ceil(SHARE))
}

const fn counted(body_bytes: usize) -> usize {
    body_bytes.saturating_mul(BODY_COPIES).saturating_add(REQUEST_BYTES)
}

/// The bytes that a node's requests hold. It has no limit until one is set.
#[derive(Debug)]
pub(crate) struct MemoryBudget(Mutex<Usage>);

#[derive(Debug)]
struct Usage {
    limit: usize,
    total: usize,
    /// Only keys with requests in flight.
    by_key: BTreeMap<KeyId, usize>,
}

/// The bytes of one request, which are released when it is dropped.
#[derive(Debug)]
pub(crate) struct MemoryClaim {
    budget: Arc<MemoryBudget>,
    pub(crate) key: KeyId,
    bytes: usize,
    /// Whether the key was busy with other requests when the claim last grew.
    pub(crate) is_key_busy: bool,
}

impl Default for MemoryBudget {
    fn default() -> Self {
        Self(Mutex::new(Usage { limit: usize::MAX, total: 0, by_key: BTreeMap::new() }))
    }
}

impl MemoryBudget {
    pub(crate) fn set_limit(&self, bytes: usize) {
        self.0.lock().limit = bytes;
    }

    /// Returns the bytes that are held, and the limit.
    pub(crate) fn usage(&self) -> (usize, usize) {
        let usage = self.0.lock();
        (usage.total, usage.limit)
    }

    /// Returns a claim that holds nothing yet.
    pub(crate) fn claim(self: &Arc<Self>, key: KeyId) -> MemoryClaim {
        MemoryClaim { budget: Arc::clone(self), key, bytes: 0, is_key_busy: false }
    }
}

impl MemoryClaim {
    /// Grows the claim to cover a request with a body of this size.
    ///
    /// # Errors
    /// The key would exceed its share. The claim is then unchanged.
    pub(crate) fn cover(&mut self, body_bytes: usize) -> Result<(), RequestError> {
        let more = counted(body_bytes).saturating_sub(self.bytes);
        if more == 0 {
            return Ok(());
        }
        let mut usage = self.budget.0.lock();
        let free = usage.limit.saturating_sub(usage.total).saturating_sub(more);
        let held = usage.by_key.get(&self.key).map_or(more, |held| held.saturating_add(more));
        if held > free.saturating_mul(SHARE) {
            let may_fit_later = memory_needed_for(body_bytes) <= usage.limit;
            return Err(if may_fit_later {
                RequestError::Overloaded
            } else {
                RequestError::ExceedsMemory(counted(body_bytes))
            });
        }
        usage.by_key.insert(self.key, held);
        usage.total += more;
        self.bytes += more;
        self.is_key_busy = held - self.bytes > BUSY_BYTES;
        Ok(())
    }

    /// Does the same for JSON. Short values take more memory when decoded than their text does.
    pub(crate) fn cover_json(&mut self, body: &JsonBody) -> Result<(), RequestError> {
        self.cover(body.bytes().len().max(body.tree_bytes() / BODY_COPIES))
    }

    /// Does the same for bytes that exist only once.
    pub(crate) fn cover_copy(&mut self, bytes: usize) -> Result<(), RequestError> {
        self.cover(bytes.div_ceil(BODY_COPIES))
    }

    /// Releases the part for the body, which a stream does not keep.
    pub(crate) fn release_body(&mut self) {
        self.release(self.bytes.saturating_sub(STREAM_BYTES_MAX));
    }

    fn release(&mut self, bytes: usize) {
        let mut usage = self.budget.0.lock();
        usage.total -= bytes;
        self.bytes -= bytes;
        match usage.by_key.get_mut(&self.key) {
            Some(held) if *held > bytes => *held -= bytes,
            Some(_) | None => drop(usage.by_key.remove(&self.key)),
        }
    }
}

impl Drop for MemoryClaim {
    fn drop(&mut self) {
        self.release(self.bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    fn budget(limit: usize) -> Arc<MemoryBudget> {
        let budget = Arc::<MemoryBudget>::default();
        budget.set_limit(limit);
        budget
    }

    fn admit(budget: &Arc<MemoryBudget>, key: u64, body_bytes: usize) -> Option<MemoryClaim> {
        let mut claim = budget.claim(KeyId::new(key));
        claim.cover(body_bytes).ok().map(|()| claim)
    }

    #[test]
    fn greedy_keys_leave_room_for_a_small_request_and_everything_is_released() {
        let budget = budget(512 * MIB);
        let mut claims: Vec<_> = (0..1_000).filter_map(|_| admit(&budget, 1, 31 * MIB)).collect();
        assert_eq!(claims.len(), 4);
        claims.extend((2..1_000).filter_map(|key| admit(&budget, key, 31 * MIB)));
        assert!(budget.usage().0 <= 512 * MIB && admit(&budget, 0, MIB).is_some());

        claims.iter_mut().for_each(MemoryClaim::release_body);
        assert_eq!(budget.usage().0, claims.len() * STREAM_BYTES_MAX);
        drop(claims);
        assert_eq!((budget.usage().0, budget.0.lock().by_key.len()), (0, 0));
    }

    #[test]
    fn a_key_that_comes_later_gets_an_equal_share_as_requests_end() {
        let budget = budget(512 * MIB);
        let fill = |key| std::iter::from_fn(|| admit(&budget, key, MIB)).collect::<Vec<_>>();
        let (mut first, mut second) = (fill(1), Vec::new());
        for _ in 0..200 {
            first.pop();
            first.extend(fill(1));
            second.extend(fill(2));
        }
        assert!(first.len().abs_diff(second.len()) <= 2, "{} and {}", first.len(), second.len());
    }

    #[test]
    fn only_a_key_with_many_requests_in_flight_is_busy() {
        let budget = budget(512 * MIB);
        let claims: Vec<_> = (0..70).filter_map(|_| admit(&budget, 1, 0)).collect();
        assert_eq!(claims.iter().position(|claim| claim.is_key_busy), Some(65));
        assert!(!admit(&budget, 2, 31 * MIB).unwrap().is_key_busy);
    }

    #[test]
    fn the_needed_budget_is_exact() {
        for body_bytes in [0, 1, 2, 32 * MIB] {
            let needed = memory_needed_for(body_bytes);
            assert_eq!(
                [needed - 1, needed].map(|it| admit(&budget(it), 1, body_bytes).is_some()),
                [false, true]
            );
        }
    }
}
