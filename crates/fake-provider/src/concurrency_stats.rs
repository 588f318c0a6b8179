//! Counts requests: the total, the number running now, and the peak of that number.

use serde::Serialize;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Counts since the start.
#[derive(Debug, Default)]
pub(crate) struct Stats {
    concurrent: AtomicU64,
    peak: AtomicU64,
    requests: AtomicU64,
}

/// The response to `GET /_stats`.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Counts {
    concurrent: u64,
    peak: u64,
    requests: u64,
}

/// A guard that counts one request as running until it is dropped.
#[derive(Debug)]
pub(crate) struct InFlight(Arc<Stats>);

impl Stats {
    /// Counts a new request.
    pub(crate) fn enter(self: &Arc<Self>) -> InFlight {
        self.requests.fetch_add(1, Ordering::Relaxed);
        let concurrent = self.concurrent.fetch_add(1, Ordering::Relaxed) + 1;
        self.peak.fetch_max(concurrent, Ordering::Relaxed);
        InFlight(Arc::clone(self))
    }

    /// Returns the current counts.
    pub(crate) fn counts(&self) -> Counts {
        Counts {
            concurrent: self.concurrent.load(Ordering::Relaxed),
            peak: self.peak.load(Ordering::Relaxed),
            requests: self.requests.load(Ordering::Relaxed),
        }
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.concurrent.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_peak_remains_after_requests_end() {
        let stats = Arc::new(Stats::default());
        drop((stats.enter(), stats.enter()));
        let _in_flight = stats.enter();
        assert_eq!(stats.counts(), Counts { concurrent: 1, peak: 2, requests: 3 });
    }
}
