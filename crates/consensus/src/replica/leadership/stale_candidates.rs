//! Detects an election that may need this node as a candidate, because the other candidates lack its entries.

use quorate_domain::{MonoTime, Span};
use std::ops::Range;
use std::time::Duration;

/// A candidate that has met a longer log retries within three election timeouts.
const RETRY_ELECTIONS_MAX: u32 = 4;

/// The pre-votes that this node has rejected lately because the candidate's log was behind its own.
#[derive(Debug, Default)]
pub(crate) struct StaleCandidates {
    /// Starts one election timeout after the first rejection, so that another voter with a full log can win first.
    waiting: Range<MonoTime>,
}

impl StaleCandidates {
    pub(crate) fn record(&mut self, now: MonoTime, election_max: Duration) {
        if now >= self.waiting.end {
            self.waiting.start = now.plus(Span::of(election_max));
        }
        self.waiting.end = now.plus(Span::of(election_max * RETRY_ELECTIONS_MAX));
    }

    /// Forgets the rejections. A candidate that is only cut off from a working leader does not need this node.
    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }

    /// Returns whether this node should stand for election, even if it is unfit or draining.
    pub(crate) fn need_this_node(&self, now: MonoTime) -> bool {
        self.waiting.contains(&now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_needed_from_one_timeout_after_a_rejection_until_the_candidate_stops_retrying() {
        let at = |seconds: u64| MonoTime::from_micros(seconds * 1_000_000);
        let mut candidates = StaleCandidates::default();
        let needed = (0..20).filter(|second| {
            if [2, 5, 12].contains(second) {
                candidates.record(at(*second), Duration::from_secs(1));
            }
            candidates.need_this_node(at(*second))
        });
        assert_eq!(needed.collect::<Vec<_>>(), [3, 4, 5, 6, 7, 8, 13, 14, 15]);
        candidates.clear();
        assert!(!candidates.need_this_node(at(13)));
    }
}
