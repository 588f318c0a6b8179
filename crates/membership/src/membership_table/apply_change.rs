//! Applies the changes of operators and the autopilot, and the reports of draining nodes.
//!
//! Every check comes before the first mutation, so a change is applied completely or not at all (M4).

use super::Membership;
use crate::{
    Change, ConditionalChange, Eligibility, EventKind, HandOver, NodeLabel, NodeRecord, NodeState, Rejection,
    Replacement, Report, Requester, Successor, VOTERS_MAX,
};
use quorate_domain::{BootId, LogTime, NodeId};
use std::collections::BTreeSet;

impl Membership {
    /// Applies a change only if the revision is still the one at which it was planned (M4).
    pub(super) fn apply_change(&mut self, at: LogTime, change: ConditionalChange) -> Result<(), Rejection> {
        let ConditionalChange { expected, by, change } = change;
        let revision = self.revision;
        if expected != revision {
            return Err(Rejection::Conflict { expected, revision });
        }
        match change {
            Change::Drain { node, within } => {
                let label = self.member_label(node)?;
                let was_serving = self.is_serving(node);
                self.update_state(node, |state| state.begin_drain(at, by.clone(), within));
                self.record_if(was_serving, (at, by), EventKind::Draining(label));
            }
            Change::Undrain { node } => {
                let label = self.member_label(node)?;
                let was_serving = self.is_serving(node);
                self.update_state(node, |_| NodeState::Serving);
                self.record_if(!was_serving, (at, by), EventKind::Undrained(label));
            }
            Change::Remove { node, voters } => self.remove((at, by), node, voters)?,
            Change::Replace { node, successor } => self.set_replacement((at, by), node, Some(successor))?,
            Change::Stay { node } => self.set_replacement((at, by), node, None)?,
            Change::ConfirmOff { node } => {
                let was_listed = self.unheard.remove(&node).is_some();
                self.record_if(was_listed, (at, by), EventKind::ConfirmedOff(node));
            }
            Change::Seat { voters } => {
                self.check_voters(&voters, None)?;
                self.set_voters((at, by), voters);
            }
            Change::Promote { node, voters } => {
                self.set_eligibility((at, by), node, voters, Eligibility::Free)?;
            }
            Change::Demote { node, voters } => {
                self.set_eligibility((at, by), node, voters, Eligibility::KeptOut)?;
            }
            Change::Autopilot(settings) => {
                let is_new = self.autopilot != settings;
                self.autopilot = settings;
                self.record_if(is_new, (at, by), EventKind::Autopilot(settings));
            }
            Change::HandOver(HandOver { from, to }) => {
                let kind = EventKind::HandedOver(self.member_label(from)?, self.member_label(to)?);
                self.record_if(true, (at, by), kind);
            }
        }
        Ok(())
    }

    /// Applies a node's report on its drain. A report from another start is ignored, because it says nothing
    /// about the running process (M6).
    pub(super) fn apply_drain_report(
        &mut self,
        at: LogTime,
        (node, boot): (NodeId, BootId),
        report: Report,
    ) -> Result<(), Rejection> {
        let label = self.member_label(node)?;
        if self.get(node).is_none_or(|record| record.boot != boot) {
            return Ok(());
        }
        let was_draining =
            self.get(node).is_some_and(|record| matches!(record.standing, NodeState::Draining(_)));
        self.update_state(node, |state| state.after_report(at, report));
        if was_draining && report == Report::Drained {
            self.revision += 1;
            self.record_node_event(at, node, |_| EventKind::Drained(label));
        }
        Ok(())
    }

    fn remove(
        &mut self,
        when: (LogTime, Requester),
        node: NodeId,
        voters: BTreeSet<NodeId>,
    ) -> Result<(), Rejection> {
        let label = self.member_label(node)?;
        self.check_voters(&voters, Some(node))?;
        let gone = self.nodes.remove(&node);
        self.retired.extend(gone.as_ref().map(|record| record.storage));
        // This includes a new node that has not reported its start yet, since it admits requests before that.
        let may_run = |record: &NodeRecord| !matches!(record.standing, NodeState::Drained { .. });
        if gone.as_ref().is_some_and(may_run) {
            self.unheard.insert(node, when.0);
        }
        // If the removed node was itself a successor, its own successor inherits the node that it was to
        // replace.
        let next = gone.and_then(|record| record.replaces);
        let waiting = self.nodes.values_mut().filter(|record| record.replaces == Some(node));
        waiting.for_each(|record| record.replaces = next);
        self.set_voters(when.clone(), voters);
        self.record_if(true, when, EventKind::Removed(label));
        Ok(())
    }

    /// Marks a node for replacement, or clears the mark if `successor` is `None`.
    fn set_replacement(
        &mut self,
        (at, by): (LogTime, Requester),
        node: NodeId,
        successor: Option<Successor>,
    ) -> Result<(), Rejection> {
        let label = self.member_label(node)?;
        let before = self.get(node).and_then(|record| record.replaced);
        if before.map(|replacement| replacement.by) == successor {
            return Ok(());
        }
        if let Some(record) = self.nodes.get_mut(&node) {
            record.replaced = successor.map(|by| Replacement { by, since: at });
        }
        let kind = if successor.is_some() { EventKind::ToBeReplaced(label) } else { EventKind::Stays(label) };
        self.record_if(true, (at, by), kind);
        Ok(())
    }

    fn set_eligibility(
        &mut self,
        when: (LogTime, Requester),
        node: NodeId,
        voters: BTreeSet<NodeId>,
        ballot: Eligibility,
    ) -> Result<(), Rejection> {
        let label = self.member_label(node)?;
        self.check_voters(&voters, None)?;
        let before = self.nodes.get_mut(&node).map(|record| std::mem::replace(&mut record.ballot, ballot));
        let kind = match ballot {
            Eligibility::Free => EventKind::LetIn(label),
            Eligibility::KeptOut => EventKind::KeptOut(label),
        };
        self.record_if(before != Some(ballot), when.clone(), kind);
        self.set_voters(when, voters);
        Ok(())
    }

    /// Checks that there are 1 to [`VOTERS_MAX`] voters, and that all remain members (M3). Plans and the
    /// autopilot keep their number odd, and check that they are reachable.
    fn check_voters(&self, voters: &BTreeSet<NodeId>, leaving: Option<NodeId>) -> Result<(), Rejection> {
        let stays = |voter: &NodeId| self.nodes.contains_key(voter) && Some(*voter) != leaving;
        let fits = (1..=VOTERS_MAX).contains(&voters.len()) && voters.iter().all(stays);
        let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        if fits { Ok(()) } else { Err(Rejection::Voters(number(voters.len()), number(VOTERS_MAX))) }
    }

    fn set_voters(&mut self, when: (LogTime, Requester), voters: BTreeSet<NodeId>) {
        let before = std::mem::replace(&mut self.voters, voters.clone());
        self.record_if(before != voters, when, EventKind::Seated { before, after: voters });
    }

    fn member_label(&self, node: NodeId) -> Result<NodeLabel, Rejection> {
        self.label(node).ok_or(Rejection::Unknown(node))
    }

    fn is_serving(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(|record| record.standing.is_serving())
    }

    fn update_state(&mut self, node: NodeId, change: impl FnOnce(NodeState) -> NodeState) {
        if let Some(record) = self.nodes.get_mut(&node) {
            record.standing = change(std::mem::take(&mut record.standing));
        }
    }

    /// Records an event and raises the revision if `changed` is true. A no-op thus leaves plans valid (M4).
    fn record_if(&mut self, changed: bool, (at, by): (LogTime, Requester), kind: EventKind) {
        if changed {
            self.revision += 1;
            self.events.record(at, by, kind);
        }
    }
}
