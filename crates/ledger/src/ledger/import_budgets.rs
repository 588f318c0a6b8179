//! Writes many budgets in one entry, with their spending from before an import.

use super::Ledger;
use crate::{BudgetSpec, Expected, Outcome, PutBudget, Rejection};
use quorate_domain::{Amount, Unit};

impl Ledger {
    pub(super) fn put_budgets(&mut self, budgets: Vec<(BudgetSpec, Amount)>) -> Result<Outcome, Rejection> {
        // Nothing else can reject an unconditional write.
        budgets.iter().try_for_each(|(spec, _)| self.zones.check(&spec.kind))?;
        for (spec, spent) in budgets {
            let keeps_total = spec.unit != Unit::Permits && spec.kind.refill().is_none();
            let stored = self.put_budget(PutBudget { spec, expected: Expected::Any }, None)?;
            if let Outcome::BudgetStored { budget, .. } = stored
                && keeps_total
                && !spent.is_zero()
            {
                self.roll_window(budget);
                let window = self.budgets.get(&budget).expect("it was just stored").current().window().id;
                self.with_account(budget, window, |account, terms| account.raise_used_to(spent, terms));
            }
        }
        Ok(Outcome::Done)
    }
}
