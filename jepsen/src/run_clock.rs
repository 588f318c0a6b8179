//! The monotonic clock that timestamps every event of a run.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

const NANOS_PER_MS: u64 = 1_000_000;

/// A run's clock. All copies show the same time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    began: Instant,
    /// The wall-clock time of `began`, in nanoseconds since 1970.
    began_at: u64,
}

impl Clock {
    /// Starts a clock at 0.
    #[expect(clippy::disallowed_methods, reason = "the clock of a run is this one")]
    pub(crate) fn start() -> Self {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self { began: Instant::now(), began_at: nanos(since) }
    }

    /// Returns the nanoseconds since the start.
    pub(crate) fn now(&self) -> u64 {
        nanos(self.began.elapsed())
    }

    /// Returns the wall-clock time of the start, in milliseconds since 1970.
    pub(crate) const fn began_at_ms(&self) -> u64 {
        self.began_at / NANOS_PER_MS
    }

    /// Converts a wall-clock time of this machine to the run's time.
    pub(crate) const fn at(&self, ms_since_1970: u64) -> u64 {
        (ms_since_1970 * NANOS_PER_MS).saturating_sub(self.began_at)
    }
}

fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}
