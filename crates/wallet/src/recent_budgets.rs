//! Remembers which budgets had a direct grant lately.

use quorate_domain::{BudgetId, MonoTime};
use std::collections::BTreeSet;
use std::time::Duration;

/// A budget is remembered for one to two of these. An ordinary grant would have been returned after that.
const GENERATION: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(crate) struct RecentBudgets {
    current: BTreeSet<BudgetId>,
    previous: BTreeSet<BudgetId>,
    since: MonoTime,
}

impl RecentBudgets {
    pub(crate) fn insert(&mut self, budget: BudgetId) {
        self.current.insert(budget);
    }

    pub(crate) fn contains(&self, budget: BudgetId) -> bool {
        self.current.contains(&budget) || self.previous.contains(&budget)
    }

    pub(crate) fn expire(&mut self, now: MonoTime) {
        if now.since(self.since) >= GENERATION {
            (self.previous, self.since) = (std::mem::take(&mut self.current), now);
        }
    }
}
