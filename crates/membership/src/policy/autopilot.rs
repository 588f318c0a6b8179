//! The autopilot: who should vote, by what the leader sees. It wishes for one thing at a time; the leader proposes it.
//!
//! Pure. It keeps an odd number of voters, grows only by learners that were caught up for a while, and never wishes for
//! what would leave a quorum to nodes that are not reachable.

use crate::model::event_log::ids;
use crate::policy::voter_selection::{Voters, best_learner, make_odd, may_vote, shrunk};
use crate::{
    Change, DRAIN_WITHIN, Eligibility, LeaderView, Membership, Mode, NodeRecord, NodeState, NodeView,
    VoterCount,
};
use quorate_domain::{LogTime, NodeId, Span};

/// For how long learners must have been caught up that join a single voter.
const SINGLE_VOTER_STABLE: Span = Span::from_millis(1_000);
/// A node that is to be replaced and was silent for longer will not drain any more. One that restarts, or whose network stutters, is back by then.
const REMOVE_UNDRAINED_AFTER: Span = Span::from_millis(15_000);

/// What should change, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AutopilotAction {
    /// The change.
    pub change: Change,
    /// Why, for the event.
    pub why: String,
}

/// What the autopilot wishes for now, if anything.
#[must_use]
pub fn autopilot_action(table: &Membership, view: &LeaderView, now: LogTime) -> Option<AutopilotAction> {
    let count = view.count_voters(table, table.voters());
    // One thing at a time: what was wished for before must have come about. Without a quorum nothing does.
    if table.cluster().is_none() || view.voters != *table.voters() || !count.has_quorum() {
        return None;
    }
    let replacement = advance_replacement(table, view).or_else(|| cancel_stale_replacement(table, view, now));
    let action = replacement.or_else(|| match table.autopilot().mode {
        Mode::Paused => None,
        Mode::Active => replace_dead_voter(table, view)
            .or_else(|| resize(table, view))
            .or_else(|| remove_dead_learner(table, view)),
    })?;
    let after = view.count_voters(table, action.change.voters().unwrap_or(table.voters()));
    is_safe(count, after).then_some(action)
}

/// A newcomer that is ready takes the place it came for. An old node that still works gives its seat first, then leaves its work, and
/// only then the table: no client sees it go, and what it holds of budgets comes back.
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

/// Who was thought dead, and has worked for as long as a dead voter is waited for while nobody came, is not to be replaced any more: the
/// next newcomer would throw it out.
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

/// A learner takes the seat of a voter that is gone for good.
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

/// More voters while there are learners for two more; fewer if fewer are wanted.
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
    // An even number comes from elsewhere: one more makes it odd. Otherwise two at once, never through an even number.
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

/// A learner that is gone for good leaves the table.
fn remove_dead_learner(table: &Membership, view: &LeaderView) -> Option<AutopilotAction> {
    let limit = table.autopilot().dead_learner;
    let is_learner = |node: &NodeId| !table.voters().contains(node) && *node != view.leader;
    let learners = table.iter().map(|(id, _)| id).filter(is_learner);
    let dead = learners.filter(|learner| view.silent(*learner) > limit).max_by_key(|id| view.silent(*id))?;
    let why = format!("it was silent for {} h", view.silent(dead).millis() / 3_600_000);
    Some(AutopilotAction { change: Change::Remove { node: dead, voters: table.voters().clone() }, why })
}

/// Learners that may have a seat now.
fn candidates(table: &Membership, view: &LeaderView) -> impl Fn(NodeId, &NodeRecord) -> bool {
    move |node, record| {
        let peer = view.nodes.get(&node);
        may_vote(record) && peer.is_some_and(|peer| is_stable(table, peer))
    }
}

fn is_stable(table: &Membership, peer: &NodeView) -> bool {
    let stable = table.autopilot().stable;
    // Nothing is worse than what is in one place alone.
    let enough = if table.voters().len() == 1 { stable.min(SINGLE_VOTER_STABLE) } else { stable };
    peer.is_reachable() && peer.caught_up.is_some_and(|caught_up| caught_up >= enough)
}

/// Whether a majority of those who would vote can be reached, and is left when those that drain are stopped; where none is left now, whether
/// it gets no worse.
fn is_safe(before: VoterCount, after: VoterCount) -> bool {
    after.has_quorum() && after.tolerance() >= before.tolerance().min(0)
}
