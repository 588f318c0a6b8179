//! Chooses the target of a leadership transfer.
//!
//! One rule covers every reason for a transfer: the target must have a less serious [`Objection`] than the
//! leader. Leadership therefore never oscillates.

use crate::{CAUGHT_UP_LAG, Change, Check, HandOver, LeaderView, Membership, NodeView, Rejection, Verdict};
use quorate_domain::{NodeId, Span};
use std::fmt;

/// A few heartbeats. A node that has been silent for this long may be dead, even if it has no lag yet.
const RECENT_CONTACT: Span = Span::from_millis(1_500);

/// A reason why a node should not lead, ordered from the least to the most serious.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Objection {
    /// A transfer to another node was requested.
    Unwanted,
    /// The node reports an unhealthy disk or clock.
    Unfit,
    /// The node is draining or drained.
    Leaving,
    /// The node is not a voter, or is about to lose its vote.
    Unseated,
    /// The node is unreachable, or is about to stop.
    Gone,
}

/// Returns the most serious objection to a node as leader, if there is any.
#[must_use]
pub fn objection(table: &Membership, view: &LeaderView, node: NodeId) -> Option<Objection> {
    let is_voter = view.voters.contains(&node) && table.voters().contains(&node);
    if !view.reaches(node) {
        Some(Objection::Gone)
    } else if !is_voter {
        Some(Objection::Unseated)
    } else if !table.get(node).is_some_and(|record| record.standing.is_serving()) {
        Some(Objection::Leaving)
    } else {
        view.unfit.get(&node).map(|_| Objection::Unfit)
    }
}

/// Returns the voter that should take over from the leader `from`, which has the objection `reason`.
///
/// Only voters with a less serious objection qualify. Of those, the least objection wins, then recent
/// contact, then the least lag, then the lowest id.
#[must_use]
pub fn next_leader(table: &Membership, view: &LeaderView, from: NodeId, reason: Objection) -> Option<NodeId> {
    let others = view.voters.iter().copied().filter(|voter| *voter != from);
    let ranked = others.map(|voter| (objection(table, view, voter), voter));
    let better = ranked.filter(|(objection, _)| *objection < Some(reason));
    let nearest = better.min_by_key(|(objection, voter)| {
        let peer = view.nodes.get(voter);
        let is_recent = peer.is_some_and(|peer| peer.silent < RECENT_CONTACT);
        (*objection, !is_recent, lag(peer), *voter)
    });
    nearest.map(|(_, voter)| voter)
}

/// Plans a leadership transfer, and returns the change with its checks. There is no change if `to` already
/// leads, or if no voter qualifies. `from` is the leader that the caller expects.
pub(crate) fn plan(
    table: &Membership,
    view: &LeaderView,
    (from, to): (Option<NodeId>, Option<NodeId>),
) -> Result<(Option<Change>, Vec<Check>), Rejection> {
    let leader = view.leader;
    if let Some(unknown) = to.filter(|to| table.get(*to).is_none()) {
        return Err(Rejection::Unknown(unknown));
    }
    if from.is_some_and(|from| from != leader) {
        return Err(Rejection::OtherLeader(leader));
    }
    if to == Some(leader) {
        return Ok((None, Vec::new()));
    }
    let Some(to) = to.or_else(|| next_leader(table, view, leader, Objection::Unwanted)) else {
        return Ok((None, check_other_voters(table, view)));
    };
    let change = Change::HandOver(HandOver { from: leader, to });
    Ok((Some(change), vec![check(table, view, to)]))
}

/// Explains why none of the other voters can lead.
fn check_other_voters(table: &Membership, view: &LeaderView) -> Vec<Check> {
    let others = view.voters.iter().copied().filter(|voter| *voter != view.leader);
    let checks: Vec<Check> = others.map(|voter| check(table, view, voter)).collect();
    let alone = || vec![Check { verdict: Verdict::Refused, text: "there is no other voter".to_owned() }];
    if checks.is_empty() { alone() } else { checks }
}

fn check(table: &Membership, view: &LeaderView, node: NodeId) -> Check {
    let name = table.get(node).map_or_else(|| format!("node {node}"), |record| record.name.to_string());
    let (verdict, text) = match (objection(table, view, node), lag(view.nodes.get(&node))) {
        (Some(objection), _) => {
            let unfit = view.unfit.get(&node).filter(|_| objection == Objection::Unfit);
            let why = unfit.map_or_else(|| objection.to_string(), ToString::to_string);
            (Verdict::Refused, format!("{name} cannot lead: {why}"))
        }
        (None, 0..CAUGHT_UP_LAG) => {
            (Verdict::Fine, format!("{name} is a voter, is serving and is caught up"))
        }
        (None, _) => (Verdict::Warned, format!("{name} is not caught up: writes will wait until it is")),
    };
    Check { verdict, text }
}

fn lag(peer: Option<&NodeView>) -> u64 {
    peer.and_then(|peer| peer.lag).unwrap_or(u64::MAX)
}

impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unwanted => f.write_str("another node was requested"),
            Self::Unfit => f.write_str("its disk or clock is unhealthy"),
            Self::Leaving => f.write_str("it is drained, or is being drained"),
            Self::Unseated => f.write_str("it is not a voter"),
            Self::Gone => f.write_str("it is not reachable"),
        }
    }
}
