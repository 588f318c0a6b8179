//! Temporary increases of limits. The ledger ends them by log time, so no node has to act.

use super::Ledger;
use crate::{BudgetSpec, Increase, Increases, Outcome, Rejection};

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
        self.apply_spec(budget, &BudgetSpec { limit, ..spec }, self.revision);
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
