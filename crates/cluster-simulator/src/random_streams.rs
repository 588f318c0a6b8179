//! Random number streams derived from a run's seed. Each component has its own stream, so that extra draws in
//! one do not affect the others.

use parking_lot::Mutex;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::ops::Range;
use std::time::Duration;

/// One stream of random numbers.
#[derive(Debug)]
pub(crate) struct SeededRng(Mutex<ChaCha8Rng>);

impl SeededRng {
    /// Returns the stream with the number `stream` for `seed`.
    pub(crate) fn of(seed: u64, stream: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(stream);
        Self(Mutex::new(rng))
    }

    /// Draws a number from `range`, which must not be empty.
    pub(crate) fn within(&self, range: Range<u64>) -> u64 {
        self.0.lock().random_range(range)
    }

    /// Draws an index into a list of `length` items.
    pub(crate) fn index(&self, length: usize) -> usize {
        self.0.lock().random_range(0..length)
    }

    /// Returns `true` with a probability of `times` in a thousand.
    pub(crate) fn per_mille(&self, times: u64) -> bool {
        self.within(0..1_000) < times
    }

    /// Draws a duration from a range of microseconds.
    pub(crate) fn micros(&self, range: Range<u64>) -> Duration {
        Duration::from_micros(self.within(range))
    }
}
