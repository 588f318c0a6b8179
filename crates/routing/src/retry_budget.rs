//! How often a node may send a request to the same target again: a share of its requests, so that an outage is not multiplied.

use std::sync::atomic::{AtomicU64, Ordering};

/// So many requests earn one repeat.
const REQUESTS_PER_RETRY: u64 = 5;
/// What is saved up at most, and there at the start: for a provider that restarts while little is asked.
const SAVED_MAX: u64 = 20 * REQUESTS_PER_RETRY;

/// The repeats that a node has saved up. Going to another target takes none: each target has the request once.
#[derive(Debug)]
pub struct RetryBudget {
    saved: AtomicU64,
}

impl Default for RetryBudget {
    fn default() -> Self {
        Self { saved: AtomicU64::new(SAVED_MAX) }
    }
}

impl RetryBudget {
    /// Earns a share of a repeat by a request.
    pub fn earn(&self) {
        // Two at the same time may save one too many.
        if self.saved.load(Ordering::Relaxed) < SAVED_MAX {
            self.saved.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Takes a repeat, if there is one.
    pub(crate) fn take(&self) -> bool {
        let rest = |saved: u64| saved.checked_sub(REQUESTS_PER_RETRY);
        self.saved.fetch_update(Ordering::Relaxed, Ordering::Relaxed, rest).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn in_an_outage_one_request_in_five_is_retried() {
        let budget = RetryBudget::default();
        let retried = (0..1_000).filter(|_| {
            budget.earn();
            budget.take()
        });
        assert_eq!(retried.count(), 20 + 200 - 1);
    }

    #[test]
    fn at_most_twenty_retries_are_saved() {
        let budget = RetryBudget::default();
        (0..10_000).for_each(|_| budget.earn());
        assert_eq!((0..1_000).filter(|_| budget.take()).count(), 20);
    }
}
