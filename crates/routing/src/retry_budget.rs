//! Limits a node's retries at the same target to a share of its requests, so that they do not amplify an
//! outage.

use std::sync::atomic::{AtomicU64, Ordering};

/// The number of requests that earn one retry.
const REQUESTS_PER_RETRY: u64 = 5;
/// The largest and initial balance. It covers a provider's restart while traffic is low.
const SAVED_MAX: u64 = 20 * REQUESTS_PER_RETRY;

/// The retries that a node has saved up. Failing over to another target takes none, because each target gets
/// the request only once.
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
    /// Credits one request's fraction of a retry.
    pub fn earn(&self) {
        // Concurrent calls may exceed the maximum slightly.
        if self.saved.load(Ordering::Relaxed) < SAVED_MAX {
            self.saved.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Takes one retry, and returns whether there was one.
    pub(crate) fn take(&self) -> bool {
        let rest = |saved: u64| saved.checked_sub(REQUESTS_PER_RETRY);
        self.saved.try_update(Ordering::Relaxed, Ordering::Relaxed, rest).is_ok()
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
