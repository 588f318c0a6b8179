//! Records which leader wrote which entries. This outlives the log's truncation, so a node can still check
//! whether a snapshot agrees with its own committed entries.

use crate::codec::LogIdV1;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// The number of most recent leaders that are kept.
const REMEMBERED: usize = 1_024;

/// The first entry of each leader, in log order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LeaderHistory(VecDeque<LogIdV1>);

impl LeaderHistory {
    /// Records the next entry.
    pub(super) fn record(&mut self, entry: LogIdV1) {
        if self.0.back().is_some_and(|last| (last.term, last.node) == (entry.term, entry.node)) {
            return;
        }
        if self.0.len() == REMEMBERED {
            self.0.pop_front();
        }
        self.0.push_back(entry);
    }

    /// Returns the id of the applied entry at `index`, if its leader is still kept.
    pub(super) fn entry(&self, index: u64) -> Option<LogIdV1> {
        let after = self.0.partition_point(|first| first.index <= index);
        let first = self.0.get(after.checked_sub(1)?)?;
        Some(LogIdV1 { index, ..*first })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_maps_to_its_leader_while_that_leader_is_remembered() {
        let entry = |term, index| LogIdV1 { term, node: term % 3, index };
        let mut leads = LeaderHistory::default();
        assert_eq!(leads.entry(0), None);
        for (term, index) in [(1, 4), (1, 5), (3, 6), (3, 7), (4, 8)] {
            leads.record(entry(term, index));
        }
        let known = |leads: &LeaderHistory, index| leads.entry(index).map(|entry| entry.term);
        assert_eq!(
            [3, 4, 5, 7, 8, 9].map(|index| known(&leads, index)),
            [None, Some(1), Some(1), Some(3), Some(4), Some(4)]
        );
        for term in 5..5 + REMEMBERED as u64 {
            leads.record(entry(term, 2 * term));
        }
        assert_eq!((known(&leads, 9), known(&leads, 10), known(&leads, 13)), (None, Some(5), Some(6)));
    }
}
