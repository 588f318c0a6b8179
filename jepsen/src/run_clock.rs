//! What time it is in a run: one monotonic clock for everybody. The only file that asks the machine.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

const NANOS_PER_MS: u64 = 1_000_000;

/// A run's clock; copies show the same.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    began: Instant,
    /// The time of day then, in nanoseconds since 1970.
    began_at: u64,
}

impl Clock {
    /// Begins at 0.
    #[expect(clippy::disallowed_methods, reason = "the clock of a run is this one")]
    pub(crate) fn start() -> Self {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self { began: Instant::now(), began_at: nanos(since) }
    }

    /// Nanoseconds since it began.
    pub(crate) fn now(&self) -> u64 {
        nanos(self.began.elapsed())
    }

    /// The time of day at 0, in milliseconds since 1970.
    pub(crate) const fn began_at_ms(&self) -> u64 {
        self.began_at / NANOS_PER_MS
    }

    /// What this clock showed when a clock of the same machine, which knows no more than milliseconds, came to some.
    pub(crate) const fn at(&self, ms_since_1970: u64) -> u64 {
        (ms_since_1970 * NANOS_PER_MS).saturating_sub(self.began_at)
    }
}

fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}
