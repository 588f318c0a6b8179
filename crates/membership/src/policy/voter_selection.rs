//! Chooses the learner to promote and the voter to demote. The autopilot and the plans share these rules.

use crate::{Eligibility, LeaderView, Membership, NodeRecord};
use quorate_domain::NodeId;
use std::cmp::Reverse;
use std::collections::BTreeSet;

pub(crate) type Voters = BTreeSet<NodeId>;

/// Returns whether a node is eligible, is serving, and takes no part in a replacement.
pub(crate) fn may_vote(record: &NodeRecord) -> bool {
    record.ballot == Eligibility::Free
        && record.standing.is_serving()
        && record.replaced.is_none()
        && record.replaces.is_none()
}

/// Returns the learner to promote next: one in the zone with the fewest voters, and of those the oldest.
pub(crate) fn best_learner(
    table: &Membership,
    voters: &Voters,
    is_candidate: impl Fn(NodeId, &NodeRecord) -> bool,
) -> Option<NodeId> {
    let learners = table.iter().filter(|(id, _)| !voters.contains(id) && !table.voters().contains(id));
    let learners = learners.filter(|(id, record)| is_candidate(*id, record));
    learners.min_by_key(|(id, record)| (voters_in_zone(table, voters, record), *id)).map(|(id, _)| id)
}

/// Counts the voters in this node's zone. Nodes without a zone count as one zone.
pub(crate) fn voters_in_zone(table: &Membership, voters: &Voters, record: &NodeRecord) -> usize {
    let zones = voters.iter().filter_map(|voter| table.get(*voter)).map(|voter| &voter.profile.zone);
    zones.filter(|zone| **zone == record.profile.zone).count()
}

/// Returns the voter to demote first, which is never the leader. The criteria are, in order: it is
/// unreachable, it fails [`may_vote`], its zone has the most voters, and it is the youngest.
pub(crate) fn weakest_voter(table: &Membership, view: &LeaderView, voters: &Voters) -> Option<NodeId> {
    let others = voters.iter().copied().filter(|voter| *voter != view.leader);
    others.max_by_key(|voter| {
        let record = table.get(*voter);
        let serves = record.is_some_and(may_vote);
        let zone_size = record.map_or(usize::MAX, |record| voters_in_zone(table, voters, record));
        (Reverse(view.reaches(*voter)), Reverse(serves), zone_size, *voter)
    })
}

/// Demotes voters until their number is odd (M3) and at most `most`. Returns `None` if that would leave no
/// voter or demote the leader.
pub(crate) fn shrunk(
    table: &Membership,
    view: &LeaderView,
    mut voters: Voters,
    most: usize,
) -> Option<Voters> {
    while voters.len() > most || (voters.len().is_multiple_of(2) && !voters.is_empty()) {
        let weakest = weakest_voter(table, view, &voters)?;
        voters.remove(&weakest);
    }
    (!voters.is_empty()).then_some(voters)
}

/// Demotes one voter if their number is even.
pub(crate) fn make_odd(table: &Membership, view: &LeaderView, voters: Voters) -> Option<Voters> {
    let all = voters.len();
    shrunk(table, view, voters, all)
}
