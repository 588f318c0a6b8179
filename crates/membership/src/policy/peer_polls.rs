//! The results of a node's polls of its peers, from which readiness and the leader's place are decided.
//!
//! Time is counted in polls. A node that was paused has sent none, so it blames no peer for the silence.

use quorate_domain::{NodeId, Span};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The pause between polls, each of which costs one small request per member.
pub const POLL_INTERVAL: Span = Span::from_millis(500);
/// The unanswered polls of a link that surely works: only the poll in flight.
pub(super) const WORKING_LINK: u32 = 1;
/// A peer is silent once this many polls are unanswered, which takes as long as a default lease lasts.
const SILENT_POLLS: u32 = 4;
/// A peer must do better in this many responses in a row, because nodes never stall or recover exactly together.
const BETTER_POLLS: u32 = 2;
/// A disk is stalled if a write takes this long.
const STALLED_WRITE: Span = Span::from_millis(1_250);
/// A disk is better than a stalled one if it is this many times as fast.
const FASTER_DISK: u64 = 3;
const ROUND_TRIPS_KEPT: usize = 8;

/// The state that a node reports to a polling peer. The order of fields is the wire format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    /// Whether its lease is valid.
    pub has_lease: bool,
    /// Whether it takes requests, and its lease is not about to end.
    pub is_serving: bool,
    /// The duration of its slowest recent write to the log or the journal.
    pub write_delay: Span,
    /// Whether it sets `cluster.preferred_leader`.
    pub is_preferred: bool,
    /// The number of polls that it has sent to each peer since that peer's last response.
    pub unanswered: BTreeMap<NodeId, u32>,
    /// The peers with which its links work in both directions.
    pub linked: BTreeSet<NodeId>,
}

/// A node's measured round trips, and the longest that its timeouts suit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Latency {
    /// The shortest recent round trip to each peer.
    pub round_trips: BTreeMap<NodeId, Span>,
    /// The round trip above which a leader can lose its majority between two heartbeats.
    pub limit: Span,
}

/// The results of one node's polls.
#[derive(Debug, Default)]
pub struct PeerPolls {
    pub(super) peers: BTreeMap<NodeId, PolledPeer>,
    /// The number of polls since this node last had a lease. `None` if it never had one.
    pub(super) without_lease: Option<u32>,
}

#[derive(Debug, Default)]
pub(super) struct PolledPeer {
    pub(super) unanswered: u32,
    pub(super) condition: Condition,
    /// The number of responses in a row in which it did better than this node.
    better: u32,
    round_trips: VecDeque<Span>,
}

impl Condition {
    pub(super) fn is_stalled(&self) -> bool {
        self.write_delay >= STALLED_WRITE
    }

    fn is_better_than(&self, other: &Self) -> bool {
        let is_faster = self.write_delay.millis() < other.write_delay.millis() / FASTER_DISK;
        self.is_serving && (!other.has_lease || (other.is_stalled() && is_faster))
    }
}

impl PolledPeer {
    pub(super) const fn is_silent(&self) -> bool {
        self.unanswered >= SILENT_POLLS
    }

    pub(super) const fn does_better(&self) -> bool {
        !self.is_silent() && self.better >= BETTER_POLLS
    }
}

impl PeerPolls {
    /// Records that a poll is sent to each of `peers`, and forgets all other nodes.
    pub fn begin(&mut self, peers: &BTreeSet<NodeId>, own: &Condition) {
        self.without_lease =
            if own.has_lease { Some(0) } else { self.without_lease.map(|polls| polls.saturating_add(1)) };
        self.peers.retain(|node, _| peers.contains(node));
        for node in peers {
            let unknown = || PolledPeer { unanswered: SILENT_POLLS, ..PolledPeer::default() };
            let peer = self.peers.entry(*node).or_insert_with(unknown);
            peer.unanswered = peer.unanswered.saturating_add(1);
        }
    }

    /// Records a peer's response, and compares it with this node's current condition.
    pub fn record_response(&mut self, node: NodeId, theirs: Condition, own: &Condition, round_trip: Span) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        // A node that returns from a partition must not be ready for a moment before it has caught up.
        let step = if peer.is_silent() { BETTER_POLLS } else { 1 };
        peer.better = if theirs.is_better_than(own) { peer.better.saturating_add(step) } else { 0 };
        (peer.unanswered, peer.condition) = (0, theirs);
        peer.round_trips.push_front(round_trip);
        peer.round_trips.truncate(ROUND_TRIPS_KEPT);
    }

    /// Records that a peer cannot be dialled, which makes it silent at once.
    pub fn record_unreachable(&mut self, node: NodeId) {
        self.peers.entry(node).and_modify(|peer| peer.unanswered = peer.unanswered.max(SILENT_POLLS));
    }

    /// Returns the value of [`Condition::unanswered`] for this node.
    #[must_use]
    pub fn unanswered(&self) -> BTreeMap<NodeId, u32> {
        self.peers.iter().map(|(node, peer)| (*node, peer.unanswered)).collect()
    }

    /// Returns the value of [`Condition::linked`] for this node, whose id is `own`.
    #[must_use]
    pub fn linked(&self, own: NodeId) -> BTreeSet<NodeId> {
        self.linked_within(own, WORKING_LINK)
    }

    pub(super) fn linked_within(&self, own: NodeId, unanswered_max: u32) -> BTreeSet<NodeId> {
        let works = |peer: &PolledPeer| {
            peer.unanswered.max(peer.condition.unanswered.get(&own).copied().unwrap_or(0)) <= unanswered_max
        };
        self.peers.iter().filter(|(_, peer)| works(peer)).map(|(node, _)| *node).collect()
    }

    /// Returns the shortest recent round trip to each peer that responds.
    #[must_use]
    pub fn round_trips(&self) -> BTreeMap<NodeId, Span> {
        let heard = self.peers.iter().filter(|(_, peer)| !peer.is_silent());
        heard.filter_map(|(node, peer)| Some((*node, *peer.round_trips.iter().min()?))).collect()
    }
}
