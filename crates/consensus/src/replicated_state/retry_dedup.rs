//! Remembers the outcomes of recent operations, so that a retry gets the first outcome and has no second
//! effect.
//!
//! This is part of the replicated state, so eviction depends only on the order of the log (I9).

use crate::command::{OpId, Outcome};
use quorate_domain::BootId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The number of operations remembered per process. It exceeds the number that a process can have in flight
/// (`replica/propose/proposer.rs`).
pub(crate) const SEQUENCES_MAX: usize = 1_024;
/// The number of processes remembered: enough for many restarts of every node of a large cluster.
const BOOTS_MAX: usize = 256;

/// The outcomes of recent operations, by process.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Dedup {
    boots: BTreeMap<BootId, Boot>,
    /// A count of all operations, used to find the least recently active process.
    used: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Boot {
    last_used: u64,
    /// The highest evicted sequence number.
    forgotten: u64,
    outcomes: BTreeMap<u64, Outcome>,
}

impl Dedup {
    /// Returns the operation's earlier outcome, or `None` if it is new.
    pub(super) fn lookup(&self, op: OpId) -> Option<Outcome> {
        let boot = self.boots.get(&op.boot)?;
        match boot.outcomes.get(&op.sequence) {
            Some(outcome) => Some(outcome.clone()),
            None if op.sequence <= boot.forgotten => Some(Outcome::Forgotten),
            None => None,
        }
    }

    /// Stores an outcome. At the limits, evicts the process's oldest outcome and the least recently active
    /// process.
    pub(super) fn remember(&mut self, op: OpId, outcome: Outcome) {
        self.used += 1;
        let boot = self.boots.entry(op.boot).or_default();
        boot.last_used = self.used;
        boot.outcomes.insert(op.sequence, outcome);
        if boot.outcomes.len() > SEQUENCES_MAX
            && let Some((sequence, _)) = boot.outcomes.pop_first()
        {
            boot.forgotten = sequence;
        }
        if self.boots.len() > BOOTS_MAX {
            self.evict_least_recent();
        }
    }

    fn evict_least_recent(&mut self) {
        let least_recent = self.boots.iter().min_by_key(|(_, boot)| boot.last_used).map(|(id, _)| *id);
        if let Some(id) = least_recent {
            self.boots.remove(&id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_membership as membership;

    fn op(boot: u64, sequence: u64) -> OpId {
        OpId { boot: BootId::new(boot), sequence }
    }

    fn removed() -> Outcome {
        Outcome::Membership(membership::Outcome::Done)
    }

    #[test]
    fn an_operation_is_remembered_until_evicted_and_then_reported_as_forgotten() {
        let mut dedup = Dedup::default();
        for sequence in 1..=SEQUENCES_MAX as u64 {
            dedup.remember(op(1, sequence), removed());
        }
        assert_eq!(dedup.lookup(op(1, 1)), Some(removed()));
        dedup.remember(op(1, 5_000), removed());
        assert_eq!(dedup.lookup(op(1, 1)), Some(Outcome::Forgotten));
        assert_eq!(dedup.lookup(op(1, 2)), Some(removed()));
        assert_eq!(dedup.lookup(op(1, 4_999)), None);
    }

    #[test]
    fn the_least_recently_active_process_is_evicted_first() {
        let mut dedup = Dedup::default();
        for boot in 0..BOOTS_MAX as u64 {
            dedup.remember(op(boot, 1), removed());
        }
        dedup.remember(op(0, 2), removed());
        dedup.remember(op(9_999, 1), removed());
        assert_eq!(dedup.lookup(op(1, 1)), None);
        assert_eq!(dedup.lookup(op(0, 1)), Some(removed()));
    }
}
