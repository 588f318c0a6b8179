//! Counts how often runs reach each state of interest. A campaign proves nothing about a state that it
//! misses.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// An enum of the states that a campaign must reach.
pub trait Reachable: Copy + Ord + fmt::Debug + 'static {
    /// Every state.
    const ALL: &'static [Self];
}

/// Defines a simulator's `Reached` enum, and implements [`Reachable`] for it.
#[macro_export]
macro_rules! reachable {
    ($($(#[$doc:meta])* $state:ident),* $(,)?) => {
        /// A state that a campaign must reach.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
        pub enum Reached { $($(#[$doc])* $state),* }

        impl $crate::Reachable for Reached {
            const ALL: &'static [Self] = &[$(Self::$state),*];
        }
    };
}

/// The number of times that each state was reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage<S: Ord>(BTreeMap<S, u64>);

impl<S: Ord> Default for Coverage<S> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<S: Reachable> Coverage<S> {
    /// Counts one occurrence of `state`.
    pub fn reach(&mut self, state: S) {
        self.reach_times(state, 1);
    }

    /// Counts one occurrence of `state` if `condition` holds.
    pub(crate) fn reach_if(&mut self, condition: bool, state: S) {
        if condition {
            self.reach(state);
        }
    }

    /// Counts `times` occurrences of `state`.
    pub fn reach_times(&mut self, state: S, times: u64) {
        *self.0.entry(state).or_default() += times;
    }

    /// Returns how often `state` was reached.
    #[must_use]
    pub fn count(&self, state: S) -> u64 {
        self.0.get(&state).copied().unwrap_or(0)
    }

    /// Adds the counts of another run.
    pub fn add(&mut self, other: &Self) {
        other.0.iter().for_each(|(state, count)| self.reach_times(*state, *count));
    }

    /// Returns the states that were never reached.
    #[must_use]
    pub fn missing(&self) -> Vec<S> {
        S::ALL.iter().copied().filter(|state| self.count(*state) == 0).collect()
    }
}

impl<S: Reachable> fmt::Display for Coverage<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for state in S::ALL {
            writeln!(f, "  {:<28}{:>12}", format!("{state:?}"), self.count(*state))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::states_a_campaign_must_reach::Reached;

    #[test]
    fn an_unreached_state_is_reported_as_missing() {
        let mut coverage = Coverage::default();
        let all_but_one = Reached::ALL.iter().filter(|state| **state != Reached::Clamped);
        all_but_one.for_each(|state| coverage.reach(*state));
        assert_eq!(coverage.missing(), [Reached::Clamped]);
        coverage.reach(Reached::Clamped);
        assert_eq!(coverage.missing(), []);
    }
}
