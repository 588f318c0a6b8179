//! A request's reservation on each of its budgets, which it holds until it settles (I7).

use crate::overspend::{Entry, Overdrafts, Overdrawn};
use crate::{Account, Charge, Cost, Need, Receipt, ReceiptLine};
use quorate_domain::{Amount, BudgetId, Unit, WindowId};
use quorate_ledger::Reserve;
use quorate_ledger::internal::OverspendKey;
use std::sync::Arc;

/// The part of a reservation that was taken from one budget.
#[derive(Debug)]
pub(crate) struct Part {
    pub(crate) account: Arc<Account>,
    unit: Unit,
    reserve: Reserve,
    amount: Amount,
    /// The charge if the request's cost is unknown.
    full: Amount,
}

impl Part {
    pub(crate) fn new(account: Arc<Account>, charge: Charge, amount: Amount, need: &Need) -> Self {
        let Charge { unit, reserve, .. } = charge;
        let full = match (unit, reserve) {
            // A permit is held only while the request runs, and is never charged.
            (Unit::Permits, _) => Amount::ZERO,
            (_, Reserve::Bound) => amount,
            (_, Reserve::Estimate) => need.most.to_reserve(unit),
        };
        Self { account, unit, reserve, amount, full }
    }

    /// Settles the part, and returns any charge above the reservation.
    fn settle(&self, spent: Amount) -> Option<Excess> {
        // A cancelled reservation is often made again at once, and must not count twice.
        if !spent.is_zero() || self.unit == Unit::Permits {
            self.account.usual.observe(self.amount);
        }
        let upto = self.account.settle(self.amount, spent)?;
        Some(Excess { account: Arc::clone(&self.account), by: spent.saturating_sub(self.amount), upto })
    }
}

/// A charge to one account above the reservation.
#[derive(Debug)]
pub(crate) struct Excess {
    pub(crate) account: Arc<Account>,
    pub(crate) by: Amount,
    /// The account's overrun total including this charge. The request need not wait for overrun that others
    /// add later.
    pub(crate) upto: Amount,
}

/// A request's cost above its reservation. It arises when usage exceeds an estimate, or a provider exceeds
/// its own limit.
///
/// No watermark covers it, so the client must not see the end of the response before [`Overrun::is_durable`]
/// (G1).
#[derive(Debug)]
#[must_use = "overrun that is not made durable is lost with the node"]
pub struct Overrun {
    pub(crate) accounts: Vec<Excess>,
    pub(crate) overspent: Vec<Entry>,
}

impl Overrun {
    /// Returns whether a crash can no longer lose any of it.
    #[must_use]
    pub fn is_durable(&self) -> bool {
        self.accounts.iter().all(|beyond| beyond.account.is_overrun_durable(beyond.upto))
            && self.overspent.iter().all(Entry::is_durable)
    }
}

/// The amounts that a request has reserved from all of its budgets (I7).
///
/// A reservation that is dropped unsettled is charged in full, because the request may have cost its bound.
#[derive(Debug)]
#[must_use = "a reservation that is dropped is charged in full"]
pub struct Reservation {
    parts: Vec<Part>,
    /// The parts that no grant covers. Nearly always empty.
    overdrawn: Vec<Overdrawn>,
    receipt: Option<Receipt>,
    is_assumed: bool,
}

impl Reservation {
    /// A reservation of no budget.
    pub const NONE: Self = Self::new(Vec::new());

    pub(crate) const fn new(parts: Vec<Part>) -> Self {
        Self { parts, overdrawn: Vec::new(), receipt: None, is_assumed: false }
    }

    /// Adds the most of `need` as overspend, which takes no session. Permits are skipped. Returns `false` if
    /// there are too many new end users.
    ///
    /// The request must not be sent before [`Self::is_covered`] (G1).
    #[must_use]
    pub fn add_overspend(
        &mut self,
        overdrafts: &Arc<Overdrafts>,
        key: OverspendKey,
        unit: Unit,
        need: &Need,
    ) -> bool {
        unit == Unit::Permits
            || overdrafts
                .overdraw_key(key, unit, need.most.to_reserve(unit))
                .map(|it| self.overdrawn.push(it))
                .is_some()
    }

    /// Adds its charges to a receipt when it ends.
    pub fn attach(&mut self, receipt: &Receipt) {
        self.receipt = Some(receipt.clone());
    }

    /// Marks its charges as assumed on the receipt, as those of [`Reservation::charge_in_full`] are.
    pub const fn mark_assumed(&mut self) {
        self.is_assumed = true;
    }

    /// Writes its accounts to the tally. Permits are left out, because those of a dead process all return.
    pub(crate) fn update_tally(&self) {
        // Joined reservations can belong to two sessions.
        for parts in self.parts.chunk_by(|one, other| Arc::ptr_eq(&one.account.shared, &other.account.shared))
        {
            let counted = parts.iter().filter(|part| part.unit != Unit::Permits);
            parts[0].account.shared.tally.update(counted.map(|part| part.account.tally_line()));
        }
    }

    /// Charges the actual cost and releases the rest. Any cost above the reservation is overrun.
    pub fn settle(mut self, spent: &Cost) -> Overrun {
        self.end(|part| spent.to_charge(part.unit), |part| spent.to_charge(part.unit))
    }

    /// Charges the most that the request can have cost, for when the actual cost is unknown.
    pub fn charge_in_full(mut self) -> Overrun {
        self.settle_in_full()
    }

    /// Charges exactly what is reserved. The job's own record shows its cost, so no receipt does.
    pub(crate) fn charge_as_held(mut self) {
        self.receipt = None;
        let _none = self.end(|part| part.amount.min(part.full), |part| part.amount);
    }

    pub(crate) fn accounts(&self) -> impl Iterator<Item = &Arc<Account>> {
        self.parts.iter().map(|part| &part.account)
    }

    fn settle_in_full(&mut self) -> Overrun {
        self.mark_assumed();
        self.end(|part| part.full, |part| part.amount)
    }

    /// Settles every part with the charge that these functions return.
    fn end(
        &mut self,
        of_grant: impl Fn(&Part) -> Amount,
        of_overspend: impl Fn(&Overdrawn) -> Amount,
    ) -> Overrun {
        let granted = self.parts.iter().filter_map(|part| {
            let spent = of_grant(part);
            if let Some(receipt) = self.receipt.as_ref().filter(|_| !spent.is_zero()) {
                let (budget, window) = (part.account.budget(), part.account.window().id);
                receipt.add(ReceiptLine { budget, window, amount: spent, is_assumed: self.is_assumed });
            }
            part.settle(spent)
        });
        let accounts = granted.collect();
        self.update_tally();
        self.parts.clear();
        let overdrawn = self.overdrawn.drain(..).filter_map(|part| {
            let spent = of_overspend(&part);
            part.settle(spent)
        });
        Overrun { accounts, overspent: overdrawn.collect() }
    }

    /// Releases everything, for an attempt that cost nothing.
    pub fn cancel(self) {
        let _none = self.settle(&Cost::NOTHING);
    }

    /// Returns whether any of its grants is recalled, so that its refund should be reported as soon as it
    /// settles.
    #[must_use]
    pub fn is_recalled(&self) -> bool {
        self.parts.iter().any(|part| part.account.is_recalled())
    }

    /// Returns whether the journal covers all of its overspend, so that the request may be sent.
    #[must_use]
    pub fn is_covered(&self) -> bool {
        self.overdrawn.iter().all(Overdrawn::is_durable)
    }

    /// Returns whether any part has no grant.
    #[must_use]
    pub fn overspends(&self) -> bool {
        !self.overdrawn.is_empty()
    }

    /// Returns the amounts reserved from grants, by budget and window.
    pub fn taken(&self) -> impl Iterator<Item = (BudgetId, WindowId, Amount)> {
        self.parts.iter().map(|part| (part.account.budget(), part.account.window().id, part.amount))
    }

    /// Returns the smallest amount reserved from a budget of this unit, or `None` if there is no such budget.
    /// Budgets that reserve estimates are ignored, because they do not bound the cost.
    #[must_use]
    pub fn least(&self, unit: Unit) -> Option<Amount> {
        let covering = self.parts.iter().filter(|part| part.unit == unit && part.reserve == Reserve::Bound);
        covering.map(|part| part.amount).min()
    }

    /// Returns the tokens reserved by estimate, or `None` if no budget reserves estimates.
    #[must_use]
    pub fn estimated(&self) -> Option<Amount> {
        let estimated = self.parts.iter().filter(|part| part.reserve == Reserve::Estimate);
        estimated.map(|part| part.amount).max()
    }

    /// Lowers the reservation to a smaller bound, and releases the difference.
    pub fn shrink(&mut self, bound: &Cost) {
        for part in &mut self.parts {
            let beyond = part.amount.saturating_sub(bound.to_reserve(part.unit));
            part.account.shrink(beyond);
            part.amount = part.amount.saturating_sub(beyond);
            part.full = part.full.min(bound.to_reserve(part.unit));
        }
        for part in &mut self.overdrawn {
            part.shrink(bound.to_reserve(part.unit));
        }
        self.update_tally();
    }

    /// Splits off the parts of one unit, to be settled separately. A request uses this to keep its permits
    /// between attempts (I11).
    pub fn split(&mut self, unit: Unit) -> Self {
        Self::new(self.parts.extract_if(.., |part| part.unit == unit).collect())
    }

    /// Splits off the parts of some budgets, to be settled separately.
    pub fn split_budgets(&mut self, is_wanted: impl Fn(BudgetId) -> bool) -> Self {
        Self::new(self.parts.extract_if(.., |part| is_wanted(part.account.budget())).collect())
    }

    /// Merges another reservation into this one, so that they settle together.
    pub fn join(&mut self, mut other: Self) {
        self.parts.append(&mut other.parts);
        self.overdrawn.append(&mut other.overdrawn);
    }

    /// Returns whether no budget limits the request.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.parts.is_empty() && self.overdrawn.is_empty()
    }

    pub(crate) fn push(&mut self, part: Part) {
        self.parts.push(part);
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        // Any overrun goes with the next report. No client is waiting to see this request end.
        drop(self.settle_in_full());
    }
}
