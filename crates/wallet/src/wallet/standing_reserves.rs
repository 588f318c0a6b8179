//! Standing reserves, which let a node serve a budget for a stated time without the ledger.
//!
//! A reserve is an ordinary grant that is requested early and is never idle. So it is exact (G1), and a recall
//! takes it back (G2). This module obtains and renews it, and the ordinary prefetches top it up.

use crate::Wallet;
use crate::grant_policy::{GrantPolicy, fair_share};
use crate::ledger_sync_state::ReserveScan;
use crate::window_account::usual_request_size::UsualSize;
use quorate_domain::{Amount, BudgetId, MonoTime, Span};
use quorate_ledger::{GrantRequest, Ledger, Urgency};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The number of budgets in one batch of the scan. It bounds the log traffic of quiet keys.
const SCAN_BATCH: usize = 250;
/// The time for which a recalled budget must be unchanged before its reserve is requested again.
const QUIET_AFTER_RECALL: Duration = Duration::from_secs(5);

impl Wallet {
    /// Replaces the set of budgets that have a standing reserve. Each lasts for its span at the rate at which
    /// this node spends, even if no request has used the budget here.
    ///
    /// Over all nodes, the reserves are at least a twentieth of the limit. They are at most a quarter of what
    /// is left of a budget, or half of a rate limit or concurrency limit. A reserve ends with its window, and
    /// that of a rate limit lapses within half a period. Templates and limits per second have none.
    pub fn keep_reserves(&self, reserves: impl IntoIterator<Item = (BudgetId, Span)>) {
        let mut longest = BTreeMap::<BudgetId, Span>::new();
        for (budget, span) in reserves {
            let known = longest.entry(budget).or_default();
            *known = span.max(*known);
        }
        // A budget stays with an empty span until the scan has ended its reserve.
        let mut reserves = self.reserves.lock();
        reserves.values_mut().for_each(|span| *span = Span::default());
        reserves.append(&mut longest);
    }

    pub(super) fn policy(&self, budget: BudgetId, ledger: &Ledger) -> Option<GrantPolicy> {
        let lasts = self.reserves.lock().get(&budget).copied().filter(|_| ledger.template(budget).is_none());
        GrantPolicy::of(ledger.budget(budget)?, lasts, ledger)
    }

    /// Updates the next batch of reserves, and returns the grant requests of those that are not `skipped`.
    pub(super) fn reserve_asks(
        &self,
        scan: &mut ReserveScan,
        skipped: &BTreeSet<BudgetId>,
        ledger: &Ledger,
        now: MonoTime,
    ) -> Vec<GrantRequest> {
        scan.recalled.retain(|budget, _| ledger.central().contains(budget));
        let mut asks = Vec::new();
        for budget in self.next_reserves(scan) {
            let policy = self.policy(budget, ledger);
            for account in self.account(budget).into_iter().chain(self.next(budget)) {
                account.set_policy(policy);
            }
            if !skipped.contains(&budget) && self.beginning(budget).is_none() {
                asks.extend(policy.and_then(|policy| self.reserve_ask(scan, (budget, policy), ledger, now)));
            }
        }
        asks
    }

    fn next_reserves(&self, scan: &mut ReserveScan) -> Vec<BudgetId> {
        let mut reserves = self.reserves.lock();
        let mut rest = reserves.range(scan.from..).map(|(budget, _)| *budget);
        let batch: Vec<_> = rest.by_ref().take(SCAN_BATCH).collect();
        scan.from = rest.next().unwrap_or_default();
        if let (Some(first), Some(last)) = (batch.first(), batch.last()) {
            reserves.extract_if(*first..=*last, |_, span| span.millis() == 0).for_each(drop);
        }
        batch
    }

    /// Returns the request for a reserve that is missing, was recalled, has ended or is due for renewal.
    fn reserve_ask(
        &self,
        scan: &mut ReserveScan,
        (id, policy): (BudgetId, GrantPolicy),
        ledger: &Ledger,
        now: MonoTime,
    ) -> Option<GrantRequest> {
        let (floor, budget, account) = (policy.reserve?.floor, ledger.budget(id)?, self.account(id));
        let open = budget.current();
        let is_recalled = open.is_central() && !open.window().has_ended_at(ledger.time());
        if is_recalled {
            let seen = scan.recalled.entry(id).or_insert((open.version(), now));
            if seen.0 != open.version() {
                *seen = (open.version(), now);
            }
            let may_end = ledger.has_level_5() && floor <= fair_share(budget, ledger);
            (may_end && now.since(seen.1) >= QUIET_AFTER_RECALL).then_some(())?;
        }
        let want = match &account {
            None => self.evicted_total(ledger, id).saturating_add(floor),
            Some(account) if is_recalled => account.granted().saturating_add(floor),
            Some(account) => {
                if account.usual.get().is_zero() {
                    // One large first request must not set the size of the watermarks (G4).
                    account.usual.set(UsualSize::first_max(budget.spec()));
                }
                // A grant is valid for half a period, so this renews it twelve times in each.
                let renewed_within = policy.period.unwrap_or_default() * 5 / 12;
                let is_due = account.is_direct() || account.ends_within(renewed_within, now);
                is_due.then(|| account.grant_target(Amount::ZERO, now))?
            }
        };
        let window = account.map(|account| account.window().id);
        Some(GrantRequest { budget: id, window, places: Vec::new(), want, urgency: Urgency::CanWait })
    }
}
