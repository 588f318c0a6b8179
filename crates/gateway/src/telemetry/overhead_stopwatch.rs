//! Measures the gateway's overhead on one request, by phase. Pure: the caller passes the time.
//!
//! Phases are contiguous, so that none of the gateway's work is missed. Time spent waiting for others, mainly
//! the provider, is skipped.

use prometheus_client::encoding::EncodeLabelValue;
use quorate_domain::MonoTime;
use std::time::Duration;

/// A phase of the gateway's work on a request, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelValue)]
pub(crate) enum Phase {
    /// Checking the API key, from the arrival of the request head.
    Authenticate,
    /// Reading the body, which is mostly the client's time.
    ReadBody,
    /// Parsing the body, finding the route and budgets, and ordering the targets.
    Parse,
    /// Reserving the bound, including any wait for grants.
    Reserve,
    /// Building the provider's headers and body.
    Prepare,
    /// Settling, from the provider's last byte.
    Settle,
}

impl Phase {
    pub(crate) const ALL: [Self; 6] =
        [Self::Authenticate, Self::ReadBody, Self::Parse, Self::Reserve, Self::Prepare, Self::Settle];
}

/// The time spent in each phase so far.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stopwatch {
    since: MonoTime,
    elapsed: [Option<Duration>; Phase::ALL.len()],
}

impl Stopwatch {
    /// Starts timing when the request arrives.
    pub(crate) const fn start(now: MonoTime) -> Self {
        Self { since: now, elapsed: [None; Phase::ALL.len()] }
    }

    /// Ends a phase, and adds the time since the previous one to its total over all attempts.
    pub(crate) fn end(&mut self, phase: Phase, now: MonoTime) {
        let elapsed = &mut self.elapsed[phase as usize];
        *elapsed = Some(elapsed.unwrap_or_default() + now.since(self.since));
        self.since = now;
    }

    /// Discards the time since the last phase, which was not the gateway's.
    pub(crate) const fn skip(&mut self, now: MonoTime) {
        self.since = now;
    }

    /// Returns the phases that were reached, with their durations.
    pub(crate) fn phases(&self) -> impl Iterator<Item = (Phase, Duration)> {
        Phase::ALL.into_iter().zip(self.elapsed).filter_map(|(phase, elapsed)| Some((phase, elapsed?)))
    }

    /// Returns the sum of all phases except reading the body, which is the client's time.
    pub(crate) fn overhead(&self) -> Duration {
        self.phases().filter(|(phase, _)| *phase != Phase::ReadBody).map(|(_, elapsed)| elapsed).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(micros: u64) -> MonoTime {
        MonoTime::from_micros(micros)
    }

    #[test]
    fn discriminants_match_array_indices() {
        assert!(Phase::ALL.iter().enumerate().all(|(index, phase)| *phase as usize == index));
    }

    #[test]
    fn attempts_add_up_and_skipped_time_is_excluded() {
        let mut watch = Stopwatch::start(at(100));
        watch.end(Phase::Authenticate, at(101));
        watch.end(Phase::ReadBody, at(901));
        watch.end(Phase::Reserve, at(903));
        watch.skip(at(5_000));
        watch.end(Phase::Reserve, at(5_004));
        let micros = |elapsed: Duration| elapsed.as_micros();
        let phases: Vec<_> = watch.phases().map(|(phase, elapsed)| (phase, micros(elapsed))).collect();
        assert_eq!(phases, [(Phase::Authenticate, 1), (Phase::ReadBody, 800), (Phase::Reserve, 6)]);
        assert_eq!(micros(watch.overhead()), 7);
    }
}
