//! Evicts idle accounts, and restores them from the replica.
//!
//! Only this session changes what its holdings have used and returned. An account is evicted once the replica
//! shows its final totals, so the replica has them whenever the account is needed again (I2, I4).

use crate::{Account, Wallet};
use quorate_domain::{Amount, BudgetId, MonoTime, Window};
use quorate_ledger::{Holding, Ledger};
use std::sync::Arc;

/// The most accounts that one pass evicts, because the caller has locked the replica.
const EVICTIONS_MAX: usize = 5_000;
/// The references to an account that no request, journal write or message is using: its slot and `active`.
const OWN_REFERENCES: usize = 2;

impl Wallet {
    pub(super) fn evict_idle_accounts(&self, ledger: &Ledger, now: MonoTime) {
        self.collect_activated();
        let awaited = self.queue.lock().budgets();
        let evicts = |budget: &BudgetId, account: &mut Arc<Account>| {
            account.is_idle_at(now) && !awaited.contains(budget) && self.evict(account, ledger)
        };
        self.active.lock().extract_if(.., evicts).take(EVICTIONS_MAX).for_each(drop);
    }

    fn evict(&self, account: &Arc<Account>, ledger: &Ledger) -> bool {
        let budget = account.budget();
        // No request can get a new reference while the shard is locked.
        let mut shard = self.shard(budget).write();
        let is_unused = shard.get(&budget).is_some_and(|slot| {
            slot.next.is_none() && slot.open.as_ref().is_some_and(|open| Arc::ptr_eq(open, account))
        }) && Arc::strong_count(account) == OWN_REFERENCES;
        if !is_unused || !self.is_final_in(ledger, account) {
            return false;
        }
        shard.remove(&budget);
        self.recalled.lock().remove(&budget);
        self.forget_records_of(account);
        true
    }

    /// Returns whether the replica shows all that an account has spent and returned, and expects nothing more.
    fn is_final_in(&self, ledger: &Ledger, account: &Account) -> bool {
        let window = account.window().id;
        let budget = ledger.budget(account.budget()).filter(|it| it.current().window().id >= window);
        let has_totals = |stored: &quorate_ledger::Account| {
            let (own, held) =
                (account.statement(), stored.holding(self.session()).cloned().unwrap_or_default());
            (held.used, held.returned, held.overrun) == (own.used, own.returned, own.overrun)
                && stored.is_finished_for(self.session())
        };
        account.is_settled() && budget.is_some_and(|it| it.account(window).is_none_or(has_totals))
    }

    /// Returns what an evicted account of the open window was granted. A request for more counts on from there.
    pub(super) fn evicted_total(&self, ledger: &Ledger, budget: BudgetId) -> Amount {
        let open = ledger
            .budget(budget)
            .map(|it| it.current())
            .filter(|it| !it.window().has_ended_at(ledger.time()));
        let holding = open.and_then(|account| account.holding(self.session()));
        holding.map(|it| it.used.saturating_add(it.returned)).unwrap_or_default()
    }

    /// Restores a window's account if it was evicted. Returns `false` if the window must not be opened, because
    /// its account is finished or the replica may have forgotten its totals.
    pub(super) fn restore_account(&self, ledger: &Ledger, budget: BudgetId, window: Window) -> bool {
        if self.account_of(budget, window.id).is_some() {
            return true;
        }
        if !self.has_direct_grants() {
            return !self.finished.lock().contains_key(&(budget, window.id));
        }
        self.observe_log_time(ledger.time());
        if ledger.has_ended(self.session()) || window.has_ended_at(self.log_time()) {
            return false;
        }
        let open = ledger.budget(budget).map(|it| it.current()).filter(|it| it.window().id == window.id);
        if let Some(holding) = open.and_then(|it| it.holding(self.session())).filter(|it| has_history(it)) {
            let account = self.open(budget, window, None);
            account.restore(holding);
            account.activate();
            self.activated.push(account);
        }
        true
    }
}

fn has_history(holding: &Holding) -> bool {
    [holding.used, holding.returned, holding.overrun].iter().any(|total| !total.is_zero())
}
