//! Converts between true time and a node's clock, which may run fast or slow. All times are in microseconds.

/// The rate error of a clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClockDrift {
    /// The parts per million by which the clock runs fast.
    pub(crate) ppm: i64,
}

const MILLION: u64 = 1_000_000;

impl ClockDrift {
    const fn rate(self) -> u64 {
        MILLION.saturating_add_signed(self.ppm)
    }

    /// Returns the clock's reading at the true time `now`.
    pub(crate) const fn local_time(self, now: u64) -> u64 {
        scaled(now, self.rate(), MILLION)
    }

    /// Returns the first true time at which the clock reads at least `local`.
    pub(crate) const fn true_time(self, local: u64) -> u64 {
        let rounded_down = scaled(local, MILLION, self.rate());
        if self.local_time(rounded_down) < local { rounded_down.saturating_add(1) } else { rounded_down }
    }
}

const fn scaled(time: u64, by: u64, of: u64) -> u64 {
    let scaled = time as u128 * by as u128 / of as u128;
    if scaled > u64::MAX as u128 { u64::MAX } else { scaled as u64 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn true_time_is_the_first_instant_at_which_the_clock_reaches_a_reading() {
        for ppm in [-450_000, -1_000, 0, 1, 450_000] {
            let drift = ClockDrift { ppm };
            for local in [0, 1, 999_999, 3_600_000_001] {
                let at = drift.true_time(local);
                assert!(drift.local_time(at) >= local, "{ppm}: {local} at {at}");
                assert!(at == 0 || drift.local_time(at - 1) < local, "{ppm}: {local} before {at}");
            }
        }
    }
}
