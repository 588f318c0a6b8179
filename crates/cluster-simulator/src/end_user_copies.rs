//! Remembers whose copy of which template each budget is, also after the ledger has evicted it.

use quorate_domain::{BudgetId, Subject};
use quorate_ledger::Ledger;
use std::collections::BTreeMap;

/// The end-user templates of a run, and every copy that they have had.
#[derive(Debug, Default)]
pub(crate) struct EndUserCopies {
    pub(crate) templates: Vec<BudgetId>,
    /// The template and the end user of each copy.
    origins: BTreeMap<BudgetId, (BudgetId, Subject)>,
}

impl EndUserCopies {
    /// Records the copies that are new in `ledger`.
    pub(crate) fn observe(&mut self, ledger: &Ledger) {
        for id in &self.templates {
            for copy in ledger.template(*id).into_iter().flat_map(|template| template.copies()) {
                if !self.origins.contains_key(copy) {
                    self.origins
                        .extend(ledger.budget(*copy).map(|it| (*copy, (*id, it.spec().subject.clone()))));
                }
            }
        }
    }

    /// Returns the budget that an operator wrote: a copy's template, or else the budget itself.
    pub(crate) fn written_as(&self, budget: BudgetId) -> BudgetId {
        self.origins.get(&budget).map_or(budget, |(template, _)| *template)
    }

    /// Returns whether two budgets share one limit. A copy shares it with any that replaces it.
    pub(crate) fn is_same(&self, one: BudgetId, other: BudgetId) -> bool {
        one == other || self.origins.get(&one).is_some_and(|origin| self.origins.get(&other) == Some(origin))
    }

    /// Returns whether `budgets` include an end user's copy of each template.
    pub(crate) fn has_each(&self, end_user: &Subject, budgets: &[BudgetId]) -> bool {
        let origins = || budgets.iter().filter_map(|budget| self.origins.get(budget));
        self.templates.iter().all(|template| origins().any(|(of, user)| of == template && user == end_user))
    }

    /// Returns the copies that `ledger` no longer has.
    pub(crate) fn evicted(&self, ledger: &Ledger) -> Vec<BudgetId> {
        self.origins.keys().copied().filter(|copy| ledger.budget(*copy).is_none()).collect()
    }
}
