//! Records when faults keep a node from a majority, and decides whether they excuse a failed request (L4).
//!
//! The record follows the true state of machines and links, and never a node's own view of its lease.

use quorate_gateway::Limits;
use std::ops::Range;
use std::time::Duration;

/// The time in which a connected majority must elect a leader and renew its leases.
const RECOVERY: Duration = Duration::from_secs(2);
/// The longest outage, with its recovery, that is well within the deadline.
const SHORT_MAX: Duration = Limits::OUTAGE_WAIT.saturating_sub(Duration::from_secs(1));

/// One node's outages. Each includes its recovery, so faults in quick succession make one outage.
#[derive(Debug, Default)]
pub(crate) struct Outages(Vec<Range<Duration>>);

impl Outages {
    /// Records that a fault hinders the node now.
    pub(crate) fn record(&mut self, now: Duration) {
        match self.0.last_mut() {
            Some(last) if now <= last.end => last.end = now + RECOVERY,
            Some(_) | None => self.0.push(now..now + RECOVERY),
        }
    }

    /// Returns whether a request met an outage that was already long when the request failed.
    ///
    /// A request has one deadline. After it has queued for a budget, for at most `budget_wait`, or waited through
    /// one outage, the next outage gets only the rest.
    pub(crate) fn excuses(&self, arrived: Duration, budget_wait: Duration, failed: Duration) -> bool {
        let mut met = self.0.iter().filter(|outage| arrived <= outage.end);
        let Some(first) = met.next() else { return false };
        let is_long = |outage: &Range<Duration>, from| outage.end.min(failed) > from + SHORT_MAX;
        let queued = first.start.saturating_sub(arrived).min(budget_wait);
        let start = first.start.saturating_sub(queued);
        is_long(first, start) || met.any(|later| is_long(later, start.max(arrived)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn excuses(faults: impl IntoIterator<Item = u64>, arrived: u64, failed: u64) -> bool {
        let mut outages = Outages::default();
        faults.into_iter().for_each(|at| outages.record(Duration::from_secs(at)));
        outages.excuses(Duration::from_secs(arrived), Duration::from_secs(2), Duration::from_secs(failed))
    }

    #[test]
    fn only_a_long_outage_excuses_a_failure() {
        assert!(excuses(0..=10, 1, 10));
        assert!(!excuses(0..=7, 1, 11), "the outage was short");
        assert!(!excuses(0..=8, 8, 8), "the request did not wait");
        assert!(!excuses(0..=10, 13, 13), "the node has had time to recover");
    }

    #[test]
    fn faults_add_up_unless_the_node_can_recover_between_them() {
        assert!(excuses((0..=4).chain(6..=10), 10, 10));
        assert!(!excuses((0..=4).chain(7..=10), 10, 10));
    }

    #[test]
    fn the_wait_for_a_budget_shares_the_deadline() {
        assert!(excuses(2..=12, 0, 10));
        assert!(!excuses(2..=6, 0, 10), "the node recovered in time");
        assert!(!excuses(5..=12, 0, 10), "the request was due before the outage began");
    }

    #[test]
    fn outages_that_one_request_meets_share_its_deadline() {
        assert!(excuses((0..=2).chain(6..=11), 1, 11));
        assert!(!excuses((0..=2).chain(6..=11), 4, 11), "the request had time left");
        assert!(!excuses((0..=2).chain(6..=7), 1, 11), "the node recovered in time");
    }
}
