//! This node's lease, and the facts that bound how long the leases of other nodes may last (G3).

use super::read_index::IndexReply;
use parking_lot::Mutex;
use quorate_domain::{MonoTime, NodeId, Span};
use quorate_lease::{Departures, Lease, RevocationBound};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{mpsc, oneshot};

/// This node's lease, and its knowledge of how long the leases of other nodes may last.
#[derive(Debug)]
pub(crate) struct LeaseState {
    pub(crate) bound: RevocationBound,
    pub(crate) lease: Arc<Lease>,
    /// The longest revocation bound that any node has reported, in milliseconds.
    longest: AtomicU64,
    /// The nodes that have left the cluster. Their leases may last a little longer.
    departures: Mutex<Departures>,
    /// Each node's start count, and when this node learned that its latest start superseded another.
    starts: Mutex<BTreeMap<NodeId, (u64, Option<MonoTime>)>>,
    read_index: mpsc::Sender<IndexReply>,
}

impl LeaseState {
    pub(crate) fn new(bound: RevocationBound, read_index: mpsc::Sender<IndexReply>) -> Self {
        let longest = AtomicU64::new(bound.span().millis());
        let (lease, departures) = (Arc::new(Lease::default()), Mutex::default());
        Self { bound, lease, longest, departures, starts: Mutex::default(), read_index }
    }

    /// Returns the longest bound that any node has reported. After that time, no partitioned node holds a
    /// lease.
    pub(crate) fn longest(&self) -> RevocationBound {
        RevocationBound::new(Span::from_millis(self.longest.load(Ordering::Acquire))).unwrap_or(self.bound)
    }

    /// Records a peer's revocation bound. All nodes should have the same one.
    pub(crate) fn record_bound(&self, node: NodeId, bound: Span) {
        if bound == self.bound.span() {
            return;
        }
        let longest = bound.millis().min(RevocationBound::MAX.millis());
        if self.longest.fetch_max(longest, Ordering::AcqRel) < longest {
            let (theirs, ours) = (bound.millis(), self.bound.span().millis());
            tracing::warn!(
                peer = node.get(),
                theirs,
                ours,
                "a peer has a different limits.revocation_bound_ms"
            );
        }
    }

    /// Records the departed nodes, and returns those that may still hold a lease.
    pub(crate) fn record_departed(&self, gone: &BTreeSet<NodeId>, now: MonoTime) -> BTreeSet<NodeId> {
        let mut departures = self.departures.lock();
        departures.note(gone, now);
        departures.maybe_fresh(self.longest(), now).collect()
    }

    /// Records each node's start count. A restart that precedes the first sighting of a node is assumed to
    /// have happened just now.
    pub(crate) fn record_starts(&self, latest: impl IntoIterator<Item = (NodeId, u64)>, now: MonoTime) {
        let mut starts = self.starts.lock();
        for (node, count) in latest {
            let known = starts.entry(node).or_insert((count, (count > 1).then_some(now)));
            if known.0 < count {
                // A node's first start supersedes no other.
                *known = (count, (known.0 > 0).then_some(now).or(known.1));
            }
        }
    }

    /// Returns whether a superseded process may still hold a lease. Most such processes have exited, but one
    /// that was paused while its machine was copied has not.
    pub(crate) fn superseded_may_hold_lease(&self, now: MonoTime) -> bool {
        let longest = self.longest();
        self.starts.lock().values().filter_map(|(_, since)| *since).any(|since| longest.wait_end(since) > now)
    }

    /// Returns an index that covers everything committed before this call. Returns `None` unless a majority
    /// confirms that this node is the leader.
    pub(crate) async fn confirmed_index(&self) -> Option<u64> {
        let (reply, index) = oneshot::channel();
        self.read_index.send(reply).await.ok()?;
        index.await.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    fn leases() -> LeaseState {
        LeaseState::new(RevocationBound::DEFAULT, mpsc::channel(1).0)
    }

    #[test]
    fn the_longest_reported_bound_applies() {
        let (leases, node) = (leases(), NodeId::new(2));
        let longest_after = |millis| {
            leases.record_bound(node, Span::from_millis(millis));
            leases.longest().span().millis()
        };
        assert_eq!([1_500, 3_000, 2_500, u64::MAX].map(longest_after), [2_000, 3_000, 3_000, 20_000]);
    }
}
