//! Seats: how sets of voters are judged and chosen. What the autopilot and the plans have in common.

use crate::{Eligibility, LeaderView, Membership, NodeRecord};
use quorate_domain::NodeId;
use std::cmp::Reverse;
use std::collections::BTreeSet;

pub(crate) type Voters = BTreeSet<NodeId>;

/// Whether a node can be given a seat, as far as the table says.
pub(crate) fn may_vote(record: &NodeRecord) -> bool {
    record.ballot == Eligibility::Free
        && record.standing.is_serving()
        && record.replaced.is_none()
        && record.replaces.is_none()
}

/// The learner that should have the next seat: of the zone with the fewest voters, then the oldest.
pub(crate) fn best_learner(
    table: &Membership,
    voters: &Voters,
    is_candidate: impl Fn(NodeId, &NodeRecord) -> bool,
) -> Option<NodeId> {
    let learners = table.iter().filter(|(id, _)| !voters.contains(id) && !table.voters().contains(id));
    let learners = learners.filter(|(id, record)| is_candidate(*id, record));
    learners.min_by_key(|(id, record)| (voters_in_zone(table, voters, record), *id)).map(|(id, _)| id)
}

/// How many voters stand in the zone of this node. Nodes that name no zone stand together.
fn voters_in_zone(table: &Membership, voters: &Voters, record: &NodeRecord) -> usize {
    let zones = voters.iter().filter_map(|voter| table.get(*voter)).map(|voter| &voter.profile.zone);
    zones.filter(|zone| **zone == record.profile.zone).count()
}

/// The voter that should give its seat up first: one that is not reachable, that does not serve, of the fullest zone, the youngest.
/// Never the leader.
pub(crate) fn weakest_voter(table: &Membership, view: &LeaderView, voters: &Voters) -> Option<NodeId> {
    let others = voters.iter().copied().filter(|voter| *voter != view.leader);
    others.max_by_key(|voter| {
        let record = table.get(*voter);
        let serves = record.is_some_and(may_vote);
        let zone_size = record.map_or(usize::MAX, |record| voters_in_zone(table, voters, record));
        (Reverse(view.reaches(*voter)), Reverse(serves), zone_size, *voter)
    })
}

/// Fewer voters, an odd number of at most so many. `None` if nobody can be left out.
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

/// The same voters, or one fewer if their number is even.
pub(crate) fn make_odd(table: &Membership, view: &LeaderView, voters: Voters) -> Option<Voters> {
    let all = voters.len();
    shrunk(table, view, voters, all)
}
