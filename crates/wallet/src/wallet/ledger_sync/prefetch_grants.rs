//! Requests grants before any request has to queue: when a grant runs low, and when a window is about to
//! begin.
//!
//! A hundred thousand accounts may be active. They are scanned a few times a second, off the request path.

use crate::Wallet;
use crate::grant_policy::fair_share;
use crate::ledger_sync_state::PrefetchState;
use crate::window_account::Account;
use quorate_domain::{Amount, BudgetId, MonoTime};
use quorate_ledger::{GrantRequest, Ledger, Urgency};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The minimum interval between prefetches for a budget. An immediate retry would get no more.
const PREFETCH_INTERVAL: Duration = Duration::from_millis(100);
/// Up to this many accounts are scanned for every message. More are scanned at most once per
/// `PREFETCH_INTERVAL`.
pub(crate) const FEW_ACCOUNTS: usize = 100;
/// The next window is requested this long before the open one ends, or up to `NEXT_SPREAD` earlier. The
/// spread keeps all budgets from landing in one message.
const NEXT_BEFORE: Duration = Duration::from_secs(5);
const NEXT_SPREAD: Duration = Duration::from_secs(20);
/// The number of instants over which the budgets are spread.
const NEXT_MOMENTS: u32 = 1_024;
/// The maximum number of prefetches of each kind in one message, which must fit in a log entry.
const PREFETCH_BATCH: usize = 2_000;

/// The inputs from which prefetches are built. Budgets in `awaited` are skipped, because their queued
/// requests already cause grant requests.
pub(crate) struct Prefetcher<'a> {
    pub(crate) wallet: &'a Wallet,
    pub(crate) ledger: &'a Ledger,
    pub(crate) awaited: &'a BTreeSet<BudgetId>,
    pub(crate) now: MonoTime,
}

impl Prefetcher<'_> {
    pub(crate) fn asks(&self, prefetch: &mut PrefetchState) -> Vec<GrantRequest> {
        let mut asks = self.for_low_grants(prefetch);
        asks.extend(self.for_next_windows(prefetch));
        asks
    }

    /// Returns grant requests for the accounts that are running low.
    fn for_low_grants(&self, prefetch: &mut PrefetchState) -> Vec<GrantRequest> {
        let active = self.wallet.active.lock();
        if active.len() > FEW_ACCOUNTS && self.now.since(prefetch.low) < PREFETCH_INTERVAL {
            return Vec::new();
        }
        prefetch.low = self.now;
        prefetch.asked.retain(|_, asked| self.now.since(*asked) < PREFETCH_INTERVAL);
        let has_more = |account: &Account| {
            self.ledger.budget(account.budget()).is_some_and(|budget| match account.policy() {
                Some(_) => !fair_share(budget, self.ledger).is_zero(),
                None => !budget.free_at(self.ledger.time()).is_zero(),
            })
        };
        let runs_low = |account: &&Arc<Account>| {
            !account.is_direct()
                && !account.has_ended_at(self.now)
                && !account.is_idle_at(self.now)
                && ((account.is_low(self.now) && has_more(account)) || account.needs_renewal(self.now))
                && !self.awaited.contains(&account.budget())
                && self.wallet.is_current(account)
                && !prefetch.asked.contains_key(&account.budget())
        };
        let ask = |account: &Arc<Account>| GrantRequest {
            budget: account.budget(),
            window: Some(account.window().id),
            places: Vec::new(),
            want: account.grant_target(Amount::ZERO, self.now),
            urgency: Urgency::CanWait,
        };
        let asks: Vec<GrantRequest> =
            active.values().filter(runs_low).take(PREFETCH_BATCH).map(ask).collect();
        prefetch.asked.extend(asks.iter().map(|ask| (ask.budget, self.now)));
        asks
    }

    /// Returns advance grant requests for the active budgets whose window ends soon.
    fn for_next_windows(&self, prefetch: &mut PrefetchState) -> Vec<GrantRequest> {
        if self.now.since(prefetch.next) < PREFETCH_INTERVAL {
            return Vec::new();
        }
        prefetch.next = self.now;
        let ends_soon = |account: &&Arc<Account>| {
            !account.is_direct()
                && account.ends_within(next_window_lead(account.budget()), self.now)
                && !account.has_ended_at(self.now)
                && !account.is_idle_at(self.now)
                && !self.awaited.contains(&account.budget())
                && self.wallet.is_current(account)
                && self.wallet.next(account.budget()).is_none()
        };
        let ask = |account: &Arc<Account>| {
            let next = self.ledger.upcoming(account.budget())?;
            Some(GrantRequest {
                budget: account.budget(),
                window: Some(next.id),
                places: Vec::new(),
                want: account.next_window_target(self.now),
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
