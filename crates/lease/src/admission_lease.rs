//! The lease that every admission checks, and the estimate of log time while the log is stalled.

use quorate_domain::{LogTime, MonoTime, Span};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const MICROS_PER_MILLI: u64 = 1_000;
/// The value of `ahead` before the first renewal. No real offset has it, since log time counts from 1970 and
/// so is decades ahead of a process's monotonic clock.
const NEVER_RENEWED: u64 = u64::MAX;

/// The time, on a node's own clock, until which it may admit requests from its copy of the keys (G3). It only
/// moves later.
#[derive(Debug)]
pub struct Lease {
    end: AtomicU64,
    /// The end of the latest renewal that also showed a working log. It is never after `end`.
    log_end: AtomicU64,
    /// Log time minus the node's monotonic time at the last renewal, in microseconds.
    ahead: AtomicU64,
}

/// The end of a [`Lease`] at one moment. A later renewal does not extend it, because a key that was read
/// under the snapshot may be older than the entries which that renewal confirms (G3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseSnapshot(MonoTime);

impl LeaseSnapshot {
    /// Returns whether the snapshot has not expired, so that every key read since it was taken is fresh.
    #[must_use]
    pub fn is_fresh(self, now: MonoTime) -> bool {
        now < self.0
    }
}

impl Lease {
    /// Returns a lease that never ends, for a setup in which no other node can revoke a key.
    #[must_use]
    pub const fn unlimited() -> Self {
        let never = MonoTime::NEVER.micros();
        Self {
            end: AtomicU64::new(never),
            log_end: AtomicU64::new(never),
            ahead: AtomicU64::new(NEVER_RENEWED),
        }
    }

    /// Takes a snapshot, to check later that the lease has lasted throughout. This costs one atomic load.
    #[must_use]
    pub fn snapshot(&self) -> LeaseSnapshot {
        LeaseSnapshot(self.end())
    }

    /// Returns whether the lease has not ended. This costs one atomic load.
    #[must_use]
    pub fn is_fresh(&self, now: MonoTime) -> bool {
        self.snapshot().is_fresh(now)
    }

    /// Returns the remaining time, which is zero once the lease has ended.
    #[must_use]
    pub fn left(&self, now: MonoTime) -> Duration {
        self.end().since(now)
    }

    /// Returns the current end of the lease.
    #[must_use]
    pub fn end(&self) -> MonoTime {
        MonoTime::from_micros(self.end.load(Ordering::Acquire))
    }

    /// Returns whether the lease is fresh and the log has recently committed its entries. A lease alone does
    /// not show that, because it lasts while the disks of a majority are stalled.
    #[must_use]
    pub fn has_working_log(&self, now: MonoTime) -> bool {
        now < self.working_log_end()
    }

    /// Returns the time until which [`Self::has_working_log`] holds without another renewal.
    #[must_use]
    pub fn working_log_end(&self) -> MonoTime {
        MonoTime::from_micros(self.log_end.load(Ordering::Acquire))
    }

    /// Extends the lease to `end`, and counts the log as working until then.
    pub(crate) fn extend_with_log(&self, end: MonoTime) {
        self.extend(end);
        self.log_end.fetch_max(end.micros(), Ordering::AcqRel);
    }

    /// Extends the lease to `end`. It never shortens it, because responses may arrive in any order.
    pub(crate) fn extend(&self, end: MonoTime) {
        self.end.fetch_max(end.micros(), Ordering::AcqRel);
    }

    /// Records the log time at a renewal. `log` must have been read before `now`. The call is ignored unless
    /// the node [has a working log](Self::has_working_log).
    pub fn record_log_time(&self, log: LogTime, now: MonoTime) {
        if self.has_working_log(now) {
            self.ahead.store(ahead_of(log, now), Ordering::Release);
        }
    }

    /// Records an estimate of log time if the lease was never renewed, so that keys expire on a node that
    /// serves after a start without a quorum.
    pub fn assume_log_time(&self, log: LogTime, now: MonoTime) {
        _ = self.ahead.compare_exchange(
            NEVER_RENEWED,
            ahead_of(log, now),
            Ordering::AcqRel,
            Ordering::Acquire,
        );
    }

    /// Returns this node's estimate of log time, given the time of the last `applied` entry.
    ///
    /// While the node [has a working log](Self::has_working_log), that is `applied`. Otherwise time advances by
    /// its monotonic clock, so expiry times also pass in a partition or a stall. The wall clock is never used.
    #[must_use]
    pub fn log_time(&self, applied: LogTime, now: MonoTime) -> LogTime {
        let ahead = self.ahead.load(Ordering::Acquire);
        if ahead == NEVER_RENEWED || self.has_working_log(now) {
            return applied;
        }
        let passed = Span::from_millis(ahead.wrapping_add(now.micros()) / MICROS_PER_MILLI);
        applied.max(LogTime::default().plus(passed))
    }
}

const fn ahead_of(log: LogTime, now: MonoTime) -> u64 {
    log.millis().saturating_mul(MICROS_PER_MILLI).wrapping_sub(now.micros())
}

impl Default for Lease {
    /// Returns an expired lease, for a node that has not renewed yet.
    fn default() -> Self {
        Self {
            end: AtomicU64::default(),
            log_end: AtomicU64::default(),
            ahead: AtomicU64::new(NEVER_RENEWED),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_fixtures::at;

    fn renewed_at(millis: u64, log: LogTime) -> Lease {
        let lease = Lease::default();
        lease.extend_with_log(at(millis + 2_000));
        lease.record_log_time(log, at(millis));
        lease
    }

    #[test]
    fn a_partitioned_node_extrapolates_log_time_by_its_own_clock() {
        let applied = LogTime::from_millis(1_000_000);
        let lease = renewed_at(50_000, applied);
        let log_ms = |now| lease.log_time(applied, at(now)).millis();
        assert_eq!([50_000, 51_999].map(log_ms), [1_000_000; 2], "a fresh node follows the log");
        assert_eq!([52_000, 60_000].map(log_ms), [1_002_000, 1_010_000]);
        let hours = 10 * 3_600_000;
        assert_eq!(log_ms(50_000 + hours), 1_000_000 + hours);
        let moved = LogTime::from_millis(1_030_000);
        assert_eq!(lease.log_time(moved, at(60_000)), moved, "a later applied time wins");
    }

    #[test]
    fn each_renewal_resets_the_offset_and_an_expired_lease_does_not() {
        let lease = renewed_at(0, LogTime::from_millis(9_000_000));
        let ahead = LogTime::from_millis(1_000_000);
        lease.extend_with_log(at(4_000));
        lease.record_log_time(ahead, at(2_000));
        assert_eq!(lease.log_time(ahead, at(5_000)).millis(), 1_003_000, "the offset is reset");
        lease.record_log_time(ahead, at(70_000));
        assert_eq!(lease.log_time(ahead, at(72_000)).millis(), 1_070_000, "a stalled log is ignored");
    }

    #[test]
    fn log_time_is_the_applied_time_before_any_renewal_and_the_offset_may_be_negative() {
        let log = LogTime::from_millis(5);
        assert_eq!(Lease::default().log_time(log, at(1_000)), log);
        assert_eq!(Lease::unlimited().log_time(log, at(1_000)), log);
        assert_eq!(renewed_at(1_000, log).log_time(log, at(4_000)).millis(), 3_005);
    }
}
