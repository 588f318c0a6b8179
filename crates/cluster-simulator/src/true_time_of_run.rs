//! The true time of a run, which is the paused runtime's clock.

use std::time::Duration;
use tokio::time::Instant;

/// Returns the runtime's current time.
#[expect(clippy::disallowed_methods, reason = "the clock of a paused runtime is the simulation's own")]
pub(crate) fn now() -> Instant {
    Instant::now()
}

/// Converts a duration to whole milliseconds, for display.
pub(crate) fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}
