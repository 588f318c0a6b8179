//! The revocation bound T, and the lease length, wait and intervals that derive from it.

use quorate_domain::{MonoTime, Span};

/// The bound T of G3: how long a partitioned node may still admit a revoked key. It should be the same on all
/// nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RevocationBound(Span);

/// The renewals per lease length. One lost and one late renewal do not end a lease.
const RENEWALS_PER_LEASE: u64 = 4;
/// The leader's ReadIndex rounds per renewal interval. A response then arrives well before the next request,
/// and rounds are still too rare to keep the leader busy.
const ROUNDS_PER_RENEWAL: u64 = 4;
const ROUND_INTERVAL_MAX_MS: u64 = 100;
/// The inverse of ρ: a clock may run fast or slow by one part in this many. A lease ends ρ early and a wait
/// ends 2ρ late, so a lease on a slow clock cannot outlast a wait on a fast one.
const DRIFT: u64 = 1_000;

impl RevocationBound {
    /// The shortest bound. Less would leave no time for a round trip to the leader on a busy machine.
    pub const MIN: Span = Span::from_millis(500);
    /// The longest bound. A revocation may wait this long, and admin clients time out.
    pub const MAX: Span = Span::from_millis(20_000);
    /// The default bound, which is twice the time that a leader election takes.
    pub const DEFAULT: Self = Self(Span::from_millis(2_000));

    /// Returns a bound of this length, or `None` if it is not between [`Self::MIN`] and [`Self::MAX`].
    #[must_use]
    pub fn new(span: Span) -> Option<Self> {
        (Self::MIN..=Self::MAX).contains(&span).then_some(Self(span))
    }

    /// Returns T.
    #[must_use]
    pub const fn span(self) -> Span {
        self.0
    }

    /// Returns the time between two of a node's renewal requests.
    #[must_use]
    pub const fn renewal_interval(self) -> Span {
        Span::from_millis(self.0.millis() / RENEWALS_PER_LEASE)
    }

    /// Returns the time between two of the leader's rounds. A renewal request may wait this long for the
    /// next.
    #[must_use]
    pub const fn round_interval(self) -> Span {
        let millis = self.renewal_interval().millis() / ROUNDS_PER_RENEWAL;
        Span::from_millis(if millis < ROUND_INTERVAL_MAX_MS { millis } else { ROUND_INTERVAL_MAX_MS })
    }

    /// Returns the end of a lease that was requested at `sent`, which is T(1−ρ) later (G3).
    #[must_use]
    pub const fn lease_end(self, sent: MonoTime) -> MonoTime {
        MonoTime::from_micros(sent.micros().saturating_add(self.micros() - self.drift()))
    }

    /// Returns when every lease that any node requested before `since` has ended, which is T(1+2ρ) later
    /// (G3).
    #[must_use]
    pub const fn wait_end(self, since: MonoTime) -> MonoTime {
        MonoTime::from_micros(since.micros().saturating_add(self.micros() + 2 * self.drift()))
    }

    const fn micros(self) -> u64 {
        self.0.millis() * 1_000
    }

    const fn drift(self) -> u64 {
        self.micros() / DRIFT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_ends_early_and_a_wait_ends_late_by_the_drift_of_clocks() {
        let sent = MonoTime::from_micros(5);
        let bound = RevocationBound::DEFAULT;
        assert_eq!(bound.lease_end(sent), MonoTime::from_micros(5 + 1_998_000));
        assert_eq!(bound.wait_end(sent), MonoTime::from_micros(5 + 2_004_000));
        assert_eq!(bound.renewal_interval(), Span::from_millis(500));
    }

    #[test]
    fn the_round_interval_scales_with_the_bound_up_to_100_ms() {
        let interval =
            |millis| RevocationBound::new(Span::from_millis(millis)).unwrap().round_interval().millis();
        assert_eq!([500, 1_000, 1_600, 2_000, 20_000].map(interval), [31, 62, 100, 100, 100]);
    }

    #[test]
    fn a_bound_out_of_range_is_rejected() {
        let new = |millis| RevocationBound::new(Span::from_millis(millis)).map(RevocationBound::span);
        assert_eq!(new(499), None);
        assert_eq!(new(500), Some(Span::from_millis(500)));
        assert_eq!(new(20_000), Some(Span::from_millis(20_000)));
        assert_eq!(new(20_001), None);
        assert_eq!(new(u64::MAX), None);
    }
}
