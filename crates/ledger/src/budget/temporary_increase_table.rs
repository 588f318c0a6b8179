//! The table of temporary increases of budget limits.

use quorate_domain::{Amount, BudgetId, LogTime, WindowId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A temporary increase of a limit. An amount of zero only ends the earlier increase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Increase {
    /// The budget.
    pub budget: BudgetId,
    /// The amount added to its limit.
    pub amount: Amount,
    /// The log time at which the limit falls back.
    pub until: LogTime,
}

/// The increases in force. Each is part of its budget's limit. Snapshots store them beside the ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Increases {
    pub(crate) by_budget: BTreeMap<BudgetId, Increase>,
    /// No increase ends earlier. The one that ended then may be gone.
    pub(crate) next_end: Option<LogTime>,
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

    /// Returns the part of a budget's limit that will be gone when a later window begins. It must not be
    /// granted in advance.
    pub(crate) fn gone_by(&self, budget: BudgetId, window: WindowId) -> Amount {
        self.of(budget).filter(|it| it.until <= window.start()).map(|it| it.amount).unwrap_or_default()
    }

    pub(crate) fn remove(&mut self, budget: BudgetId) {
        self.by_budget.remove(&budget);
        // Snapshots leave out an empty table, so all empty ones must be equal.
        self.next_end = self.next_end.filter(|_| !self.is_empty());
    }

    pub(crate) fn insert(&mut self, increase: Increase) {
        self.by_budget.insert(increase.budget, increase);
        self.next_end = Some(self.next_end.map_or(increase.until, |end| end.min(increase.until)));
    }
}
