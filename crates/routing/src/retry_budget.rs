//! How often a node may send a request to the same target again: a share of its requests, so that an outage is not multiplied.

use std::sync::atomic::{AtomicU64, Ordering};

/// So many requests earn one repeat.
const REQUESTS_FOR_ONE: u64 = 5;
/// What is saved up at most, and there at the start: for a provider that restarts while little is asked.
const SAVED_MAX: u64 = 20 * REQUESTS_FOR_ONE;

/// The repeats that a node has saved up. Going to another target takes none: each target has the request once.
#[derive(Debug)]
pub struct Repeats {
    saved: AtomicU64,
}

impl Default for Repeats {
    fn default() -> Self {
        Self { saved: AtomicU64::new(SAVED_MAX) }
    }
}

impl Repeats {
    /// Earns a share of a repeat by a request.
    pub fn earn(&self) {
        // Two at the same time may save one too many.
        if self.saved.load(Ordering::Relaxed) < SAVED_MAX {
            self.saved.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Takes a repeat, if there is one.
    pub(crate) fn take(&self) -> bool {
        let rest = |saved: u64| saved.checked_sub(REQUESTS_FOR_ONE);
        self.saved.fetch_update(Ordering::Relaxed, Ordering::Relaxed, rest).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn in_an_outage_one_request_in_five_is_repeated() {
        let repeats = Repeats::default();
        let repeated = (0..1_000).filter(|_| {
            repeats.earn();
            repeats.take()
        });
        assert_eq!(repeated.count(), 20 + 200 - 1);
    }

    #[test]
    fn no_more_is_saved_than_a_few() {
        let repeats = Repeats::default();
        (0..10_000).for_each(|_| repeats.earn());
        assert_eq!((0..1_000).filter(|_| repeats.take()).count(), 20);
    }
}
