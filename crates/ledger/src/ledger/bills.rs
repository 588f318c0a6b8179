//! Relates a session's total on the provider's bill to its spending in the ledger.
//!
//! A holding counts each job at its whole hold, and the account subtracts the refunds. A bill has neither the
//! refunded amounts nor the open jobs. Taking it for the holding's total would refund both twice (I17).

use super::Ledger;
use crate::session_tables::SessionTables;
use quorate_domain::{Amount, BudgetId, SessionId, WindowId};

impl Ledger {
    /// Returns the most of a session's reported spending that its bill may lack: its jobs' refunds and open
    /// holds. Below level 5, any refund in the window may be this session's.
    #[must_use]
    pub fn unbilled(&self, session: SessionId, budget: BudgetId, window: WindowId) -> Amount {
        let Some(account) = self.budget(budget).and_then(|it| it.account(window)) else {
            return Amount::ZERO;
        };
        let refunded = self.session_tables.as_ref().map_or(account.refunded(), |tables| {
            tables.refunds.get(&session).and_then(|it| it.get(&(budget, window))).copied().unwrap_or_default()
        });
        let jobs = self.jobs.open().take_while(|_| !account.held().is_zero());
        let holds = jobs.filter(|(id, _)| id.session == session).flat_map(|(_, job)| &job.holds);
        let here = holds.filter(|hold| (hold.budget, hold.window) == (budget, window));
        let unbilled = here.fold(refunded, |sum, hold| sum.saturating_add(hold.amount));
        unbilled.min(account.holding(session).map(|it| it.used).unwrap_or_default())
    }

    /// Returns the [`Resolve::spent`](crate::Resolve::spent) for a dead session's total on the bill.
    ///
    /// From level 5, that is the bill itself. Below it, the proposer adds [`Ledger::unbilled`], because replicas
    /// of earlier releases do not. If the level rises before the command commits, it only charges too much.
    #[must_use]
    pub fn spent_by_bill(
        &self,
        session: SessionId,
        budget: BudgetId,
        window: WindowId,
        bill: Amount,
    ) -> Amount {
        let raised = || {
            let found = self.budget(budget).filter(|_| !self.has_level_5())?;
            let account = found.account(window)?;
            let (spent, most) = match account.holding(session) {
                Some(holding) => (holding.kept(), self.unbilled(session, budget, window)),
                // A repeated request gets the amount of the first.
                None => {
                    let done = found.resolutions().find(|it| (it.session, it.window) == (session, window))?;
                    (done.spent, account.refunded().saturating_add(account.held()))
                }
            };
            Some(spent.clamp(bill, bill.saturating_add(most)))
        };
        raised().unwrap_or(bill)
    }

    /// Returns the first tables of level 5. Earlier refunds name no session, so each holder may have had all.
    pub(super) fn tables_with_earlier_refunds(&self) -> SessionTables {
        let mut tables = SessionTables::default();
        for (budget, account) in self.accounts().filter(|(_, account)| !account.refunded().is_zero()) {
            for (session, holding) in account.holdings() {
                tables.add_refund(
                    session,
                    (budget, account.window().id),
                    account.refunded().min(holding.used),
                );
            }
        }
        tables
    }
}
