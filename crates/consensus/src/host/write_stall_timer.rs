//! Publishes when a database's current write began, so that a watchdog can detect a stalled disk.

use quorate_domain::MonoTime;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The value while no write is in progress. Start times are clamped to be above it.
const IDLE: u64 = 0;

/// The start time of a database's write in progress. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct WriteTimer(Arc<AtomicU64>);

impl WriteTimer {
    pub(crate) fn begin(&self, now: MonoTime) {
        self.0.store(now.micros().max(IDLE + 1), Ordering::Release);
    }

    pub(crate) fn end(&self) {
        self.0.store(IDLE, Ordering::Release);
    }

    /// Returns when the write in progress began, if there is one.
    #[must_use]
    pub fn started_at(&self) -> Option<MonoTime> {
        match self.0.load(Ordering::Acquire) {
            IDLE => None,
            started => Some(MonoTime::from_micros(started)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_timer_runs_only_during_a_write() {
        let (write_timer, at) = (WriteTimer::default(), MonoTime::from_micros);
        assert_eq!(write_timer.started_at(), None);
        write_timer.begin(at(5));
        assert_eq!(write_timer.started_at(), Some(at(5)));
        write_timer.end();
        assert_eq!(write_timer.started_at(), None);
    }
}
