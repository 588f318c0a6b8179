//! Selects the accounts to report to the ledger, and returns idle or expired grants.

use super::prefetch_grants::FEW_ACCOUNTS;
use crate::ledger_sync_state::ReportCursor;
use crate::{Account, Statement, Wallet};
use quorate_domain::{BudgetId, MonoTime};
use std::ops::Bound;
use std::sync::Arc;

/// The maximum number of accounts in one report, so that its log entry is quick to apply on every node.
const REPORTED_AT_ONCE: usize = 2_000;

/// The maximum number of retired accounts that are checked for one report.
const RETIRED_AT_ONCE: usize = 1_000;

impl Wallet {
    /// Returns the grants of ended windows and idle accounts (I5), then selects the accounts to report.
    pub(crate) fn reports(&self, now: MonoTime) -> Vec<(Arc<Account>, Statement)> {
        let awaited = self.queue.lock().budgets();
        let mut cursor = self.report_cursor.lock();
        let mut due = self.next_retired_batch(&mut cursor);
        due.iter().for_each(|account| account.end());
        self.finish(&due);
        for account in self.active.lock().values() {
            // A direct grant has no validity until its response arrives.
            let has_lapsed = account.has_ended_at(now) && !account.is_direct();
            let is_kept = awaited.contains(&account.budget()) || !(account.is_idle_at(now) || has_lapsed);
            if !is_kept {
                account.give_back();
            } else if !awaited.contains(&account.budget()) {
                account.give_back_surplus(now);
            }
            if account.wants_mark() {
                self.low.push(Arc::clone(account));
            }
            due.push(Arc::clone(account));
        }
        due.retain(|account| !account.is_reported());
        if due.len() > REPORTED_AT_ONCE {
            // Recalled accounts go first, because a round may await them. Next come those that the last
            // report left out.
            let priority =
                |account: &Arc<Account>| (!account.is_recalled(), account.budget() <= cursor.active);
            due.sort_by_cached_key(priority);
            due.truncate(REPORTED_AT_ONCE);
            let last = due.iter().rfind(|account| self.is_current(account));
            cursor.active = last.map(|account| account.budget()).unwrap_or_default();
        }
        due.into_iter().map(with_statement).collect()
    }

    /// Returns the next batch of retired accounts. Batching keeps the lock short for requests that roll their
    /// window.
    fn next_retired_batch(&self, cursor: &mut ReportCursor) -> Vec<Arc<Account>> {
        let after = (Bound::Excluded(cursor.retired), Bound::Unbounded);
        let some: Vec<_> = {
            let retired = self.retired.lock();
            let rest = retired.range(after).chain(retired.range(..=cursor.retired));
            rest.take(RETIRED_AT_ONCE).map(|(_, account)| Arc::clone(account)).collect()
        };
        cursor.retired =
            some.last().map(|account| (account.budget(), account.window().id)).unwrap_or_default();
        some
    }

    /// Returns the statements of these budgets' open accounts that have changed.
    pub(crate) fn reports_of(
        &self,
        budgets: impl Iterator<Item = BudgetId>,
    ) -> Vec<(Arc<Account>, Statement)> {
        let due = budgets.filter_map(|budget| self.account(budget)).filter(|account| !account.is_reported());
        due.map(with_statement).collect()
    }

    /// Returns whether there are few enough accounts to scan them all for every message.
    pub(crate) fn has_few_accounts(&self) -> bool {
        self.active.lock().len() + self.retired.lock().len() <= FEW_ACCOUNTS
    }

    /// Returns whether every grant is spent or returned, and the ledger knows all of it (I5).
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        !self.overdrafts.has_unreported()
            && self.accounts().iter().all(|account| account.is_settled() && account.is_reported())
    }

    /// Returns whether the ledger sync may have spending to report or grants to return.
    #[must_use]
    pub fn is_active(&self) -> bool {
        !self.activated.is_empty()
            || !self.active.lock().is_empty()
            || !self.retired.lock().is_empty()
            || self.overdrafts.has_unreported()
    }

    /// Records that the ledger has these reports. Stops tracking the ended and idle accounts that are fully
    /// reported.
    pub(crate) fn reported(&self, reports: &[(Arc<Account>, Statement)], now: MonoTime) {
        for (account, statement) in reports {
            account.reported(*statement);
        }
        reports.iter().for_each(|(account, _)| self.finish(std::slice::from_ref(account)));
        if self.has_direct_grants() {
            // Idle accounts stay active until they are evicted.
            return;
        }
        self.active.lock().retain(|_, account| {
            let is_idle = account.is_idle_at(now) && account.is_settled() && account.is_reported();
            if is_idle {
                account.deactivate();
            }
            !is_idle
        });
    }

    /// Moves the retired accounts that are fully settled and reported to `finished`.
    fn finish(&self, accounts: &[Arc<Account>]) {
        for account in accounts.iter().filter(|account| account.is_settled() && account.is_reported()) {
            let key = (account.budget(), account.window().id);
            if let Some(account) = self.retired.lock().remove(&key) {
                self.forget_records_of(&account);
                self.finished.lock().insert(key, account);
            }
        }
    }
}

fn with_statement(account: Arc<Account>) -> (Arc<Account>, Statement) {
    let statement = account.statement();
    (account, statement)
}
