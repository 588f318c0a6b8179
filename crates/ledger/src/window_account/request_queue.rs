//! The queue of one window in central mode. It serves the requests of all nodes in order of arrival (L3).

use crate::QueueEntry;
use quorate_domain::{PlaceId, SessionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// A queued request and its session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct QueuedRequest {
    pub(crate) session: SessionId,
    pub(crate) place: QueueEntry,
    /// The position in the order of arrival.
    arrival: u64,
}

/// The queued requests: last calls first, and otherwise in order of arrival.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RequestQueue {
    arrivals: u64,
    waiting: VecDeque<QueuedRequest>,
}

impl RequestQueue {
    pub(crate) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &QueuedRequest> {
        self.waiting.iter()
    }

    pub(crate) fn remove(&mut self, served: &QueuedRequest) {
        self.waiting.retain(|queued| queued != served);
    }

    /// Replaces a session's queued requests with `entries`. A request that is already queued keeps its order
    /// of arrival.
    pub(crate) fn update(&mut self, session: SessionId, entries: &[QueueEntry]) {
        let mut listed: BTreeMap<PlaceId, QueueEntry> =
            entries.iter().map(|entry| (entry.id, *entry)).collect();
        self.waiting.retain_mut(|queued| {
            if queued.session != session {
                return true;
            }
            let known = listed.remove(&queued.place.id);
            known.map(|entry| queued.place = entry).is_some()
        });
        for entry in entries.iter().filter(|entry| listed.contains_key(&entry.id)) {
            self.arrivals += 1;
            self.waiting.push_back(QueuedRequest { session, place: *entry, arrival: self.arrivals });
        }
        let order = |queued: &QueuedRequest| (!queued.place.is_last_call, queued.arrival);
        self.waiting.make_contiguous().sort_by_key(order);
    }

    /// Removes the session's requests that are not in `entries`.
    pub(crate) fn retain(&mut self, session: SessionId, entries: &[QueueEntry]) {
        let is_present = |queued: &QueuedRequest| entries.iter().any(|entry| entry.id == queued.place.id);
        self.waiting.retain(|queued| queued.session != session || is_present(queued));
    }

    pub(crate) fn drop_session(&mut self, session: SessionId) {
        self.waiting.retain(|queued| queued.session != session);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::Amount;

    fn entry(id: u64, is_last_call: bool) -> QueueEntry {
        QueueEntry { id: PlaceId::new(id), need: Amount::new(1), most: Amount::new(1), is_last_call }
    }

    fn order(queue: &RequestQueue) -> Vec<(u64, u64)> {
        queue.waiting.iter().map(|queued| (queued.session.get(), queued.place.id.get())).collect()
    }

    #[test]
    fn a_listed_request_keeps_its_position_and_an_unlisted_one_is_removed() {
        let (a, b) = (SessionId::new(1), SessionId::new(2));
        let mut queue = RequestQueue::default();
        queue.update(a, &[entry(1, false), entry(2, false)]);
        queue.update(b, &[entry(1, false)]);
        queue.update(a, &[entry(2, false), entry(3, false)]);
        assert_eq!(order(&queue), [(1, 2), (2, 1), (1, 3)]);
        queue.drop_session(a);
        assert_eq!(order(&queue), [(2, 1)]);
    }

    #[test]
    fn a_last_call_goes_ahead_of_requests_that_can_wait() {
        let (a, b) = (SessionId::new(1), SessionId::new(2));
        let mut queue = RequestQueue::default();
        queue.update(a, &[entry(1, false), entry(2, false)]);
        queue.update(b, &[entry(1, true)]);
        queue.update(a, &[entry(1, false), entry(2, true)]);
        assert_eq!(order(&queue), [(1, 2), (2, 1), (1, 1)]);
    }
}
