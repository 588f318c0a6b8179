//! What is looked at before a change: who goes on serving, and whether enough voters are left to agree on anything.

use super::{Ask, Draft};
use crate::{Presence, Standing, Strength};
use quorate_domain::NodeId;
use std::collections::BTreeSet;

type Voters = BTreeSet<NodeId>;

impl Draft<'_> {
    pub(super) fn judge(&mut self, ask: &Ask, before: &Voters, after: &Voters) {
        match ask {
            // These take nobody's vote and stop nobody.
            Ask::Undrain(_) | Ask::Autopilot(_) | Ask::Lead { .. } => return,
            Ask::Replace(node, _) => return self.judge_replacement(*node),
            Ask::Stay(node) => return self.judge_stay(*node),
            Ask::ConfirmOff(node) => {
                return self.warn(format!(
                    "key revocations will no longer list node {node}: if it is still running, it keeps \
                     serving revoked keys that work without a quorum"
                ));
            }
            Ask::Remove(node) => self.judge_removal(*node),
            Ask::Drain(node, _) => self.judge_drain(*node),
            Ask::Promote(..) | Ask::Demote(_) => {}
        }
        if self.sight.voters != *before {
            self.refuse("another change of voters is under way; wait for it".to_owned());
        }
        let (now, left) = (self.sight.strength(self.table, before), self.left(after));
        let objection = nobody_is_left(left)
            .or_else(|| number_is_even(before, after))
            .or_else(|| nobody_can_agree(now))
            .or_else(|| self.last_spare_is_taken(ask, before, (now, left)))
            .or_else(|| self.quorum_would_end(now, left));
        match objection {
            Some(text) => self.refuse(text),
            None => self.tell_what_is_left(after, (now, left)),
        }
    }

    /// Nothing that is planned uses up the last spare voter while others are away: they may be gone for good, or about to be stopped.
    fn last_spare_is_taken(
        &self,
        ask: &Ask,
        before: &Voters,
        (now, left): (Strength, Strength),
    ) -> Option<String> {
        let node = subject(ask).filter(|node| before.contains(node))?;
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

    /// A drain is taken back more easily than a vote: of the only voter it is a warning.
    fn quorum_would_end(&self, now: Strength, left: Strength) -> Option<String> {
        let is_worse = left.tolerance() < now.tolerance().min(0) && self.leaving.is_none();
        (!left.has_quorum() || is_worse).then(|| {
            let Strength { voters, staying, .. } = left;
            format!("only {staying} of {voters} voters would be available, and {} are needed", left.quorum())
        })
    }

    fn tell_what_is_left(&mut self, after: &Voters, (now, left): (Strength, Strength)) {
        let Strength { voters, staying, .. } = left;
        let (needed, tolerance) = (left.quorum(), left.tolerance());
        if tolerance < 0 {
            let is_away = |voter: &&NodeId| self.presence_left(**voter) != Presence::Staying;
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

    fn judge_removal(&mut self, node: NodeId) {
        let Some(record) = self.table.get(node) else { return };
        let name = &record.name;
        match (&record.standing, self.sight.reaches(node)) {
            (Standing::Drained { .. }, _) => self.fine(format!("{name} is drained")),
            (Standing::Serving | Standing::Draining(_), true) => {
                self.refuse(format!("{name} has not drained: quorate node drain {name}"));
            }
            (Standing::Serving | Standing::Draining(_), false) => {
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
        if node == self.sight.leader {
            self.warn(format!("{name} is the leader; it hands over leadership first"));
        }
        self.warn(format!("its data directory (storage {}) can never be used again", record.storage));
    }

    fn judge_replacement(&mut self, node: NodeId) {
        let Some(record) = self.table.get(node) else { return };
        let name = &record.name;
        if self.sight.reaches(node) && record.standing.is_serving() {
            let patience = self.table.autopilot().dead_voter.millis() / 60_000;
            self.warn(format!(
                "{name} is reachable: it serves until its replacement is caught up, and then drains; if no \
                 node joins within {patience} min, the replacement is cancelled"
            ));
        } else if self.sight.reaches(node) {
            self.fine(format!("{name} is {}", record.standing.word()));
        } else {
            self.fine(format!("{name} is not reachable"));
        }
        self.fine("the replacement takes over its vote in one change, once it is caught up".to_owned());
    }

    fn judge_stay(&mut self, node: NodeId) {
        if let Some(successor) = self.table.successor(node) {
            let (successor, name) = (self.name(successor), self.name(node));
            self.refuse(format!("{successor} has already joined to replace {name}"));
        }
    }

    fn judge_drain(&mut self, node: NodeId) {
        if !self.sight.reaches(node) {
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
        if node == self.sight.leader {
            self.fine("it is the leader, and hands over leadership".to_owned());
        }
    }

    /// The voters that count when it is done: a node that is drained is going to be stopped.
    pub(super) fn left(&self, after: &Voters) -> Strength {
        after.iter().map(|voter| self.presence_left(*voter)).collect()
    }

    fn presence_left(&self, voter: NodeId) -> Presence {
        let presence = self.presence(voter);
        let is_to_leave = presence == Presence::Staying && self.leaving == Some(voter);
        if is_to_leave { Presence::Leaving } else { presence }
    }

    fn presence(&self, node: NodeId) -> Presence {
        Presence::of(self.table, node, |node| self.sight.reaches(node))
    }

    /// What brings nodes back that are away.
    fn remedy(&self, away: &Voters) -> String {
        let (missing, leaving): (Voters, Voters) =
            away.iter().copied().partition(|node| self.presence(*node) == Presence::Missing);
        let remedies = [("start or replace", missing), ("undrain or restart", leaving)];
        let remedies = remedies.iter().filter(|(_, nodes)| !nodes.is_empty());
        remedies.map(|(verb, nodes)| format!("{verb} {}", self.names(nodes))).collect::<Vec<_>>().join(", ")
    }
}

fn nobody_is_left(left: Strength) -> Option<String> {
    (left.voters == 0).then(|| "it is the only voter, and no other node can take over its vote".to_owned())
}

fn nobody_can_agree(now: Strength) -> Option<String> {
    let Strength { voters, reachable, .. } = now;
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

/// The node that would count no more.
const fn subject(ask: &Ask) -> Option<NodeId> {
    match ask {
        Ask::Drain(node, _) | Ask::Remove(node) | Ask::Demote(node) => Some(*node),
        Ask::Undrain(_)
        | Ask::Replace(..)
        | Ask::Stay(_)
        | Ask::ConfirmOff(_)
        | Ask::Promote(..)
        | Ask::Autopilot(_)
        | Ask::Lead { .. } => None,
    }
}
