//! A bounded log of recent membership changes. It is replicated, so an operator can read it on any node.

use crate::{AutopilotSettings, Requester};
use quorate_domain::{LogTime, Name, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, VecDeque};
use std::fmt;

/// The most events that are kept.
const EVENTS_MAX: usize = 1_000;
/// The most bytes of actors and reasons that are kept. Reasons can be long, and every snapshot holds them.
const BYTES_MAX: usize = 256 * 1024;

/// One entry of the event log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// The sequence number, from 1.
    pub number: u64,
    /// The log time of the change.
    pub at: LogTime,
    /// The actor and the reason. For a node's own action, the actor is the node's name.
    pub by: Requester,
    /// The kind of change.
    pub what: EventKind,
}

/// The kind of an [`Event`], with the nodes involved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventKind {
    /// This node created the cluster.
    Founded(NodeLabel),
    /// A node joined.
    Admitted(NodeLabel),
    /// The first node joined to replace the second.
    AdmittedFor(NodeLabel, NodeLabel),
    /// A draining or drained node restarted, and serves again.
    Restarted(NodeLabel),
    /// A node was asked to drain.
    Draining(NodeLabel),
    /// A node was returned to service.
    Undrained(NodeLabel),
    /// A node finished draining, and holds no requests or grants.
    Drained(NodeLabel),
    /// A node was removed permanently.
    Removed(NodeLabel),
    /// A node was marked for replacement.
    ToBeReplaced(NodeLabel),
    /// The voters changed.
    Seated {
        /// The previous voters.
        before: BTreeSet<NodeId>,
        /// The new voters.
        after: BTreeSet<NodeId>,
    },
    /// A node was barred from voting until it is promoted.
    KeptOut(NodeLabel),
    /// A node became eligible to vote again.
    LetIn(NodeLabel),
    /// The autopilot's settings changed.
    Autopilot(AutopilotSettings),
    /// The cluster lost its quorum permanently, and continues from this node's copy in this lineage.
    Recovered(NodeLabel, u32),
    /// The format level was raised.
    Raised {
        /// The previous level.
        from: u32,
        /// The new level.
        to: u32,
    },
    /// A leadership transfer from the first node to the second was requested.
    HandedOver(NodeLabel, NodeLabel),
    /// A node's replacement was cancelled.
    Stays(NodeLabel),
    /// A node continues from a copied or moved data directory. All other copies are rejected.
    Moved(NodeLabel),
    /// An operator confirmed that a removed node is no longer running.
    ConfirmedOff(NodeId),
}

/// A node's id and name at the time of an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeLabel {
    /// The node's id.
    pub id: NodeId,
    /// The node's name.
    pub name: Name,
}

/// The most recent events, bounded by number and by size.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Events {
    latest: VecDeque<Event>,
    bytes: usize,
    count: u64,
}

impl Events {
    /// Returns the events, the oldest first.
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

/// Formats a set of nodes as `{1,2,3}`.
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
