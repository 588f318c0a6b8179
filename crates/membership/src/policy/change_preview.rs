//! Previews an operator's change: the resulting voters, the fault tolerance and the safety checks.
//!
//! A plan is a pure function of the table and the leader's view. It is applied as one [`ConditionalChange`],
//! which carries the revision at which the plan was made (M4).

use crate::data_types::event_log::ids;
use crate::policy::leadership_transfer_target;
use crate::policy::voter_selection::{best_learner, make_odd, may_vote, weakest_voter};
use crate::{
    AutopilotSettings, CAUGHT_UP_LAG, Change, Check, ConditionalChange, Eligibility, HandOver, LeaderView,
    Membership, NodeRecord, Rejection, Requester, Successor, Verdict,
};
use quorate_domain::{LogTime, NodeId, Span};
use serde::Serialize;
use std::collections::BTreeSet;

/// A change that an operator asks to have planned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeRequest {
    /// Drains a node, with an optional time limit for its requests.
    Drain(NodeId, Option<Span>),
    /// Returns a node to service.
    Undrain(NodeId),
    /// Removes a node permanently.
    Remove(NodeId),
    /// Marks a node to be replaced by one that joins later.
    Replace(NodeId, Successor),
    /// Cancels a node's replacement.
    Stay(NodeId),
    /// Confirms that a removed node is no longer running.
    ConfirmOff(NodeId),
    /// Makes the first node a voter, in place of the second if that is given.
    Promote(NodeId, Option<NodeId>),
    /// Bars a node from voting.
    Demote(NodeId),
    /// Replaces the autopilot's settings.
    Autopilot(AutopilotSettings),
    /// Transfers leadership.
    Lead {
        /// The leader that the operator expects. `None` accepts any.
        from: Option<NodeId>,
        /// The next leader. `None` selects the best candidate.
        to: Option<NodeId>,
    },
}

/// The predicted effect of a [`ChangeRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Plan {
    /// The revision at which the plan was made.
    pub revision: u64,
    /// The change to apply, or `None` if there is nothing to change.
    #[serde(skip)]
    pub change: Option<Change>,
    /// The current voters.
    pub voters_before: BTreeSet<NodeId>,
    /// The voters after the change.
    pub voters_after: BTreeSet<NodeId>,
    /// The current size of a quorum.
    pub quorum_before: usize,
    /// The size of a quorum after the change.
    pub quorum_after: usize,
    /// How many more voters may fail before, during and after the change.
    pub tolerance: Tolerance,
    /// The leadership transfer, if the change is one.
    pub hand_over: Option<HandOver>,
    /// The results of the safety checks.
    pub checks: Vec<Check>,
}

/// The number of further voters that may fail at once. See [`crate::VoterCount::tolerance`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Tolerance {
    /// The tolerance now.
    pub before: i64,
    /// The tolerance while the voters change, when both the old and the new majority are needed.
    pub during: i64,
    /// The tolerance after the change. For a drain, this assumes that the node has been stopped.
    pub after: i64,
}

impl Plan {
    /// Plans a request. An unsafe change still gets a plan, which lists its [refusals](Self::refusals).
    ///
    /// # Errors
    /// The request names an unknown node, or expects another leader.
    pub fn of(table: &Membership, view: &LeaderView, request: &ChangeRequest) -> Result<Self, Rejection> {
        let mut draft = Draft { table, view, checks: Vec::new(), leaving: None };
        let before = table.voters().clone();
        let (change, after) = draft.choose(request)?;
        if change.is_some() {
            draft.run_checks(request, &before, &after);
        }
        let [now, then] = [&before, &after].map(|voters| view.count_voters(table, voters));
        let tolerance = Tolerance {
            before: now.tolerance(),
            during: now.tolerance().min(then.tolerance()),
            after: draft.count_after(&after).tolerance(),
        };
        let hand_over = if let Some(Change::HandOver(hand_over)) = &change { Some(*hand_over) } else { None };
        Ok(Self {
            revision: table.revision(),
            change,
            hand_over,
            quorum_before: now.quorum(),
            quorum_after: then.quorum(),
            voters_before: before,
            voters_after: after,
            tolerance,
            checks: draft.checks,
        })
    }

    /// Returns the change that applies exactly this plan (M4), or `None` if there is nothing to change. The
    /// caller must check [`Self::refusals`] first.
    #[must_use]
    pub fn to_change(&self, by: Requester) -> Option<ConditionalChange> {
        let change = self.change.clone()?;
        Some(ConditionalChange { expected: self.revision, by, change })
    }

    /// Returns the reasons why the plan must not be applied.
    pub fn refusals(&self) -> impl Iterator<Item = &str> {
        let refused = self.checks.iter().filter(|check| check.verdict == Verdict::Refused);
        refused.map(|check| check.text.as_str())
    }
}

struct Draft<'a> {
    table: &'a Membership,
    view: &'a LeaderView,
    checks: Vec<Check>,
    /// The node to be drained. It keeps its vote, but is expected to be stopped.
    leaving: Option<NodeId>,
}

impl<'a> Draft<'a> {
    /// Returns the change, unless there is nothing to change, and the voters after it.
    fn choose(&mut self, request: &ChangeRequest) -> Result<(Option<Change>, BTreeSet<NodeId>), Rejection> {
        let same = self.table.voters().clone();
        Ok(match *request {
            ChangeRequest::Drain(node, within) => {
                let record = self.member(node)?;
                self.leaving = Some(node);
                (record.standing.is_serving().then_some(Change::Drain { node, within }), same)
            }
            ChangeRequest::Undrain(node) => {
                let record = self.member(node)?;
                ((!record.standing.is_serving()).then_some(Change::Undrain { node }), same)
            }
            ChangeRequest::Replace(node, successor) => {
                let record = self.member(node)?;
                let is_new = record.replaced.map(|mark| mark.by) != Some(successor);
                (is_new.then_some(Change::Replace { node, successor }), same)
            }
            ChangeRequest::Stay(node) => {
                let record = self.member(node)?;
                (record.replaced.is_some().then_some(Change::Stay { node }), same)
            }
            ChangeRequest::ConfirmOff(node) => {
                if !self.table.is_gone(node) {
                    let name = &self.member(node)?.name;
                    self.refuse(format!(
                        "{name} is still a member: only a removed node can be confirmed off"
                    ));
                }
                let may_run = self.table.removed_undrained(LogTime::default()).any(|gone| gone == node);
                (may_run.then_some(Change::ConfirmOff { node }), same)
            }
            ChangeRequest::Remove(node) => {
                self.member(node)?;
                let voters = self.voters_without(node);
                (Some(Change::Remove { node, voters: voters.clone() }), voters)
            }
            ChangeRequest::Demote(node) => {
                let record = self.member(node)?;
                let is_out = record.ballot == Eligibility::KeptOut && !same.contains(&node);
                let voters = self.voters_without(node);
                ((!is_out).then(|| Change::Demote { node, voters: voters.clone() }), voters)
            }
            ChangeRequest::Promote(node, instead) => {
                let record = self.member(node)?;
                let is_in = record.ballot == Eligibility::Free && same.contains(&node);
                let voters = self.voters_with(node, instead)?;
                ((!is_in).then(|| Change::Promote { node, voters: voters.clone() }), voters)
            }
            ChangeRequest::Autopilot(settings) => {
                ((settings != *self.table.autopilot()).then_some(Change::Autopilot(settings)), same)
            }
            ChangeRequest::Lead { from, to } => {
                let (change, checks) = leadership_transfer_target::plan(self.table, self.view, (from, to))?;
                self.checks.extend(checks);
                (change, same)
            }
        })
    }

    /// Returns the voters without `node`. A caught-up learner takes its vote if there is one. Otherwise the
    /// set shrinks to an odd number (M3).
    fn voters_without(&mut self, node: NodeId) -> BTreeSet<NodeId> {
        let mut voters = self.table.voters().clone();
        if !voters.remove(&node) {
            return voters;
        }
        let can_vote = |id, record: &NodeRecord| id != node && may_vote(record) && self.is_caught_up(id);
        if let Some(promoted) = best_learner(self.table, &voters, can_vote) {
            voters.insert(promoted);
            self.fine(format!("{} is caught up and becomes a voter in its place", self.name(promoted)));
        }
        make_odd(self.table, self.view, voters.clone()).unwrap_or(voters)
    }

    fn voters_with(&mut self, node: NodeId, instead: Option<NodeId>) -> Result<BTreeSet<NodeId>, Rejection> {
        let mut voters = self.table.voters().clone();
        if !voters.insert(node) {
            return Ok(voters);
        }
        let demoted = match instead {
            Some(instead) => {
                let name = &self.member(instead)?.name;
                if !voters.contains(&instead) || instead == node {
                    self.refuse(format!("{name} has no vote to hand over"));
                }
                Some(instead)
            }
            None if voters.len().is_multiple_of(2) => self.weakest_beside(node),
            None => None,
        };
        if let Some(demoted) = demoted {
            voters.remove(&demoted);
            self.fine(format!("{} becomes a learner, to keep the number of voters odd", self.name(demoted)));
        }
        // A single voter is the leader and keeps its vote, so a third voter must make the number odd (M3).
        let can_vote = |id, record: &NodeRecord| may_vote(record) && self.is_caught_up(id);
        if let Some(third) = best_learner(self.table, &voters, can_vote).filter(|_| voters.len() == 2) {
            voters.insert(third);
            self.fine(format!("{} also becomes a voter, to keep the number of voters odd", self.name(third)));
        }
        if !self.is_caught_up(node) {
            self.refuse(format!("{} is not caught up yet", self.name(node)));
        }
        Ok(voters)
    }

    fn weakest_beside(&self, node: NodeId) -> Option<NodeId> {
        let mut others = self.table.voters().clone();
        others.remove(&node);
        weakest_voter(self.table, self.view, &others)
    }

    fn is_caught_up(&self, node: NodeId) -> bool {
        let peer = self.view.nodes.get(&node);
        peer.is_some_and(|peer| peer.is_reachable() && peer.lag.is_some_and(|lag| lag < CAUGHT_UP_LAG))
    }

    fn member(&self, node: NodeId) -> Result<&'a NodeRecord, Rejection> {
        self.table.get(node).ok_or(Rejection::Unknown(node))
    }

    fn name(&self, node: NodeId) -> String {
        self.table.get(node).map_or_else(|| format!("node {node}"), |record| record.name.to_string())
    }

    fn names(&self, nodes: &BTreeSet<NodeId>) -> String {
        nodes.iter().map(|node| self.name(*node)).collect::<Vec<_>>().join(", ")
    }

    fn fine(&mut self, text: String) {
        self.checks.push(Check { verdict: Verdict::Fine, text });
    }

    fn warn(&mut self, text: String) {
        self.checks.push(Check { verdict: Verdict::Warned, text });
    }

    fn refuse(&mut self, text: String) {
        self.checks.push(Check { verdict: Verdict::Refused, text });
    }
}

/// Formats the plan as `voters {1,2,3} → {1,2,4}, …`, or as `leader 1 → 2` for a leadership transfer.
impl std::fmt::Display for Plan {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if let Some(HandOver { from, to }) = self.hand_over {
            return write!(f, "leader {from} → {to}");
        }
        let Tolerance { before, during, after } = self.tolerance;
        let [before, during, after] = [before, during, after]
            .map(|spare| if spare < 0 { "no quorum".to_owned() } else { spare.to_string() });
        write!(f, "voters {} → {}", ids(&self.voters_before), ids(&self.voters_after))?;
        write!(f, ", quorum {} → {}", self.quorum_before, self.quorum_after)?;
        write!(f, ", may fail: {before} → {during} → {after}")
    }
}

mod safety_checks;
