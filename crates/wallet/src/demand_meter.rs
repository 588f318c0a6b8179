//! Measures an account's demand from samples that the ledger sync takes, so that requests pay nothing for it.

use quorate_domain::{Amount, MonoTime, Span};
use std::time::Duration;

/// The pause after which an account is idle. The next report then returns its grant within a second.
const IDLE_AFTER: Duration = Duration::from_millis(700);
/// The same for slow but steady traffic, of which each request would otherwise wait for a commit.
const STEADY_IDLE_AFTER: Duration = Duration::from_secs(5);
/// Traffic is steady once it has resumed this often in a row within [`STEADY_IDLE_AFTER`].
const STEADY_FROM_PAUSES: u8 = 3;
/// A rate is measured over at least this time, so that one request does not look like a flood.
const MEASURED_MIN: Duration = Duration::from_secs(1);

/// The state of an account at one instant.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sample {
    pub(crate) at: MonoTime,
    /// The total settled.
    pub(crate) used: Amount,
    /// The amount that running and queued requests need.
    pub(crate) needed: Amount,
    /// The time of the latest request.
    pub(crate) touched: MonoTime,
}

/// The demand in the current interval and the one before it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DemandMeter {
    intervals: [Interval; 2],
    /// The time and the settled total of the latest sample.
    last: Option<(MonoTime, Amount)>,
    busy_at: MonoTime,
    is_idle: bool,
    pauses: u8,
}

#[derive(Clone, Copy, Debug, Default)]
struct Interval {
    length: Duration,
    spent: Amount,
    peak: Amount,
}

impl DemandMeter {
    /// Adds a sample, and begins a new interval if the current one has lasted for `interval`.
    pub(crate) fn observe(&mut self, Sample { at, used, needed, touched }: Sample, interval: Duration) {
        let (last_at, last_used) = self.last.replace((at, used)).unwrap_or((at, used));
        let [current, previous] = &mut self.intervals;
        current.length += at.since(last_at);
        current.spent = current.spent.saturating_add(used.saturating_sub(last_used));
        if current.length >= interval {
            *previous = std::mem::take(current);
        }
        current.peak = current.peak.max(needed);

        let busy_at = self.busy_at.max(if needed.is_zero() { touched } else { at });
        if self.is_idle && busy_at > self.busy_at {
            let is_soon = busy_at.since(self.busy_at) < STEADY_IDLE_AFTER;
            self.pauses = if is_soon { self.pauses.saturating_add(1) } else { 0 };
        }
        let idle_after = if self.pauses < STEADY_FROM_PAUSES { IDLE_AFTER } else { STEADY_IDLE_AFTER };
        (self.busy_at, self.is_idle) = (busy_at, at.since(busy_at) >= idle_after);
    }

    pub(crate) const fn is_idle(&self) -> bool {
        self.is_idle
    }

    /// Returns the most that requests have lately needed at one time.
    pub(crate) fn peak(&self) -> Amount {
        self.intervals[0].peak.max(self.intervals[1].peak)
    }

    /// Returns the spending in `span` at the higher rate of the two intervals.
    pub(crate) fn spending_in(&self, span: Span) -> Amount {
        let [current, previous] = self.intervals.map(|Interval { length, spent, .. }| {
            (u128::from(spent.get()) * u128::from(span.millis()))
                .div_ceil(length.max(MEASURED_MIN).as_millis())
        });
        Amount::new(u64::try_from(current.max(previous)).unwrap_or(u64::MAX))
    }
}
