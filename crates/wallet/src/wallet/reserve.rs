//! The request path: reserves from this node's grants without waiting.

use crate::reservation::Part;
use crate::{Account, Charge, Need, Overdrafts, Reservation, ReserveError, Wallet};
use quorate_domain::{Amount, BudgetId, MonoTime};
use quorate_ledger::internal::OverspendKey;
use std::sync::Arc;

impl Wallet {
    /// Reserves the maximum of `need` from all of the budgets, or from none (I7). Never waits for a disk or
    /// another node.
    ///
    /// # Errors
    /// [`ReserveError`] gives the reason. Nothing is reserved then.
    pub fn reserve(
        &self,
        budgets: &[Charge],
        need: impl Into<Need>,
        now: MonoTime,
    ) -> Result<Reservation, ReserveError> {
        if !self.is_open() {
            return Err(ReserveError::Fenced);
        }
        let need = need.into();
        let mut reservation = Reservation::new(Vec::with_capacity(budgets.len()));
        for charge in budgets {
            let Some(part) = self.part(*charge, &need, now) else {
                // The partial reservation may have made another request queue, but cannot cause a denial.
                reservation.cancel();
                return Err(ReserveError::Short(charge.budget));
            };
            reservation.push(part);
        }
        reservation.update_tally();
        Ok(reservation)
    }

    /// Reserves the request's bound from each budget whose headroom covers it, and overspends the others.
    /// This is for keys that allow it, on a node without a quorum. Unavailable permits are skipped.
    ///
    /// The request must not be sent before [`Reservation::is_covered`] (G1).
    ///
    /// # Errors
    /// [`ReserveError::Fenced`] if the session is draining or fenced.
    pub fn overdraw(
        &self,
        budgets: &[Charge],
        need: impl Into<Need>,
        now: MonoTime,
    ) -> Result<Reservation, ReserveError> {
        if !self.is_open() {
            return Err(ReserveError::Fenced);
        }
        let need = need.into();
        let mut reservation = Reservation::new(Vec::with_capacity(budgets.len()));
        for charge in budgets {
            if let Some(part) = self.part(*charge, &need, now) {
                reservation.push(part);
            } else {
                let _has_room = reservation.add_overspend(
                    &self.overdrafts,
                    OverspendKey::Budget(charge.budget),
                    charge.unit,
                    &need,
                );
            }
        }
        reservation.update_tally();
        Ok(reservation)
    }

    /// Returns this node's overspend.
    #[must_use]
    pub const fn overdrafts(&self) -> &Arc<Overdrafts> {
        &self.overdrafts
    }

    /// Reserves the maximum of `need` from one budget.
    fn part(&self, charge: Charge, need: &Need, now: MonoTime) -> Option<Part> {
        let amount = need.most_of(charge);
        let account = self.take(charge.budget, amount, now)?;
        self.notify_workers(&account);
        Some(Part::new(account, charge, amount, need))
    }

    fn take(&self, budget: BudgetId, amount: Amount, now: MonoTime) -> Option<Arc<Account>> {
        let open = self.account(budget);
        if let Some(account) = &open
            && account.try_reserve(amount, now)
        {
            return open;
        }
        let next = self.roll_and_get(budget, open.as_ref())?;
        next.try_reserve(amount, now).then_some(next)
    }

    pub(super) fn notify_workers(&self, account: &Arc<Account>) {
        if account.claim_flush() {
            self.low.push(Arc::clone(account));
        }
        if account.activate() {
            self.activated.push(Arc::clone(account));
        }
    }
}
