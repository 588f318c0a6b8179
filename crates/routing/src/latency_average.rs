//! The moving average of a target's time to first content.

use quorate_domain::MonoTime;
use std::time::Duration;

/// The time constant with which older samples lose their weight.
const DECAY_TIME: Duration = Duration::from_secs(10);

/// A moving average that jumps to a slower sample at once, and decays gradually towards faster ones. Requests
/// thus leave a struggling target before many are waiting for it. Source: Finagle, "Peak EWMA".
#[derive(Clone, Copy, Debug, Default)]
pub struct Latency {
    latest: Option<(Duration, MonoTime)>,
}

impl Latency {
    /// Records a response whose first content arrived after `took`.
    pub fn observe(&mut self, took: Duration, now: MonoTime) {
        let average = match self.latest {
            Some((average, at)) if took < average => {
                let kept = (-now.since(at).as_secs_f64() / DECAY_TIME.as_secs_f64()).exp();
                took + (average - took).mul_f64(kept)
            }
            Some(_) | None => took,
        };
        self.latest = Some((average, now));
    }

    /// Returns the average, or `None` before the first sample.
    #[must_use]
    pub fn average(&self) -> Option<Duration> {
        self.latest.map(|(average, _)| average)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn average_of(samples: &[(u64, u64)]) -> u128 {
        let mut latency = Latency::default();
        for (at_ms, took_ms) in samples {
            latency.observe(Duration::from_millis(*took_ms), MonoTime::from_micros(at_ms * 1_000));
        }
        latency.average().map_or(0, |average| average.as_millis())
    }

    #[test]
    fn a_slow_response_counts_at_once_and_decays_gradually() {
        assert_eq!(average_of(&[(0, 100), (10, 900)]), 900);
        assert_eq!(average_of(&[(0, 900), (1_000, 100)]), 823);
        assert_eq!(average_of(&[(0, 900), (60_000, 100)]), 101);
    }

    #[test]
    fn a_burst_of_fast_responses_barely_lowers_the_average() {
        let burst: Vec<_> = (0..100).map(|n| (n, 100)).collect();
        assert!(average_of(&[&[(0, 900)], &burst[..]].concat()) > 890);
    }
}
