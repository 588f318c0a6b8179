//! The autopilot: who should vote, by what the leader sees. It wishes for one thing at a time; the leader proposes it.
//!
//! Pure. It keeps an odd number of voters, grows only by learners that were caught up for a while, and never wishes for
//! what would leave a quorum to nodes that are not reachable.

use crate::model::event_log::ids;
use crate::policy::voter_selection;
use crate::{Ballot, Change, DRAIN_WITHIN, Membership, Mode, NodeRecord, Seen, Sight, Standing, Strength};
use quorate_domain::{LogTime, NodeId, Span};
use std::collections::BTreeSet;

/// For how long learners must have been caught up that join a single voter.
const STABLE_FOR_ONE: Span = Span::from_millis(1_000);
/// A node that is to be replaced and was silent for longer will not drain any more. One that restarts, or whose network stutters, is back by then.
const GONE: Span = Span::from_millis(15_000);

/// What should change, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wish {
    /// The change.
    pub change: Change,
    /// Why, for the event.
    pub why: String,
}

/// What the autopilot wishes for now, if anything.
#[must_use]
pub fn wish(table: &Membership, sight: &Sight, now: LogTime) -> Option<Wish> {
    let strength = sight.strength(table, table.voters());
    // One thing at a time: what was wished for before must have come about. Without a quorum nothing does.
    if table.cluster().is_none() || sight.voters != *table.voters() || !strength.has_quorum() {
        return None;
    }
    let asked = succession(table, sight).or_else(|| lapse(table, sight, now));
    let wish = asked.or_else(|| match table.autopilot().mode {
        Mode::Paused => None,
        Mode::Active => swap(table, sight).or_else(|| resize(table, sight)).or_else(|| clean(table, sight)),
    })?;
    let after = sight.strength(table, wish.change.voters().unwrap_or(table.voters()));
    is_safe(strength, after).then_some(wish)
}

/// A newcomer that is ready takes the place it came for. An old node that still works gives its seat first, then leaves its work, and
/// only then the table: no client sees it go, and what it holds of budgets comes back.
fn succession(table: &Membership, sight: &Sight) -> Option<Wish> {
    table.iter().find_map(|(new, record)| {
        let node = record.replaces?;
        let old = table.get(node)?;
        if !record.standing.is_serving() || !is_stable(table, sight.nodes.get(&new)?) {
            return None;
        }
        let mut voters = table.voters().clone();
        if voters.remove(&node) && record.ballot == Ballot::Free {
            voters.insert(new);
        }
        let voters = voter_selection::odd(table, sight, voters)?;
        let change = match old.standing {
            Standing::Drained { .. } => Change::Remove { node, voters },
            _ if sight.silent(node) > GONE => Change::Remove { node, voters },
            Standing::Serving | Standing::Draining(_) if voters != *table.voters() => Change::Seat { voters },
            Standing::Serving if sight.reaches(node) => Change::Drain { node, within: Some(DRAIN_WITHIN) },
            Standing::Serving | Standing::Draining(_) => return None,
        };
        Some(Wish { change, why: format!("{} takes the place of node {node}", record.name) })
    })
}

/// Who was thought dead, and has worked for as long as a dead voter is waited for while nobody came, is not to be replaced any more: the
/// next newcomer would throw it out.
fn lapse(table: &Membership, sight: &Sight, now: LogTime) -> Option<Wish> {
    let patience = table.autopilot().dead_voter;
    let is_well = |node: &NodeId| {
        let seen = sight.nodes.get(node).filter(|seen| seen.is_reachable());
        seen.and_then(|seen| seen.caught_up).is_some_and(|caught_up| caught_up >= patience)
    };
    let is_left = |record: &NodeRecord| {
        record.standing.is_serving() && record.replaced.is_some_and(|mark| now.since(mark.since) >= patience)
    };
    let (node, _) = table
        .iter()
        .find(|(node, record)| is_left(record) && is_well(node) && table.successor(*node).is_none())?;
    let why = format!("it has served for {} s, and nobody came to take its place", patience.millis() / 1_000);
    Some(Wish { change: Change::Stay { node }, why })
}

/// A learner takes the seat of a voter that is gone for good.
fn swap(table: &Membership, sight: &Sight) -> Option<Wish> {
    let settings = table.autopilot();
    let dead = table.voters().iter().copied().filter(|voter| sight.silent(*voter) > settings.dead_voter);
    let dead = dead.max_by_key(|voter| sight.silent(*voter))?;
    let mut voters = table.voters().clone();
    voters.remove(&dead);
    let heir = voter_selection::best(table, &voters, candidates(table, sight))?;
    voters.insert(heir);
    let why = format!("node {dead} was silent for {} s", sight.silent(dead).millis() / 1_000);
    Some(Wish { change: Change::Seat { voters }, why })
}

/// More voters while there are learners for two more; fewer if fewer are wanted.
fn resize(table: &Membership, sight: &Sight) -> Option<Wish> {
    let (before, goal) = (table.voters(), table.autopilot().goal());
    let after = if before.len() > goal {
        voter_selection::shrunk(table, sight, before.clone(), goal)?
    } else {
        grown(table, sight, before.clone(), goal)
    };
    if after == *before {
        return None;
    }
    let why = format!("{} of {goal} voters", ids(before));
    Some(Wish { change: Change::Seat { voters: after }, why })
}

fn grown(table: &Membership, sight: &Sight, before: BTreeSet<NodeId>, goal: usize) -> BTreeSet<NodeId> {
    // An even number comes from elsewhere: one more makes it odd. Otherwise two at once, never through an even number.
    let more = if before.len().is_multiple_of(2) { 1 } else { 2 };
    if before.len() + more > goal {
        return before;
    }
    let mut after = before.clone();
    for _ in 0..more {
        let Some(next) = voter_selection::best(table, &after, candidates(table, sight)) else {
            return before;
        };
        after.insert(next);
    }
    after
}

/// A learner that is gone for good leaves the table.
fn clean(table: &Membership, sight: &Sight) -> Option<Wish> {
    let limit = table.autopilot().dead_learner;
    let is_learner = |node: &NodeId| !table.voters().contains(node) && *node != sight.leader;
    let learners = table.iter().map(|(id, _)| id).filter(is_learner);
    let dead =
        learners.filter(|learner| sight.silent(*learner) > limit).max_by_key(|id| sight.silent(*id))?;
    let why = format!("it was silent for {} h", sight.silent(dead).millis() / 3_600_000);
    Some(Wish { change: Change::Remove { node: dead, voters: table.voters().clone() }, why })
}

/// Learners that may have a seat now.
fn candidates(table: &Membership, sight: &Sight) -> impl Fn(NodeId, &NodeRecord) -> bool {
    move |node, record| {
        let seen = sight.nodes.get(&node);
        voter_selection::may_vote(record) && seen.is_some_and(|seen| is_stable(table, seen))
    }
}

fn is_stable(table: &Membership, seen: &Seen) -> bool {
    let stable = table.autopilot().stable;
    // Nothing is worse than what is in one place alone.
    let enough = if table.voters().len() == 1 { stable.min(STABLE_FOR_ONE) } else { stable };
    seen.is_reachable() && seen.caught_up.is_some_and(|caught_up| caught_up >= enough)
}

/// Whether a majority of those who would vote can be reached, and is left when those that drain are stopped; where none is left now, whether
/// it gets no worse.
fn is_safe(before: Strength, after: Strength) -> bool {
    after.has_quorum() && after.tolerance() >= before.tolerance().min(0)
}
