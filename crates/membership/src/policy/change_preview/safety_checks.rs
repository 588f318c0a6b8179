//! The safety checks of a plan: whether other nodes keep serving, and whether a quorum remains.

use super::{ChangeRequest, Draft};
use crate::policy::voter_selection::Voters;
use crate::{NodeState, Presence, VoterCount};
use quorate_domain::NodeId;

impl Draft<'_> {
    /// Adds the checks for a request. A change of voters needs an odd number of them, a reachable majority of
    /// both the old and the new set, and no other change under way (M3).
    pub(super) fn run_checks(&mut self, request: &ChangeRequest, before: &Voters, after: &Voters) {
        match request {
            // These requests remove no vote and stop no node.
            ChangeRequest::Undrain(_) | ChangeRequest::Autopilot(_) | ChangeRequest::Lead { .. } => return,
            ChangeRequest::Replace(node, _) => return self.check_replacement(*node),
            ChangeRequest::Stay(node) => return self.check_stay(*node),
            ChangeRequest::ConfirmOff(node) => {
                return self.warn(format!(
                    "key revocations will no longer list node {node}: if it is still running, it keeps \
                     serving revoked keys that work without a quorum"
                ));
            }
            ChangeRequest::Remove(node) => self.check_removal(*node),
            ChangeRequest::Drain(node, _) => self.check_drain(*node),
            ChangeRequest::Promote(..) | ChangeRequest::Demote(_) => {}
        }
        if self.view.voters != *before {
            self.refuse("another change of voters is under way; wait for it".to_owned());
        }
        let (now, left) = (self.view.count_voters(self.table, before), self.count_after(after));
        let objection = no_voter_remains(left)
            .or_else(|| number_is_even(before, after))
            .or_else(|| quorum_is_missing(now))
            .or_else(|| self.last_spare_is_taken(request, before, (now, left)))
            .or_else(|| self.quorum_would_end(now, left));
        match objection {
            Some(text) => self.refuse(text),
            None => self.report_tolerance(after, (now, left)),
        }
    }

    /// Refuses to take out a healthy voter if others are unavailable and no spare voter would remain. The
    /// unavailable voters may be dead, or about to be stopped.
    fn last_spare_is_taken(
        &self,
        request: &ChangeRequest,
        before: &Voters,
        (now, left): (VoterCount, VoterCount),
    ) -> Option<String> {
        let node = subject(request).filter(|node| before.contains(node))?;
        let is_away = |voter: &NodeId| self.presence(*voter) != Presence::Staying;
        let away: Voters = before.iter().filter(|voter| **voter != node && is_away(voter)).copied().collect();
        if is_away(&node) || away.is_empty() || left.tolerance() >= 1 {
            return None;
        }
        Some(format!(
            "{} of {} voters are available; without {}, {} of {} would be, and {} are needed: {} first",
            now.staying,
            now.voters,
            self.name(node),
            left.staying,
            left.voters,
            left.quorum(),
            self.remedy(&away)
        ))
    }

    /// Refuses a change that leaves no reachable quorum (M3), or that makes the tolerance negative or more
    /// so. A drain is exempt from the second rule, because it is easy to undo: draining the only voter just
    /// warns.
    fn quorum_would_end(&self, now: VoterCount, left: VoterCount) -> Option<String> {
        let is_worse = left.tolerance() < now.tolerance().min(0) && self.leaving.is_none();
        (!left.has_quorum() || is_worse).then(|| {
            let VoterCount { voters, staying, .. } = left;
            format!("only {staying} of {voters} voters would be available, and {} are needed", left.quorum())
        })
    }

    fn report_tolerance(&mut self, after: &Voters, (now, left): (VoterCount, VoterCount)) {
        let VoterCount { voters, staying, .. } = left;
        let (needed, tolerance) = (left.quorum(), left.tolerance());
        if tolerance < 0 {
            let is_away = |voter: &&NodeId| self.presence_after(**voter) != Presence::Staying;
            let away: Voters = after.iter().filter(is_away).copied().collect();
            self.warn(format!("there is no quorum while {} is stopped", self.names(&away)));
        } else if tolerance < 1 && now.tolerance() > 0 {
            self.warn(format!("no further voter may fail: {staying} remain, and {needed} are needed"));
        } else {
            self.fine(format!(
                "quorum safe: {staying} of {voters} voters, {needed} needed, {tolerance} may fail"
            ));
        }
        if voters == 1 && now.voters > 1 {
            let text = "one voter is left: acknowledged changes depend on its disk alone until there are \
                        more voters";
            self.warn(text.to_owned());
        }
    }

    fn check_removal(&mut self, node: NodeId) {
        let Some(record) = self.table.get(node) else { return };
        let name = &record.name;
        match (&record.standing, self.view.reaches(node)) {
            (NodeState::Drained { .. }, _) => self.fine(format!("{name} is drained")),
            (NodeState::Serving | NodeState::Draining(_), true) => {
                self.refuse(format!("{name} has not drained: quorate node drain {name}"));
            }
            (NodeState::Serving | NodeState::Draining(_), false) => {
                self.warn(format!(
                    "{name} is not reachable and did not drain: its budget grants count as spent until they \
                     are resolved"
                ));
                self.warn(format!(
                    "it may still be running: revocations of keys that work without a quorum will list it \
                     until you confirm that it is off: quorate node confirm-off {node}"
                ));
            }
        }
        if node == self.view.leader {
            self.warn(format!("{name} is the leader; it hands over leadership first"));
        }
        self.warn(format!("its data directory (storage {}) can never be used again", record.storage));
    }

    fn check_replacement(&mut self, node: NodeId) {
        let Some(record) = self.table.get(node) else { return };
        let name = &record.name;
        if self.view.reaches(node) && record.standing.is_serving() {
            let cancel_after_min = self.table.autopilot().dead_voter.millis() / 60_000;
            self.warn(format!(
                "{name} is reachable: it serves until its replacement is caught up, and then drains; if no \
                 node joins within {cancel_after_min} min, the replacement is cancelled"
            ));
        } else if self.view.reaches(node) {
            self.fine(format!("{name} is {}", record.standing.as_str()));
        } else {
            self.fine(format!("{name} is not reachable"));
        }
        self.fine("the replacement takes over its vote in one change, once it is caught up".to_owned());
    }

    fn check_stay(&mut self, node: NodeId) {
        if let Some(successor) = self.table.successor(node) {
            let (successor, name) = (self.name(successor), self.name(node));
            self.refuse(format!("{successor} has already joined to replace {name}"));
        }
    }

    fn check_drain(&mut self, node: NodeId) {
        if !self.view.reaches(node) {
            let name = self.name(node);
            self.refuse(format!(
                "{name} is not reachable, so it cannot drain. If it is gone for good: quorate node replace {name}, or quorate node remove {name}"
            ));
        }
        let others: Voters = self.table.iter().map(|(id, _)| id).filter(|id| *id != node).collect();
        let serving = others.iter().filter(|id| self.presence(**id) == Presence::Staying).count();
        match serving {
            0 if others.is_empty() => self.warn("no other node serves".to_owned()),
            0 => self.refuse(format!("no other node serves: {} first", self.remedy(&others))),
            count => self.fine(format!("{count} other nodes serve")),
        }
        if node == self.view.leader {
            self.fine("it is the leader, and hands over leadership".to_owned());
        }
    }

    /// Counts the voters after the change. A node that is to be drained counts as leaving.
    pub(super) fn count_after(&self, after: &Voters) -> VoterCount {
        after.iter().map(|voter| self.presence_after(*voter)).collect()
    }

    fn presence_after(&self, voter: NodeId) -> Presence {
        let presence = self.presence(voter);
        let is_to_leave = presence == Presence::Staying && self.leaving == Some(voter);
        if is_to_leave { Presence::Leaving } else { presence }
    }

    fn presence(&self, node: NodeId) -> Presence {
        Presence::of(self.table, node, |node| self.view.reaches(node))
    }

    /// Returns advice on how to bring unavailable nodes back.
    fn remedy(&self, away: &Voters) -> String {
        let (missing, leaving): (Voters, Voters) =
            away.iter().copied().partition(|node| self.presence(*node) == Presence::Missing);
        let remedies = [("start or replace", missing), ("undrain or restart", leaving)];
        let remedies = remedies.iter().filter(|(_, nodes)| !nodes.is_empty());
        remedies.map(|(verb, nodes)| format!("{verb} {}", self.names(nodes))).collect::<Vec<_>>().join(", ")
    }
}

fn no_voter_remains(left: VoterCount) -> Option<String> {
    (left.voters == 0).then(|| "it is the only voter, and no other node can take over its vote".to_owned())
}

fn quorum_is_missing(now: VoterCount) -> Option<String> {
    let VoterCount { voters, reachable, .. } = now;
    let needed = now.quorum();
    (!now.has_quorum()).then(|| {
        format!("{reachable} of {voters} voters are reachable, and {needed} are needed for a quorum")
    })
}

fn number_is_even(before: &Voters, after: &Voters) -> Option<String> {
    let count = after.len();
    (after != before && count.is_multiple_of(2)).then(|| {
        format!("{count} voters tolerate no more failures than {}: wait for another learner", count - 1)
    })
}

/// Returns the node that the request would take out of the quorum, if any.
const fn subject(request: &ChangeRequest) -> Option<NodeId> {
    match request {
        ChangeRequest::Drain(node, _) | ChangeRequest::Remove(node) | ChangeRequest::Demote(node) => {
            Some(*node)
        }
        ChangeRequest::Undrain(_)
        | ChangeRequest::Replace(..)
        | ChangeRequest::Stay(_)
        | ChangeRequest::ConfirmOff(_)
        | ChangeRequest::Promote(..)
        | ChangeRequest::Autopilot(_)
        | ChangeRequest::Lead { .. } => None,
    }
}
