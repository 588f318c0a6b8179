//! The latest changes to the membership, as part of the state: what an operator reads who comes to a cluster at night.

use crate::{AutopilotSettings, Requester};
use quorate_domain::{LogTime, Name, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, VecDeque};
use std::fmt;

/// So many are kept.
const EVENTS_MAX: usize = 1_000;
/// Bytes of what people wrote that are kept: reasons can be long, and each is in every snapshot.
const BYTES_MAX: usize = 256 * 1024;

/// One change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Counted from 1.
    pub number: u64,
    /// When.
    pub at: LogTime,
    /// Who asked for it, and why; a node by its own doing: its name.
    pub by: Requester,
    /// What.
    pub what: EventKind,
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventKind {
    /// The cluster began with this node.
    Founded(NodeLabel),
    /// A node came.
    Admitted(NodeLabel),
    /// A node came to take the place of another.
    AdmittedFor(NodeLabel, NodeLabel),
    /// A node started anew, and serves again.
    Restarted(NodeLabel),
    /// A node is to be drained.
    Draining(NodeLabel),
    /// It serves again.
    Undrained(NodeLabel),
    /// It holds nothing any more.
    Drained(NodeLabel),
    /// A node left for good.
    Removed(NodeLabel),
    /// A node is to be replaced.
    ToBeReplaced(NodeLabel),
    /// Seats went to these.
    Seated {
        /// Who voted.
        before: BTreeSet<NodeId>,
        /// Who votes from now on.
        after: BTreeSet<NodeId>,
    },
    /// A node gets no vote until it is promoted.
    KeptOut(NodeLabel),
    /// A node may have a vote again.
    LetIn(NodeLabel),
    /// The autopilot goes by other settings.
    Autopilot(AutopilotSettings),
    /// The cluster had lost its quorum for good, and goes on from the copy of this node, in this lineage.
    Recovered(NodeLabel, u32),
    /// What is written is of another level.
    Raised {
        /// What it was.
        from: u32,
        /// What it is.
        to: u32,
    },
    /// The first node is to leave the lead to the second.
    HandedOver(NodeLabel, NodeLabel),
    /// A node is not to be replaced any more.
    Stays(NodeLabel),
    /// A node goes on with a directory that was copied or moved; no other copy of it is let in.
    Moved(NodeLabel),
    /// Somebody has seen to it that a node which was removed runs nowhere any more.
    ConfirmedOff(NodeId),
}

/// A node, as it was called then.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeLabel {
    /// Its id.
    pub id: NodeId,
    /// Its name.
    pub name: Name,
}

/// The latest events.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Events {
    latest: VecDeque<Event>,
    bytes: usize,
    count: u64,
}

impl Events {
    /// The latest, the oldest of them first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Event> {
        self.latest.iter()
    }

    pub(crate) fn record(&mut self, at: LogTime, by: Requester, what: EventKind) {
        self.count += 1;
        let event = Event { number: self.count, at, by, what };
        self.bytes += event.text_bytes();
        self.latest.push_back(event);
        while self.latest.len() > EVENTS_MAX || self.bytes > BYTES_MAX {
            let Some(oldest) = self.latest.pop_front() else { break };
            self.bytes -= oldest.text_bytes();
        }
    }
}

impl Event {
    fn text_bytes(&self) -> usize {
        self.by.actor.len() + self.by.reason.as_ref().map_or(0, String::len)
    }
}

impl fmt::Display for NodeLabel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (node {})", self.name, self.id)
    }
}

impl fmt::Display for EventKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Founded(node) => write!(f, "{node} founded the cluster"),
            Self::Admitted(node) => write!(f, "{node} joined"),
            Self::AdmittedFor(node, old) => write!(f, "{node} joined to replace {old}"),
            Self::Restarted(node) => write!(f, "{node} restarted and is serving"),
            Self::Draining(node) => write!(f, "{node} was asked to drain"),
            Self::Undrained(node) => write!(f, "{node} was undrained"),
            Self::Drained(node) => write!(f, "{node} is drained"),
            Self::Removed(node) => write!(f, "{node} was removed permanently"),
            Self::ToBeReplaced(node) => write!(f, "{node} was marked for replacement"),
            Self::Seated { before, after } => write!(f, "voters {} → {}", ids(before), ids(after)),
            Self::KeptOut(node) => write!(f, "{node} stays a learner until it is promoted"),
            Self::LetIn(node) => write!(f, "{node} may become a voter"),
            Self::Autopilot(settings) => write!(f, "autopilot: {settings}"),
            Self::Recovered(node, lineage) => {
                write!(f, "the cluster was recovered from the copy of {node}, in lineage {lineage}")
            }
            Self::Raised { from, to } => write!(f, "format level {from} → {to}"),
            Self::HandedOver(from, to) => write!(f, "leadership transfer from {from} to {to} was requested"),
            Self::Stays(node) => write!(f, "the replacement of {node} was cancelled"),
            Self::ConfirmedOff(node) => write!(f, "removed node {node} was confirmed to be off"),
            Self::Moved(node) => {
                write!(f, "{node} continues from a copied or moved data directory; other copies are rejected")
            }
        }
    }
}

/// A set of nodes as people write it.
pub(crate) fn ids(nodes: &BTreeSet<NodeId>) -> String {
    let ids: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    format!("{{{}}}", ids.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(events: &mut Events, reason: &str) {
        let by = Requester { actor: "ann".to_owned(), reason: Some(reason.to_owned()) };
        let label = NodeLabel { id: NodeId::new(1), name: "n1".parse().unwrap() };
        events.record(LogTime::from_millis(1), by, EventKind::Draining(label));
    }

    #[test]
    fn the_oldest_events_are_evicted_by_count_and_by_size() {
        let mut events = Events::default();
        (0..EVENTS_MAX + 5).for_each(|_| record(&mut events, "why"));
        assert_eq!((events.iter().count(), events.iter().next().unwrap().number), (EVENTS_MAX, 6));
        (0..100).for_each(|_| record(&mut events, &"x".repeat(10_000)));
        let kept = events.iter().count();
        assert!(kept * 10_003 <= BYTES_MAX && kept >= 25, "{kept}");
        assert_eq!(events.bytes, events.iter().map(Event::text_bytes).sum::<usize>());
        assert_eq!(events.iter().next_back().unwrap().number, EVENTS_MAX as u64 + 105);
    }
}
