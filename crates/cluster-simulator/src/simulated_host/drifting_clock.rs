//! A machine's clocks, which drift and jump relative to the run's true time.

use crate::true_time_of_run::now;
use parking_lot::Mutex;
use quorate_domain::{Clock, LogTime, MonoTime};
use std::sync::Arc;
use tokio::time::Instant;

/// An arbitrary minute boundary. A run begins shortly before it, so that a window ends while requests arrive.
const MINUTE_BOUNDARY_MS: u64 = 1_700_000_100_000;

/// A machine's wall clock and monotonic clock. Both drift, and the wall clock can also jump.
#[derive(Debug)]
pub(crate) struct MachineClock {
    start: Instant,
    /// The wall-clock time at `start`.
    start_wall_ms: u64,
    /// The parts per million by which the clocks run fast.
    ppm: i64,
    ahead_ms: Mutex<i64>,
}

/// One process's view of its machine's clocks.
#[derive(Debug)]
pub(crate) struct NodeClock {
    machine: Arc<MachineClock>,
    booted: Instant,
}

impl MachineClock {
    pub(crate) fn new(start: Instant, ppm: i64, before_minute_ms: u64) -> Self {
        Self { start, start_wall_ms: MINUTE_BOUNDARY_MS - before_minute_ms, ppm, ahead_ms: Mutex::new(0) }
    }

    /// Moves the wall clock by `by_ms`.
    pub(crate) fn jump(&self, by_ms: i64) {
        *self.ahead_ms.lock() += by_ms;
    }

    /// Undoes all jumps of the wall clock.
    pub(crate) fn correct(&self) {
        *self.ahead_ms.lock() = 0;
    }

    fn micros(&self, since: Instant) -> u64 {
        let true_micros = i128::try_from((now() - since).as_micros()).unwrap_or(i128::MAX);
        let shown = true_micros + true_micros * i128::from(self.ppm) / 1_000_000;
        u64::try_from(shown).unwrap_or(0)
    }
}

impl NodeClock {
    pub(crate) fn boot(machine: Arc<MachineClock>) -> Self {
        Self { machine, booted: now() }
    }
}

impl Clock for NodeClock {
    fn mono(&self) -> MonoTime {
        MonoTime::from_micros(self.machine.micros(self.booted) + 1)
    }

    fn wall(&self) -> LogTime {
        let shown = self.machine.start_wall_ms + self.machine.micros(self.machine.start) / 1_000;
        LogTime::from_millis(shown.saturating_add_signed(*self.machine.ahead_ms.lock()))
    }
}
