//! Decides whether a node should get requests: it is ready unless a peer would do better
//! (docs/adr/0029-what-ready-means.md).

use crate::policy::peer_polls::{Condition, POLL_INTERVAL, PeerPolls};
use quorate_domain::NodeId;
use std::collections::BTreeSet;

/// How long a node without a lease can stay ready. By default, its requests wait this long.
const STALL_MAX_MS: u64 = 10_000;

/// Whether a node's lease and disk let it take requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// The node serves, or is in a short stall that its peers share.
    Ready,
    /// The node has no lease. It reaches no majority, or the stall has lasted too long.
    NoQuorum,
    /// The node has no lease, and this peer has one.
    NoLease(NodeId),
    /// The node's disk is stalled, and this peer's is not.
    StalledDisk(NodeId),
}

/// Returns the readiness of `node`, which has the condition `own` and has made `polls`.
#[must_use]
pub fn readiness(node: NodeId, own: &Condition, polls: &PeerPolls, voters: &BTreeSet<NodeId>) -> Readiness {
    let better = polls.peers.iter().find(|(_, peer)| peer.does_better()).map(|(peer, _)| *peer);
    if own.has_lease {
        return better.filter(|_| own.is_stalled()).map_or(Readiness::Ready, Readiness::StalledDisk);
    }
    let responds =
        |voter: &&NodeId| **voter == node || polls.peers.get(voter).is_some_and(|it| !it.is_silent());
    let reaches_majority = 2 * voters.iter().filter(responds).count() > voters.len();
    let is_short =
        polls.without_lease.is_some_and(|count| u64::from(count) * POLL_INTERVAL.millis() < STALL_MAX_MS);
    match better {
        Some(peer) => Readiness::NoLease(peer),
        None if reaches_majority && is_short => Readiness::Ready,
        None => Readiness::NoQuorum,
    }
}
