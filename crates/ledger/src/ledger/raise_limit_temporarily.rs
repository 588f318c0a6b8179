//! Temporary increases of limits. The ledger ends them by log time, so no node has to act.

use super::Ledger;
use crate::{BudgetSpec, Increase, Outcome, Rejection};
use quorate_domain::{Amount, BudgetId, LogTime, WindowId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The increases in force. Each is part of its budget's limit. Snapshots store them beside the ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Increases {
    by_budget: BTreeMap<BudgetId, Increase>,
    /// No increase ends earlier. The one that ended then may be gone.
    next_end: Option<LogTime>,
}

impl Increases {
    /// Returns whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_budget.is_empty()
    }

    /// Returns a budget's increase.
    #[must_use]
    pub fn of(&self, budget: BudgetId) -> Option<Increase> {
        self.by_budget.get(&budget).copied()
    }

    /// Returns the part of a budget's limit that will be gone when a later window begins. It must not be granted
    /// in advance.
    pub(super) fn gone_by(&self, budget: BudgetId, window: WindowId) -> Amount {
        self.of(budget).filter(|it| it.until <= window.start()).map(|it| it.amount).unwrap_or_default()
    }

    pub(super) fn remove(&mut self, budget: BudgetId) {
        self.by_budget.remove(&budget);
        // Snapshots leave out an empty table, so all empty ones must be equal.
        self.next_end = self.next_end.filter(|_| !self.is_empty());
    }

    fn insert(&mut self, increase: Increase) {
        self.by_budget.insert(increase.budget, increase);
        self.next_end = Some(self.next_end.map_or(increase.until, |end| end.min(increase.until)));
    }
}

impl Ledger {
    /// Returns the temporary increases in force.
    #[must_use]
    pub const fn increases(&self) -> &Increases {
        &self.increases
    }

    /// Completes a ledger that was read from a snapshot.
    #[must_use]
    pub fn with_increases(self, increases: Increases) -> Self {
        Self { increases, ..self }
    }

    pub(super) fn increase(&mut self, new: Increase) -> Result<Outcome, Rejection> {
        let budget = new.budget;
        let spec = self.budget(budget).ok_or(Rejection::UnknownBudget(budget))?.spec().clone();
        let base =
            spec.limit.saturating_sub(self.increases.of(budget).map(|old| old.amount).unwrap_or_default());
        let limit = if new.until > self.time { base.saturating_add(new.amount) } else { base };
        self.increases.remove(budget);
        self.revision = self.revision.next();
        self.write(budget, &BudgetSpec { limit, ..spec }, self.revision);
        if limit > base {
            self.increases.insert(Increase { amount: limit.saturating_sub(base), ..new });
        }
        Ok(Outcome::BudgetStored { budget, revision: self.revision })
    }

    pub(super) fn end_expired_increases(&mut self) {
        if self.increases.next_end.is_none_or(|end| end > self.time) {
            return;
        }
        let expired: Vec<_> =
            self.increases.by_budget.values().filter(|it| it.until <= self.time).copied().collect();
        // An increase goes with its budget, so this is never rejected.
        expired.into_iter().for_each(|increase| drop(self.increase(increase)));
        self.increases.next_end = self.increases.by_budget.values().map(|it| it.until).min();
    }
}
