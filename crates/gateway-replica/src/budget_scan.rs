//! Visits all budgets without stopping the node.
//!
//! While a reader holds the ledger's lock, the next log entry waits for it, and every request waits for that entry.

use parking_lot::RwLock;
use quorate_domain::BudgetId;
use quorate_ledger::{Budget, Ledger};

/// About a tenth of a millisecond of work.
const BUDGETS_PER_LOCK: usize = 1_024;

/// Calls `visit` for each budget in the order of the ids. The ledger may change between two calls.
///
/// This unpacks the budgets of idle end users, so a running node uses [`for_each_unpacked_budget`].
pub fn for_each_budget(ledger: &RwLock<Ledger>, visit: impl FnMut(&Ledger, BudgetId, &Budget)) {
    scan(ledger, |ledger, first| Box::new(ledger.budgets_from(first)), visit);
}

/// Like [`for_each_budget`], for [`Ledger::unpacked_budgets`].
pub fn for_each_unpacked_budget(ledger: &RwLock<Ledger>, visit: impl FnMut(&Ledger, BudgetId, &Budget)) {
    scan(ledger, |ledger, first| Box::new(ledger.unpacked_budgets_from(first)), visit);
}

type Budgets<'a> = Box<dyn Iterator<Item = (BudgetId, &'a Budget)> + 'a>;

fn scan(
    ledger: &RwLock<Ledger>,
    budgets_from: fn(&Ledger, BudgetId) -> Budgets<'_>,
    mut visit: impl FnMut(&Ledger, BudgetId, &Budget),
) {
    let mut next = Some(BudgetId::default());
    while let Some(first) = next {
        let ledger = ledger.read();
        let mut budgets = budgets_from(&ledger, first);
        budgets.by_ref().take(BUDGETS_PER_LOCK).for_each(|(id, budget)| visit(&ledger, id, budget));
        next = budgets.next().map(|(id, _)| id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::{Amount, KeyId, LogTime, Subject, Unit};
    use quorate_ledger::{AutoResolve, BudgetSpec, Command, Expected, Kind, PutBudget, Reserve};

    #[test]
    fn every_budget_is_visited_once() {
        for count in [0, 1, BUDGETS_PER_LOCK, BUDGETS_PER_LOCK + 1, 3 * BUDGETS_PER_LOCK].map(|it| it as u64)
        {
            let mut ledger = Ledger::default();
            for key in 0..count {
                let spec = BudgetSpec {
                    subject: Subject::Key(KeyId::new(key)),
                    unit: Unit::Tokens,
                    kind: Kind::Lifetime,
                    limit: Amount::new(1),
                    auto_resolve: AutoResolve::Never,
                    reserve: Reserve::Bound,
                };
                ledger.apply(
                    LogTime::default(),
                    Command::PutBudget(PutBudget { spec, expected: Expected::Any }),
                );
            }
            let mut visited = Vec::new();
            for_each_budget(&RwLock::new(ledger), |_, id, _| visited.push(id.get()));
            assert!(visited.into_iter().eq(1..=count), "{count} budgets");
        }
    }
}
