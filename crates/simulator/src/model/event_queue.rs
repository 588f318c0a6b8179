//! What happens next: events at simulated microseconds, one after the other.

use crate::plans::plan_format::Direction;
use quorate_ledger::{Command, Outcome};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// A simulated event. The trace hashes its bincode form, so the order of variants and fields matters.
#[derive(Clone, Debug, Serialize)]
pub(crate) enum Event {
    RequestArrives(usize),
    ClientLeaves(usize),
    ProviderBills(usize),
    Fault(usize),
    /// A fault of this kind is over.
    Restarts(usize),
    Heals(usize, Direction),
    Resumes(usize),
    LeaderBack,
    Tick,
    /// A node has something to do, or it is time to look.
    WorkerWakes(usize),
    /// A message of this life of a node reaches the log.
    Proposed {
        node: usize,
        boot: u64,
        call: u64,
        command: Command,
    },
    /// The log's answer reaches the node.
    Responded {
        node: usize,
        boot: u64,
        call: u64,
        outcome: Outcome,
    },
    /// A node's exchange took too long.
    TimedOut {
        node: usize,
        boot: u64,
        call: u64,
    },
    /// A node's write to its journal is done: of what it overspends, or of its accounts.
    OverspentSynced {
        node: usize,
        boot: u64,
    },
    JournalSynced {
        node: usize,
        boot: u64,
    },
    /// A node's replica moves.
    Applies {
        node: usize,
        boot: u64,
        upto: usize,
    },
    /// A node knows that its replica was not behind.
    Barrier {
        node: usize,
        boot: u64,
        upto: usize,
    },
}

/// All events to come. Of two at the same time the one comes first that was put in first.
#[derive(Debug, Default)]
pub(crate) struct EventQueue {
    /// When, which of those that were put in, and its place.
    order: BinaryHeap<Reverse<(u64, u64, usize)>>,
    events: Vec<Option<Event>>,
    /// Places that are free again.
    vacant: Vec<usize>,
    sequence: u64,
}

impl EventQueue {
    pub(crate) fn push(&mut self, at: u64, event: Event) {
        self.sequence += 1;
        let slot = self.vacant.pop().unwrap_or_else(|| {
            self.events.push(None);
            self.events.len() - 1
        });
        self.events[slot] = Some(event);
        self.order.push(Reverse((at, self.sequence, slot)));
    }

    pub(crate) fn pop(&mut self) -> Option<(u64, Event)> {
        let Reverse((at, _, slot)) = self.order.pop()?;
        self.vacant.push(slot);
        Some((at, self.events[slot].take()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_and_then_by_insertion() {
        let mut queue = EventQueue::default();
        for (at, number) in [(5, 0), (3, 1), (5, 2), (3, 3)] {
            queue.push(at, Event::RequestArrives(number));
        }
        queue.pop();
        queue.push(4, Event::RequestArrives(4));
        let rest: Vec<_> = std::iter::from_fn(|| queue.pop()).collect();
        let expected = "[(3, RequestArrives(3)), (4, RequestArrives(4)), (5, RequestArrives(0)), (5, RequestArrives(2))]";
        assert_eq!(format!("{rest:?}"), expected);
    }
}
