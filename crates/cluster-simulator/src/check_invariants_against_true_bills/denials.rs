//! Checks that a request is denied only if its budget lacked the amount at some time during its wait (G2).

use super::{Checker, HoldingKey, TrueSpending, Wait};
use crate::end_user_copies::EndUserCopies;
use quorate_domain::{BudgetId, SessionId};
use quorate_ledger::Ledger;
use quorate_wallet::Wallet;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

impl Checker {
    /// Updates the lowest unreserved amounts of each waiting request (G2).
    pub(crate) fn sample_unreserved(
        &mut self,
        ledger: &Ledger,
        wallets: impl Iterator<Item = Arc<Wallet>>,
        at: Duration,
    ) {
        self.copies.observe(ledger);
        if self.waits.is_empty() {
            return;
        }
        let taken = taken_from(wallets);
        let mut waits = std::mem::take(&mut self.waits);
        let mut known: BTreeMap<BudgetId, i128> = BTreeMap::new();
        for wait in waits.values_mut() {
            wait.add_new_copies(ledger, &self.copies);
            for (budget, need) in &wait.budgets {
                let unreserved = || self.unreserved(ledger, *budget, &taken);
                let unreserved = *known.entry(*budget).or_insert_with(unreserved);
                let now = left_by_others(
                    ledger,
                    (*budget, *need),
                    (wait.session, at >= wait.last_call_at),
                    unreserved,
                );
                let least = wait.least.entry(*budget).or_insert(i128::MAX);
                *least = now.min(*least);
            }
        }
        self.waits = waits;
    }

    /// Returns the amount of a budget that is unreserved in the whole cluster.
    ///
    /// A grant to a specific request counts as reserved, whether or not the request has taken it. Counting it
    /// twice understates the result, which may hide a false denial but never invents one.
    fn unreserved(&self, ledger: &Ledger, budget: BudgetId, taken: &BTreeMap<HoldingKey, u64>) -> i128 {
        let Some(found) = ledger.budget(budget) else { return 0 };
        let account = found.current();
        let window = account.window().id;
        let (mut gone, mut held) = (0_i128, 0_u64);
        for (session, holding) in account.holdings() {
            held += holding.used.get();
            let key = (budget, window, session);
            let spending = self.by_holding.get(&key).copied().unwrap_or_default();
            let recorded = spending.billed + spending.in_flight + spending.assumed;
            let in_wallet = taken.get(&key).copied().unwrap_or(0);
            let served: u64 = holding.served.values().map(|amount| amount.get()).sum();
            gone += i128::from(recorded.max(in_wallet).max(holding.used.get()) + served);
        }
        // Refunds can make this negative.
        let closed = i128::from(account.used().get()) - i128::from(held);
        let excess = |((of, in_window, _), spending): (&HoldingKey, &TrueSpending)| {
            if (*of, *in_window) == (budget, window) { spending.excess } else { 0 }
        };
        let overrun = account.overrun().get().max(self.by_holding.iter().map(excess).sum());
        let beyond = overrun + account.overspend().get();
        let sources = self.copies.sources_of(budget).into_iter();
        let unreported: u64 = sources.map(|id| self.overspending.unreported(id, ledger)).sum();
        i128::from(found.limit_at(ledger.time()).get()) - gone - closed - i128::from(beyond + unreported)
    }

    /// Checks that a denial was justified (G2).
    pub(crate) fn denied(&mut self, number: usize, budget: BudgetId, (need, doubtful): (u64, u64)) {
        let least = self.waits.get(&number).and_then(|wait| wait.least.get(&budget)).copied();
        if let Some(least) = least.filter(|least| *least >= i128::from(need) + i128::from(doubtful)) {
            let what = format!(
                "request {number} was denied {need} of budget {budget}; never less than {least} was unreserved"
            );
            self.violate("G2", what);
        }
    }
}

impl Wait {
    /// Adds the end user's copies that were created after the request had looked up its budgets.
    fn add_new_copies(&mut self, ledger: &Ledger, copies: &EndUserCopies) {
        for copy in self.end_user.iter().flat_map(|end_user| ledger.budgets_of(end_user)) {
            let alike =
                self.budgets.iter().rfind(|(id, _)| copies.written_as(*id) == copies.written_as(*copy));
            let new = alike.filter(|(id, _)| id < copy).map(|(_, need)| (*copy, *need));
            self.budgets.extend(new);
        }
    }
}

/// Returns the amounts that these wallets have spent, reserved or designated.
///
/// The checker records a reservation only once its request has it. Before that, the request may hold it while
/// it queues for another budget, or waits for a lease or the journal.
///
/// A wallet that overstates these amounts can thus hide a false denial. The protocol simulator keeps its own
/// record of them. Here, a leak fails I5 or I6 only if it lasts to the end, without a crash, in a budget that
/// does not refill.
fn taken_from(wallets: impl Iterator<Item = Arc<Wallet>>) -> BTreeMap<HoldingKey, u64> {
    let mut taken = BTreeMap::new();
    for wallet in wallets {
        for account in wallet.accounts() {
            let kept = account.granted().saturating_sub(account.statement().returned);
            let key = (account.budget(), account.window().id, wallet.session());
            taken.insert(key, kept.saturating_sub(account.free()).get());
        }
    }
    taken
}

/// Returns the part of `unreserved` that remains after each other last call takes all that it needs, or
/// nothing.
///
/// The checker does not know which last calls are ahead of the request, so it counts them all. If the
/// request's wait has timed out, it skips one of the same session and need, which may be the request itself.
/// The result errs on the low side, so a denial that it shows to be false is really false.
fn left_by_others(
    ledger: &Ledger,
    (budget, need): (BudgetId, u64),
    (session, mut may_be_own): (SessionId, bool),
    unreserved: i128,
) -> i128 {
    let Some(account) = ledger.budget(budget).map(|found| found.current()) else { return unreserved };
    let last_calls = account.queue().filter(|(_, queued)| queued.is_last_call);
    let others = last_calls.filter(|(of, queued)| {
        let is_alike = *of == session && queued.need.get() == need;
        !(is_alike && std::mem::take(&mut may_be_own))
    });
    let take = |left: i128, amount: i128| if left < amount { left } else { left - amount };
    others.map(|(_, queued)| i128::from(queued.need.get())).fold(unreserved, take)
}
