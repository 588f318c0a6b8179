//! Tracks failed ledger calls to decide when the ledger counts as unreachable.

use crate::ledger_timeouts::SYNC_TIMEOUT;
use quorate_domain::MonoTime;
use quorate_lease::Lease;
use std::time::Duration;

/// How long a failure streak stays valid after its last failure. A running node keeps probing, which
/// extends the streak.
const FAILURE_STREAK_TTL: Duration = Duration::from_secs(10);

/// A timeout noticed more than this late means that the process was stalled.
pub(crate) const STALL_THRESHOLD: Duration = Duration::from_millis(250);

/// The recent results of calls to the ledger.
#[derive(Debug, Default)]
pub(crate) struct Reachability {
    /// When the ledger last responded.
    pub(crate) last_response: MonoTime,
    /// The calls that have failed since then while the node had no lease.
    pub(crate) failures: Option<FailureStreak>,
}

/// Consecutive calls to the ledger that got no response.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FailureStreak {
    /// When the first call was sent. The lease had already expired.
    pub(crate) since: MonoTime,
    /// When the last call failed.
    pub(crate) until: MonoTime,
    pub(crate) calls: u32,
}

impl FailureStreak {
    /// Returns whether the streak is recent and the node has held no lease since it began.
    pub(crate) fn is_current(&self, now: MonoTime, lease: &Lease) -> bool {
        !lease.has_working_log(self.since) && now.since(self.until) < FAILURE_STREAK_TTL
    }

    /// Returns whether the streak shows that the ledger is unreachable. One failure is not enough, because a
    /// single call can be lost by chance.
    pub(crate) fn is_conclusive(&self) -> bool {
        self.calls > 1 && self.until.since(self.since) >= SYNC_TIMEOUT
    }
}
