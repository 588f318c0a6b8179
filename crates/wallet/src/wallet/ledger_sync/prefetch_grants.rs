//! What a session asks the ledger for before anybody waits: where a grant runs low, and of windows that begin soon.
//!
//! There may be a hundred thousand accounts in use. They are walked over a few times a second, and nobody waits for that.

use crate::Wallet;
use crate::account::Account;
use crate::ledger_sync_state::PrefetchState;
use quorate_domain::{Amount, BudgetId, MonoTime};
use quorate_ledger::{Ask, Ledger, Urgency};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How often more is asked for ahead of need: what could not be had cannot be had in the next instant either.
const PREFETCH_INTERVAL: Duration = Duration::from_millis(100);
/// So many accounts may be walked over whenever something is said; more of them not more often than they are asked for.
pub(crate) const FEW_ACCOUNTS: usize = 1_000;
/// The next window of a budget is asked for so long before the open one ends, or up to `NEXT_SPREAD` earlier: not all budgets
/// are asked for in one message.
const NEXT_BEFORE: Duration = Duration::from_secs(5);
const NEXT_SPREAD: Duration = Duration::from_secs(20);
/// Budgets are spread over so many moments.
const NEXT_MOMENTS: u32 = 1_024;
/// So many are asked for in a message at most, which has to fit into an entry of the log.
const PREFETCH_BATCH: usize = 2_000;

/// All that is looked at to decide what to ask for ahead of need. Where requests wait it is asked for them.
pub(crate) struct Prefetcher<'a> {
    pub(crate) wallet: &'a Wallet,
    pub(crate) ledger: &'a Ledger,
    pub(crate) awaited: &'a BTreeSet<BudgetId>,
    pub(crate) now: MonoTime,
}

impl Prefetcher<'_> {
    pub(crate) fn asks(&self, prefetch: &mut PrefetchState) -> Vec<Ask> {
        let mut asks = self.for_low_grants(prefetch);
        asks.extend(self.for_next_windows(prefetch));
        asks
    }

    /// For accounts that run low, before anybody has to wait.
    fn for_low_grants(&self, prefetch: &mut PrefetchState) -> Vec<Ask> {
        let active = self.wallet.active.lock();
        if active.len() > FEW_ACCOUNTS && self.now.since(prefetch.low) < PREFETCH_INTERVAL {
            return Vec::new();
        }
        prefetch.low = self.now;
        prefetch.asked.retain(|_, asked| self.now.since(*asked) < PREFETCH_INTERVAL);
        let has_more = |budget: BudgetId| {
            self.ledger.budget(budget).is_some_and(|budget| !budget.free_at(self.ledger.time()).is_zero())
        };
        let runs_low = |account: &&Arc<Account>| {
            !account.has_ended_at(self.now)
                && !account.is_idle_at(self.now)
                && account.is_low()
                && !self.awaited.contains(&account.budget())
                && self.wallet.is_current(account)
                && !prefetch.asked.contains_key(&account.budget())
                && has_more(account.budget())
        };
        let ask = |account: &Arc<Account>| Ask {
            budget: account.budget(),
            window: Some(account.window().id),
            places: Vec::new(),
            want: account.grant_target(Amount::ZERO, self.now),
            urgency: Urgency::CanWait,
        };
        let asks: Vec<Ask> = active.values().filter(runs_low).take(PREFETCH_BATCH).map(ask).collect();
        prefetch.asked.extend(asks.iter().map(|ask| (ask.budget, self.now)));
        asks
    }

    /// For windows that begin soon, of budgets that are in use.
    fn for_next_windows(&self, prefetch: &mut PrefetchState) -> Vec<Ask> {
        if self.now.since(prefetch.next) < PREFETCH_INTERVAL {
            return Vec::new();
        }
        prefetch.next = self.now;
        let ends_soon = |account: &&Arc<Account>| {
            account.ends_within(next_window_lead(account.budget()), self.now)
                && !account.has_ended_at(self.now)
                && !account.is_idle_at(self.now)
                && !self.awaited.contains(&account.budget())
                && self.wallet.is_current(account)
                && self.wallet.next(account.budget()).is_none()
        };
        let ask = |account: &Arc<Account>| {
            let next = self.ledger.upcoming(account.budget())?;
            Some(Ask {
                budget: account.budget(),
                window: Some(next.id),
                places: Vec::new(),
                want: account.next_window_target(),
                urgency: Urgency::CanWait,
            })
        };
        self.wallet.active.lock().values().filter(ends_soon).filter_map(ask).take(PREFETCH_BATCH).collect()
    }
}

fn next_window_lead(budget: BudgetId) -> Duration {
    let moment = u32::try_from(budget.get() % u64::from(NEXT_MOMENTS)).unwrap_or_default();
    NEXT_BEFORE + NEXT_SPREAD * moment / NEXT_MOMENTS
}
