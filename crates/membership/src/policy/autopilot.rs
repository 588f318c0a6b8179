//! The autopilot, which keeps the voters at their target number and replaces or removes dead nodes.
//!
//! It returns one change at a time, and the leader proposes it. It keeps the number of voters odd, promotes
//! only learners that have been caught up for a while, and never makes the quorum depend on unreachable nodes
//! (M3).

use crate::data_types::event_log::ids;
use crate::policy::voter_selection::{Voters, best_learner, make_odd, may_vote, shrunk, voters_in_zone};
use crate::{
    Change, DRAIN_WITHIN, Eligibility, LeaderView, Membership, Mode, NodeRecord, NodeState, NodeView,
    VoterCount,
};
use quorate_domain::{LogTime, NodeId, Span};
use std::collections::BTreeSet;

/// How long a learner must have been caught up if the cluster has a single voter.
const SINGLE_VOTER_STABLE: Span = Span::from_millis(1_000);
/// How long a node that is being replaced may be silent before it is removed without a drain. A restart or a
/// network hiccup is over by then.
const REMOVE_UNDRAINED_AFTER: Span = Span::from_millis(15_000);
/// With fewer zones, one of them always holds a majority of the voters.
const ZONES_MIN: usize = 3;

/// A change that the autopilot wants to make, with its reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AutopilotAction {
    /// The change to propose.
    pub change: Change,
    /// The reason, for the event log.
    pub why: String,
}

/// Returns the autopilot's next change, if there is one.
#[must_use]
pub fn autopilot_action(table: &Membership, view: &LeaderView, now: LogTime) -> Option<AutopilotAction> {
    let count = view.count_voters(table, table.voters());
    // Raft must have completed the previous change first. Without a quorum, no change could commit.
    if table.cluster().is_none() || view.voters != *table.voters() || !count.has_quorum() {
        return None;
    }
    let replacement = advance_replacement(table, view).or_else(|| cancel_stale_replacement(table, view, now));
    let action = replacement.or_else(|| match table.autopilot().mode {
        Mode::Paused => None,
        Mode::Active => replace_dead_voter(table, view)
            .or_else(|| resize(table, view))
            .or_else(|| remove_dead_learner(table, view))
            .or_else(|| spread_over_zones(table, view)),
    })?;
    let after = view.count_voters(table, action.change.voters().unwrap_or(table.voters()));
    is_safe(count, after).then_some(action)
}

/// Returns the next step of a replacement whose successor is stable.
///
/// If the old node is still running, it first loses its vote, then drains, and only then is removed. Clients
/// therefore notice nothing, and its grants return to the ledger.
fn advance_replacement(table: &Membership, view: &LeaderView) -> Option<AutopilotAction> {
    table.iter().find_map(|(new, record)| {
        let node = record.replaces?;
        let old = table.get(node)?;
        if !record.standing.is_serving() || !is_stable(table, view.nodes.get(&new)?) {
            return None;
        }
        let mut voters = table.voters().clone();
        if voters.remove(&node) && record.ballot == Eligibility::Free {
            voters.insert(new);
        }
        let voters = make_odd(table, view, voters)?;
        let change = match old.standing {
            NodeState::Drained { .. } => Change::Remove { node, voters },
            _ if view.silent(node) > REMOVE_UNDRAINED_AFTER => Change::Remove { node, voters },
            NodeState::Serving | NodeState::Draining(_) if voters != *table.voters() => {
                Change::Seat { voters }
            }
            NodeState::Serving if view.reaches(node) => Change::Drain { node, within: Some(DRAIN_WITHIN) },
            NodeState::Serving | NodeState::Draining(_) => return None,
        };
        Some(AutopilotAction { change, why: format!("{} takes the place of node {node}", record.name) })
    })
}

/// Cancels the replacement of a node that was presumed dead, but has been healthy for `dead_voter` while no
/// successor joined. Otherwise the next node to join would evict it.
fn cancel_stale_replacement(table: &Membership, view: &LeaderView, now: LogTime) -> Option<AutopilotAction> {
    let timeout = table.autopilot().dead_voter;
    let is_healthy = |node: &NodeId| {
        let peer = view.nodes.get(node).filter(|peer| peer.is_reachable());
        peer.and_then(|peer| peer.caught_up).is_some_and(|caught_up| caught_up >= timeout)
    };
    let is_overdue = |record: &NodeRecord| {
        record.standing.is_serving() && record.replaced.is_some_and(|mark| now.since(mark.since) >= timeout)
    };
    let (node, _) = table
        .iter()
        .find(|(node, record)| is_overdue(record) && is_healthy(node) && table.successor(*node).is_none())?;
    let why = format!("it has served for {} s, and nobody came to take its place", timeout.millis() / 1_000);
    Some(AutopilotAction { change: Change::Stay { node }, why })
}

/// Gives the vote of the longest-silent dead voter to a learner.
fn replace_dead_voter(table: &Membership, view: &LeaderView) -> Option<AutopilotAction> {
    let settings = table.autopilot();
    let dead = table.voters().iter().copied().filter(|voter| view.silent(*voter) > settings.dead_voter);
    let dead = dead.max_by_key(|voter| view.silent(*voter))?;
    let mut voters = table.voters().clone();
    voters.remove(&dead);
    let promoted = best_learner(table, &voters, candidates(table, view))?;
    voters.insert(promoted);
    let why = format!("node {dead} was silent for {} s", view.silent(dead).millis() / 1_000);
    Some(AutopilotAction { change: Change::Seat { voters }, why })
}

/// Moves the number of voters towards the goal. It grows only if enough learners are stable.
fn resize(table: &Membership, view: &LeaderView) -> Option<AutopilotAction> {
    let (before, goal) = (table.voters(), table.autopilot().goal());
    let after = if before.len() > goal {
        shrunk(table, view, before.clone(), goal)?
    } else {
        grown(table, view, before.clone(), goal)
    };
    if after == *before {
        return None;
    }
    let why = format!("{} of {goal} voters", ids(before));
    Some(AutopilotAction { change: Change::Seat { voters: after }, why })
}

fn grown(table: &Membership, view: &LeaderView, before: Voters, goal: usize) -> Voters {
    // Add two voters at once, so that their number stays odd (M3). The autopilot never produces an even
    // number, but if it finds one, a single voter corrects it.
    let more = if before.len().is_multiple_of(2) { 1 } else { 2 };
    if before.len() + more > goal {
        return before;
    }
    let mut after = before.clone();
    for _ in 0..more {
        let Some(next) = best_learner(table, &after, candidates(table, view)) else {
            return before;
        };
        after.insert(next);
    }
    after
}

/// Moves a vote out of a zone whose loss would cost the quorum. That happens when nodes join zone by zone.
fn spread_over_zones(table: &Membership, view: &LeaderView) -> Option<AutopilotAction> {
    let zones: BTreeSet<_> = table.iter().filter_map(|(_, record)| record.profile.zone.as_ref()).collect();
    if zones.len() < ZONES_MIN {
        return None;
    }
    let mut voters = table.voters().clone();
    let zone_size = |node| table.get(node).map_or(0, |record| voters_in_zone(table, table.voters(), record));
    let is_crowded = |voter: &NodeId| *voter != view.leader && 2 * zone_size(*voter) > voters.len();
    let demoted = voters.iter().copied().filter(is_crowded).max_by_key(|it| (!view.reaches(*it), *it))?;
    let zone = table.get(demoted)?.profile.zone.as_ref()?;
    let promoted = best_learner(table, &voters, candidates(table, view))
        .filter(|learner| zone_size(*learner) + 1 < zone_size(demoted))?;
    voters.remove(&demoted);
    voters.insert(promoted);
    Some(AutopilotAction { change: Change::Seat { voters }, why: format!("zone {zone} held most voters") })
}

/// Removes the longest-silent dead learner from the table.
fn remove_dead_learner(table: &Membership, view: &LeaderView) -> Option<AutopilotAction> {
    let limit = table.autopilot().dead_learner;
    let is_learner = |node: &NodeId| !table.voters().contains(node) && *node != view.leader;
    let learners = table.iter().map(|(id, _)| id).filter(is_learner);
    let dead = learners.filter(|learner| view.silent(*learner) > limit).max_by_key(|id| view.silent(*id))?;
    let why = format!("it was silent for {} h", view.silent(dead).millis() / 3_600_000);
    Some(AutopilotAction { change: Change::Remove { node: dead, voters: table.voters().clone() }, why })
}

/// Returns a filter for the learners that may be promoted now.
fn candidates(table: &Membership, view: &LeaderView) -> impl Fn(NodeId, &NodeRecord) -> bool {
    move |node, record| {
        let peer = view.nodes.get(&node);
        may_vote(record) && peer.is_some_and(|peer| is_stable(table, peer))
    }
}

fn is_stable(table: &Membership, peer: &NodeView) -> bool {
    let stable = table.autopilot().stable;
    // A single voter holds the only copy that commits wait for, so promote sooner.
    let enough = if table.voters().len() == 1 { stable.min(SINGLE_VOTER_STABLE) } else { stable };
    peer.is_reachable() && peer.caught_up.is_some_and(|caught_up| caught_up >= enough)
}

/// Returns whether a majority of the new voters is reachable (M3), and remains once draining nodes are
/// stopped. If no majority would remain even now, the change must only not make that worse.
fn is_safe(before: VoterCount, after: VoterCount) -> bool {
    after.has_quorum() && after.tolerance() >= before.tolerance().min(0)
}
