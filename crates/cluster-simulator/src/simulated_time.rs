//! The true time of a run, which is the paused runtime's clock.

use std::time::Duration;
use tokio::time::Instant;

/// The runtime's time.
#[expect(clippy::disallowed_methods, reason = "the clock of a paused runtime is the simulation's own")]
pub(crate) fn now() -> Instant {
    Instant::now()
}

/// Milliseconds, for people.
pub(crate) fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}
