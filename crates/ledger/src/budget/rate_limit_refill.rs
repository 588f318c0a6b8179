//! The refill of a rate limit, modelled as a [leaky bucket].
//!
//! A rate limit has a single account that never ends. Its total limit is `C + leaked`, where C is the
//! capacity and `leaked` is the amount refilled so far. Only spending that the ledger knows of refills.
//!
//! This keeps I12, however much the nodes hold and however late they report: an interval Δ of log time admits
//! at most `C + rate · Δ`. When the interval begins, no more has refilled than was spent. Spending within the
//! interval refills only after a log entry reports it, and then at the rate.
//!
//! [leaky bucket]: https://en.wikipedia.org/wiki/Generic_cell_rate_algorithm

use quorate_domain::{Amount, LogTime, Refill, Span};
use serde::{Deserialize, Serialize};

/// The total refill of a rate limit up to some log time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RefillState {
    refill: Refill,
    /// The whole units refilled.
    leaked: Amount,
    /// The fraction of a further unit. Its denominator is the refill period in milliseconds.
    parts: u64,
    as_of: LogTime,
}

/// A rate limit's capacity, and its total spending since it was created.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BucketLevel {
    pub(crate) capacity: Amount,
    pub(crate) spent: Amount,
}

impl RefillState {
    pub(crate) const fn new(refill: Refill, at: LogTime) -> Self {
        Self { refill, leaked: Amount::ZERO, parts: 0, as_of: at }
    }

    /// Returns the whole units refilled.
    pub(crate) const fn refilled(&self) -> Amount {
        self.leaked
    }

    /// Returns the state at a later time. The refill never exceeds the known spending (I12).
    #[must_use]
    pub(crate) fn at(self, at: LogTime, level: BucketLevel) -> Self {
        let whole = u128::from(self.refill.span().millis());
        let passed = u128::from(at.since(self.as_of).millis());
        let before = u128::from(self.leaked.get()) * whole + u128::from(self.parts);
        let most = u128::from(level.spent.get()) * whole;
        let gained = passed * u128::from(level.capacity.get());
        let after = before.saturating_add(gained).min(most).max(before);
        Self {
            leaked: Amount::new(u64::try_from(after / whole).unwrap_or(u64::MAX)),
            parts: u64::try_from(after % whole).unwrap_or(0),
            as_of: self.as_of.max(at),
            ..self
        }
    }

    /// Returns the largest refill possible by `at`, assuming unlimited further spending.
    #[must_use]
    pub(crate) fn at_most(self, at: LogTime, level: BucketLevel) -> Self {
        self.at(at, BucketLevel { spent: Amount::new(u64::MAX), ..level })
    }

    /// Returns the time until `more` has refilled, or `None` if the capacity is zero or too little was spent.
    pub(crate) fn time_for(self, more: Amount, level: BucketLevel) -> Option<Span> {
        if more.is_zero() {
            return Some(Span::default());
        }
        let is_present = self.leaked.checked_add(more).is_some_and(|all| all <= level.spent);
        if !is_present || level.capacity.is_zero() {
            return None;
        }
        let missing =
            u128::from(more.get()) * u128::from(self.refill.span().millis()) - u128::from(self.parts);
        let millis = missing.div_ceil(u128::from(level.capacity.get()));
        Some(Span::from_millis(u64::try_from(millis).unwrap_or(u64::MAX)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn level(capacity: u64, spent: u64) -> BucketLevel {
        BucketLevel { capacity: Amount::new(capacity), spent: Amount::new(spent) }
    }

    fn at(millis: u64) -> LogTime {
        LogTime::from_millis(millis)
    }

    #[test]
    fn an_empty_bucket_is_full_again_after_its_refill() {
        let state = RefillState::new(Refill::Minute, at(0));
        let full = level(30, 30);
        let leaked = |millis| state.at(at(millis), full).refilled().get();
        assert_eq!([0, 1_999, 2_000, 59_999, 60_000, 90_000].map(leaked), [0, 0, 1, 29, 30, 30]);
    }

    #[test]
    fn only_spending_refills_and_idle_time_is_not_saved_up() {
        let state = RefillState::new(Refill::Minute, at(0)).at(at(59_000), level(60, 0));
        assert_eq!(state.refilled(), Amount::ZERO);
        assert_eq!(state.at(at(59_999), level(60, 5)).refilled(), Amount::ZERO);
        assert_eq!(state.at(at(60_000), level(60, 5)).refilled(), Amount::new(1));
    }

    #[test]
    fn it_is_known_how_long_a_shortage_lasts() {
        let state = RefillState::new(Refill::Minute, at(0));
        let for_more = |more, spent| state.time_for(Amount::new(more), level(60, spent));
        assert_eq!(for_more(0, 0), Some(Span::default()));
        assert_eq!(for_more(3, 60), Some(Span::from_millis(3_000)));
        assert_eq!(for_more(3, 2), None, "no more refills than was spent");
        assert_eq!(state.time_for(Amount::new(1), level(0, 1)), None);
    }

    #[test]
    fn the_largest_bucket_does_not_overflow() {
        let state = RefillState::new(Refill::Day, at(0)).at(at(u64::MAX), level(u64::MAX, u64::MAX));
        assert_eq!(state.refilled(), Amount::new(u64::MAX));
    }

    proptest! {
        #[test]
        fn the_refill_does_not_depend_on_how_often_it_is_applied(
            capacity in 1_u64..10_000, spent in 0_u64..10_000, steps in prop::collection::vec(0_u64..5_000, 1..40)
        ) {
            let mut often = RefillState::new(Refill::Minute, at(0));
            let mut now = 0;
            for step in steps {
                now += step;
                often = often.at(at(now), level(capacity, spent));
            }
            let once = RefillState::new(Refill::Minute, at(0)).at(at(now), level(capacity, spent));
            prop_assert_eq!(often, once);
        }

        #[test]
        fn the_amount_has_refilled_at_the_predicted_time_and_not_before(
            capacity in 1_u64..10_000, more in 1_u64..500, begun in 0_u64..60_000
        ) {
            let full = level(capacity, 20_000);
            let state = RefillState::new(Refill::Minute, at(0)).at(at(begun), full);
            let span = state.time_for(Amount::new(more), full).unwrap().millis();
            let gained = |millis| state.at(at(begun + millis), full).refilled().get() - state.refilled().get();
            prop_assert!(gained(span) >= more);
            prop_assert!(gained(span - 1) < more);
        }
    }
}
