//! Renews a node's lease. The node asks the leader for its commit index, and extends the lease once it has
//! applied that index.

use crate::{Lease, RevocationBound};
use quorate_domain::{MonoTime, Span};
use std::collections::VecDeque;
use std::sync::Arc;

/// The most responses that may wait for their entries. Only a node that is far behind has more. It keeps the
/// earliest, because their entries are applied first.
const AWAITED_MAX: usize = 64;

/// The send time of a renewal request to the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RenewalRequest(MonoTime);

/// The leader's response to a renewal request. A majority confirmed its leadership after the request arrived.
/// The response carries no timestamp, because that would come from another node's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RenewalResponse {
    /// The commit index at that confirmation.
    pub index: u64,
    /// The leader's revocation bound.
    pub bound: Span,
}

/// The renewal state of one node's lease.
#[derive(Debug)]
pub struct Renewals {
    bound: RevocationBound,
    lease: Arc<Lease>,
    applied: u64,
    /// The end of this node's log at the previous response.
    last_index: u64,
    awaited: VecDeque<Awaited>,
}

#[derive(Clone, Copy, Debug)]
struct Awaited {
    index: u64,
    /// Whether applying `index` also shows that the log works.
    shows_log: bool,
    end: MonoTime,
}

impl Awaited {
    fn extend(self, lease: &Lease) {
        if self.shows_log {
            lease.extend_with_log(self.end);
        } else {
            lease.extend(self.end);
        }
    }
}

impl Renewals {
    /// Creates the state for a node that has not renewed `lease` yet.
    #[must_use]
    pub const fn new(bound: RevocationBound, lease: Arc<Lease>) -> Self {
        Self { bound, lease, applied: 0, last_index: 0, awaited: VecDeque::new() }
    }

    /// Begins a renewal. Call this before sending the request, because the lease counts from `now`. Any
    /// revocation that the response misses was then committed after the start of the lease (G3).
    #[must_use]
    pub const fn begin(&self, now: MonoTime) -> RenewalRequest {
        RenewalRequest(now)
    }

    /// Handles the leader's response, however late it is. The lease is extended only once the node has
    /// applied the confirmed index (G3).
    ///
    /// If the leader has another bound, the shorter one applies. A response with a bound below
    /// [`RevocationBound::MIN`] is ignored.
    pub fn on_response(&mut self, request: RenewalRequest, response: RenewalResponse) {
        self.on_response_with_log(request, response, response.index);
    }

    /// Handles a response like [`Self::on_response`]. `last_index` ends this node's log, committed or not. The
    /// renewal counts for [`Lease::has_working_log`] only once that entry is applied too.
    pub fn on_response_with_log(
        &mut self,
        request: RenewalRequest,
        response: RenewalResponse,
        last_index: u64,
    ) {
        let bound = RevocationBound::new(response.bound.min(self.bound.span()));
        let Some(bound) = bound else { return };
        // A new lease presumes a working log, so that entries in flight do not look like a stall. It does not
        // if earlier entries are still uncommitted, because expired keys would then work again.
        let has_advanced = std::mem::replace(&mut self.last_index, last_index) <= response.index;
        let shows_log = last_index <= response.index || (has_advanced && !self.lease.is_fresh(request.0));
        let awaited = Awaited { index: response.index, shows_log, end: bound.lease_end(request.0) };
        self.awaited.retain(|earlier| earlier.end > request.0);
        self.extend_once_applied(awaited);
        if !shows_log {
            self.extend_once_applied(Awaited { index: last_index, shows_log: true, ..awaited });
        }
    }

    fn extend_once_applied(&mut self, awaited: Awaited) {
        if awaited.index <= self.applied {
            awaited.extend(&self.lease);
        } else if self.awaited.len() < AWAITED_MAX {
            self.awaited.push_back(awaited);
        }
    }

    /// Records that the node has applied the log up to `index`, and extends the lease by the responses that
    /// were waiting for that. The node's catalogue must already show those entries (G3).
    pub fn applied(&mut self, index: u64) {
        self.applied = self.applied.max(index);
        let (applied, lease) = (self.applied, &self.lease);
        self.awaited.retain(|awaited| {
            let is_reached = awaited.index <= applied;
            if is_reached {
                awaited.extend(lease);
            }
            !is_reached
        });
    }

    /// Returns whether a response is waiting for entries that have not been applied yet.
    #[must_use]
    pub fn awaits_entries(&self) -> bool {
        !self.awaited.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_fixtures::at;
    use quorate_domain::LogTime;
    use std::time::Duration;

    fn response(index: u64) -> RenewalResponse {
        RenewalResponse { index, bound: RevocationBound::DEFAULT.span() }
    }

    fn renewals() -> (Renewals, Arc<Lease>) {
        let lease = Arc::new(Lease::default());
        (Renewals::new(RevocationBound::DEFAULT, Arc::clone(&lease)), lease)
    }

    #[test]
    fn a_lease_counts_from_the_request_and_begins_when_the_entries_are_applied() {
        let (mut renewals, lease) = renewals();
        assert!(!lease.is_fresh(at(0)), "a new node has no lease");
        renewals.on_response(renewals.begin(at(100)), response(7));
        renewals.applied(6);
        assert!(!lease.is_fresh(at(200)) && renewals.awaits_entries());
        renewals.applied(7);
        assert!(lease.is_fresh(at(200)) && !renewals.awaits_entries());
        assert!(lease.is_fresh(at(100 + 1_997)));
        assert!(!lease.is_fresh(at(100 + 1_998)), "the lease counts from the request");
        assert_eq!(lease.left(at(2_097)), Duration::from_millis(1));
    }

    #[test]
    fn a_lease_outlasts_a_stalled_log_and_keys_still_expire() {
        let ((mut renewals, lease), applied) = (renewals(), LogTime::from_millis(1_000_000));
        renewals.on_response_with_log(renewals.begin(at(0)), response(0), 1);
        lease.record_log_time(applied, at(0));
        for sent in (500..=60_000).step_by(500) {
            renewals.on_response_with_log(renewals.begin(at(sent)), response(0), 1);
            assert_eq!((lease.is_fresh(at(sent)), lease.has_working_log(at(sent))), (true, sent < 2_000));
        }
        assert_eq!(lease.log_time(applied, at(60_000)).millis(), 1_060_000);
        renewals.on_response_with_log(renewals.begin(at(70_000)), response(0), 1);
        assert_eq!(lease.log_time(applied, at(70_000)).millis(), 1_070_000, "also after a gap in the lease");
        renewals.applied(1);
        assert_eq!(lease.working_log_end(), lease.end());
    }

    #[test]
    fn a_pause_of_the_node_ends_the_lease_by_itself() {
        let (mut renewals, lease) = renewals();
        renewals.on_response(renewals.begin(at(0)), response(0));
        assert!(lease.is_fresh(at(1_000)));
        assert!(!lease.is_fresh(at(31_000)), "no timer has to fire for it");
    }

    #[test]
    fn a_later_renewal_does_not_extend_a_snapshot() {
        let (mut renewals, lease) = renewals();
        renewals.on_response(renewals.begin(at(0)), response(0));
        let snapshot = lease.snapshot();
        renewals.on_response(renewals.begin(at(10_000)), response(0));
        assert!(lease.is_fresh(at(10_001)));
        assert!(!snapshot.is_fresh(at(10_001)));
    }

    #[test]
    fn a_response_that_arrives_after_its_lease_would_have_ended_gives_no_lease() {
        let (mut renewals, lease) = renewals();
        renewals.on_response(renewals.begin(at(0)), response(0));
        assert!(!lease.is_fresh(at(5_000)));
    }

    #[test]
    fn lost_renewals_end_a_lease_and_late_ones_do_not_shorten_it() {
        let (mut renewals, lease) = renewals();
        let (first, second) = (renewals.begin(at(0)), renewals.begin(at(500)));
        renewals.on_response(second, response(0));
        renewals.on_response(first, response(0));
        assert_eq!(lease.end(), at(500 + 1_998));
    }

    #[test]
    fn the_shorter_bound_applies_and_an_invalid_one_is_ignored() {
        let (mut renewals, lease) = renewals();
        let request = renewals.begin(at(0));
        renewals.on_response(request, RenewalResponse { index: 0, bound: Span::from_millis(0) });
        assert_eq!(lease.end(), at(0));
        renewals.on_response(request, RenewalResponse { index: 0, bound: Span::from_millis(1_000) });
        assert_eq!(lease.end(), at(999));
        renewals.on_response(request, RenewalResponse { index: 0, bound: Span::FOREVER });
        assert_eq!(lease.end(), at(1_998));
    }

    #[test]
    fn a_lagging_node_keeps_its_earliest_responses() {
        let (mut renewals, lease) = renewals();
        for round in 0..200 {
            renewals.on_response(renewals.begin(at(round)), response(round + 1));
        }
        renewals.applied(5);
        assert_eq!(lease.end(), at(4 + 1_998));
    }
}
