//! Measures how long the node has been without a working cluster, and wakes the requests that wait for it.

use parking_lot::Mutex;
use quorate_domain::{Clock, MonoTime};
use quorate_lease::Lease;
use std::convert::Infallible;
use std::time::Duration;
use tokio::sync::Notify;

/// The longest pause between two looks at the lease.
const INTERVAL: Duration = Duration::from_millis(250);
/// The pause while there is no lease.
const SHORT_INTERVAL: Duration = Duration::from_millis(10);
/// A ledger call or a pause that takes longer is a stall. A commit across regions takes less.
const STALL: Duration = Duration::from_millis(750);

/// The observer of outages.
#[derive(Default)]
pub(crate) struct OutageWatch {
    times: Mutex<Times>,
    has_lease: Notify,
}

#[derive(Default)]
struct Times {
    /// When the process was last seen running.
    last_tick: Option<MonoTime>,
    /// When it started, or resumed after a pause.
    running_since: MonoTime,
    /// When a slow ledger call last ended.
    last_slow_call: MonoTime,
}

impl Times {
    fn tick(&mut self, now: MonoTime) {
        if self.last_tick.is_none_or(|last| now.since(last) > INTERVAL + STALL) {
            self.running_since = now;
        }
        self.last_tick = Some(now);
    }
}

impl OutageWatch {
    /// Watches the lease until the future is dropped.
    pub(crate) async fn run(&self, lease: &Lease, clock: &dyn Clock) -> Infallible {
        loop {
            let now = clock.mono();
            self.times.lock().tick(now);
            if lease.is_fresh(now) {
                self.has_lease.notify_waiters();
            }
            tokio::time::sleep(lease.left(now).clamp(SHORT_INTERVAL, INTERVAL)).await;
        }
    }

    /// Returns the length of an outage that began at `start`. A pause of the process does not count, because
    /// the cluster may have been well meanwhile.
    pub(crate) fn length(&self, start: MonoTime, now: MonoTime) -> Duration {
        let mut times = self.times.lock();
        times.tick(now);
        now.since(start.max(times.running_since))
    }

    /// Resolves when a lease is back, or after a short time.
    pub(crate) async fn next_check(&self) {
        drop(tokio::time::timeout(INTERVAL, self.has_lease.notified()).await);
    }

    /// Records the end of a ledger call, whatever its result.
    pub(crate) fn record_call(&self, sent: MonoTime, now: MonoTime) {
        if now.since(sent) > STALL {
            self.times.lock().last_slow_call = now;
        }
    }

    /// Returns whether the ledger or this process has stalled since `since`.
    pub(crate) fn has_stalled(&self, since: MonoTime, now: MonoTime) -> bool {
        let mut times = self.times.lock();
        times.tick(now);
        times.last_slow_call.max(times.running_since) > since
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> MonoTime {
        MonoTime::from_micros(millis * 1_000)
    }

    fn running_until(millis: u64) -> OutageWatch {
        let watch = OutageWatch::default();
        (0..=millis).step_by(250).for_each(|now| watch.times.lock().tick(at(now)));
        watch
    }

    #[test]
    fn an_outage_lasts_only_while_the_process_runs() {
        let watch = running_until(20_000);
        assert_eq!(watch.length(at(5_000), at(20_000)), Duration::from_secs(15));
        assert_eq!(watch.length(at(21_000), at(20_000)), Duration::ZERO);
        assert_eq!(watch.length(at(21_000), at(80_000)), Duration::ZERO, "it was paused for a minute");
        assert_eq!(watch.length(at(21_000), at(80_500)), Duration::from_millis(500));
    }

    #[test]
    fn a_slow_call_and_a_pause_are_stalls() {
        let watch = running_until(5_000);
        watch.record_call(at(4_400), at(5_000));
        assert!(!watch.has_stalled(at(4_000), at(5_000)));
        watch.record_call(at(4_000), at(5_000));
        assert!(watch.has_stalled(at(4_000), at(5_000)) && !watch.has_stalled(at(5_000), at(5_100)));
        assert!(watch.has_stalled(at(5_000), at(8_000)));
    }
}
