//! Who should lead next. There is one rule for whoever leaves the lead, whatever the reason: it goes to a voter against whom less speaks,
//! so it never goes to and fro.

use crate::{CAUGHT_UP_LAG, Change, Check, HandOver, LeaderView, Membership, NodeView, Rejection, Verdict};
use quorate_domain::{NodeId, Span};
use std::fmt;

/// Who was not heard of for so long, a few heartbeats, may have died, though it lacks nothing yet.
const RECENT_CONTACT: Span = Span::from_millis(1_500);

/// What speaks against a node in the lead, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Objection {
    /// Somebody would rather have another one.
    Unwanted,
    /// Its machine is not fit for it.
    Unfit,
    /// It leaves its work, or has left it.
    Leaving,
    /// It does not vote, or is to lose its seat.
    Unseated,
    /// Nobody hears of it, or will in a moment.
    Gone,
}

/// What speaks against a node, the most serious of it.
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

/// Who should lead instead of `leader`, against whom `reason` speaks: of the voters against whom less does the best one, the nearest to the
/// end of the log.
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

/// What a hand-over would change, and what was looked at; nothing changes if the right one leads already. `from` is who was seen to lead.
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

/// Why none of the other voters can lead.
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
