//! Finds a voter that is better placed than a healthy leader: it reaches more nodes, or is preferred.
//!
//! Reach comes before preference, and a link in doubt counts for the leader and against the other voter. Each
//! move is therefore a strict gain, and leadership cannot go in a circle.

use crate::policy::leadership_transfer_target::objection;
use crate::policy::peer_polls::{Condition, PeerPolls, WORKING_LINK};
use crate::{CAUGHT_UP_LAG, LeaderView, Membership};
use quorate_domain::NodeId;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The unanswered polls of a link that may still work.
const DOUBTFUL_LINK: u32 = 2;

/// The reason why a voter should take over from a healthy leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Advantage {
    /// It reaches more voters, or as many voters and more learners.
    Reach,
    /// It reaches as many nodes, and is preferred while the leader is not.
    Preferred,
}

/// Returns the best placed voter, unless that is the leader. `own` and `polls` are the leader's.
#[must_use]
pub fn better_leader(
    table: &Membership,
    view: &LeaderView,
    own: &Condition,
    polls: &PeerPolls,
) -> Option<(NodeId, Advantage)> {
    let candidates = polls.peers.iter().filter(|(node, peer)| {
        let is_caught_up = view.nodes.get(node).and_then(|it| it.lag).is_some_and(|lag| lag < CAUGHT_UP_LAG);
        let is_healthy = peer.condition.is_serving && !peer.condition.is_stalled();
        peer.unanswered <= WORKING_LINK
            && is_caught_up
            && is_healthy
            && objection(table, view, **node).is_none()
    });
    let reach = |linked: &BTreeSet<NodeId>| {
        (view.voters.intersection(linked).count(), view.nodes.keys().filter(|it| linked.contains(it)).count())
    };
    let ranked = candidates
        .map(|(node, peer)| (reach(&peer.condition.linked), peer.condition.is_preferred, Reverse(*node)));
    let (theirs, is_preferred, Reverse(node)) = ranked.max()?;
    let ours = reach(&polls.linked_within(view.leader, DOUBTFUL_LINK));
    let advantage = if theirs > ours { Advantage::Reach } else { Advantage::Preferred };
    ((theirs, is_preferred) > (ours, own.is_preferred)).then_some((node, advantage))
}
