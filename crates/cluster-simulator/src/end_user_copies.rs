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
    /// The ids under which the checker records the overspend of end users who had no copy.
    stand_ins: BTreeMap<(BudgetId, Subject), BudgetId>,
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

    /// Returns whether `budgets` include an end user's copy of each template. A request that overspends may name
    /// the template instead.
    pub(crate) fn has_each(&self, end_user: &Subject, budgets: &[BudgetId], may_overspend: bool) -> bool {
        let origins = || budgets.iter().filter_map(|budget| self.origins.get(budget));
        self.templates.iter().all(|template| {
            (may_overspend && budgets.contains(template))
                || origins().any(|(of, user)| of == template && user == end_user)
        })
    }

    /// Returns the id under which an end user's overspend of a budget or template is recorded.
    pub(crate) fn overspent_as(&mut self, budget: BudgetId, end_user: Option<Subject>) -> BudgetId {
        let Some(end_user) = end_user.filter(|_| self.templates.contains(&budget)) else { return budget };
        let next = BudgetId::new(u64::MAX - self.stand_ins.len() as u64);
        *self.stand_ins.entry((budget, end_user)).or_insert(next)
    }

    /// Returns whether the overspend under an id is that of an end user with a copy or a stand-in.
    pub(crate) fn is_end_user(&self, id: BudgetId) -> bool {
        self.origins.contains_key(&id) || self.stand_ins.values().any(|it| *it == id)
    }

    /// Returns the ids whose overspend may be charged to a budget.
    pub(crate) fn sources_of(&self, budget: BudgetId) -> Vec<BudgetId> {
        let Some(origin) = self.origins.get(&budget) else { return vec![budget] };
        self.copies_of(origin).chain(self.stand_ins.get(origin).copied()).collect()
    }

    /// Returns the budget that the overspend under an id is charged to, and whether no other can have taken it.
    /// Without a copy that is the template, where the amount shows as lost.
    pub(crate) fn target_of(&self, id: BudgetId) -> (BudgetId, bool) {
        let of_stand_in = || self.stand_ins.iter().find(|(_, it)| **it == id).map(|(origin, _)| origin);
        let Some(origin) = self.origins.get(&id).or_else(of_stand_in) else { return (id, true) };
        let latest = self.copies_of(origin).max().unwrap_or(origin.0);
        (latest, latest == id || self.copies_of(origin).count() <= 1)
    }

    fn copies_of(&self, origin: &(BudgetId, Subject)) -> impl Iterator<Item = BudgetId> {
        self.origins.iter().filter(move |(_, it)| *it == origin).map(|(copy, _)| *copy)
    }

    /// Returns the copies that `ledger` no longer has.
    pub(crate) fn evicted(&self, ledger: &Ledger) -> Vec<BudgetId> {
        self.origins.keys().copied().filter(|copy| ledger.budget(*copy).is_none()).collect()
    }
}
