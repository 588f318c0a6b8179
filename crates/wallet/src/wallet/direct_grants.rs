//! Requests and applies direct grants, which are spendable without a journal write
//! (docs/adr/0063-direct-grants.md).
//!
//! A direct grant is only a prefetch. Its request reserves like any other, and queues if that fails.

use super::ledger_sync::report;
use crate::window_account::usual_request_size::UsualSize;
use crate::{Account, Charge, Need, Statement, Wallet};
use quorate_domain::{Amount, BudgetId, MonoTime, WindowId};
use quorate_ledger::{DirectRequest, DirectResponse, DirectSync, Ledger, Sync, View};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// A message carries a report if the last one is this old. It comes before a sync message would be due.
const REPORT_INTERVAL: Duration = Duration::from_millis(100);
/// The most releases in one message, so that its log entry is quick to apply.
const RELEASES_MAX: usize = 2_000;

/// A message with requests for direct grants, and the statements that it reports.
#[derive(Debug)]
pub struct DirectMessage {
    /// The message. The caller fills in the journal's generation.
    pub sync: DirectSync,
    reports: Vec<(Arc<Account>, Statement)>,
    sent: MonoTime,
}

impl Wallet {
    /// Turns on direct grants and the eviction of idle accounts, which need cluster level 4. From now on,
    /// responses must go to [`Wallet::apply_response`].
    pub fn enable_direct_grants(&self) {
        self.has_direct_grants.store(true, Ordering::Release);
    }

    /// Returns whether direct grants are turned on.
    #[must_use]
    pub fn has_direct_grants(&self) -> bool {
        self.has_direct_grants.load(Ordering::Acquire)
    }

    /// Returns whether this node has not used a budget lately. One that is used again deserves an ordinary grant.
    #[must_use]
    pub fn is_cold(&self, budget: BudgetId) -> bool {
        self.account(budget).is_none() && !self.recent.lock().contains(budget)
    }

    /// Returns the request for a direct grant that covers a need.
    #[must_use]
    pub fn direct_request(charge: Charge, need: &Need) -> DirectRequest {
        // A free request needs an account too.
        let amount = need.most_of(charge).max(Amount::new(1));
        DirectRequest { budget: charge.budget, amount, new_end_user: None }
    }

    /// Returns whether there are holdings to release, so that a message is due even without requests.
    #[must_use]
    pub fn has_releases(&self) -> bool {
        !self.sync_state.lock().releases.is_empty()
    }

    /// Returns the message for these requests, or `None` if there is nothing to send or the session is ending.
    #[must_use]
    pub fn direct_message(&self, requests: Vec<DirectRequest>, now: MonoTime) -> Option<DirectMessage> {
        self.collect_activated();
        let mut state = self.sync_state.lock();
        if !self.is_open() || !self.has_direct_grants() || (requests.is_empty() && state.releases.is_empty())
        {
            return None;
        }
        let (mut reports, mut overspent) = (Vec::new(), Vec::new());
        if now.since(state.last_report) >= REPORT_INTERVAL {
            state.last_report = now;
            (reports, overspent) = (self.reports(now), self.overdrafts().unreported());
        }
        // The message has no place in the order of sync messages, so it cannot acknowledge a recall.
        reports.iter_mut().for_each(|(_, statement)| statement.heard = None);
        let (session, totals) = (self.session(), reports.iter().map(report).collect());
        let report = Sync { session, sequence: 0, generation: 0, reports: totals, asks: vec![], overspent };
        let releases = std::iter::from_fn(|| state.releases.pop_first()).take(RELEASES_MAX);
        let releases = releases.map(|(_, release)| release).collect();
        Some(DirectMessage { sync: DirectSync { report, releases, requests }, reports, sent: now })
    }

    /// Applies the responses to a message. The grants are read from the replica, which should have applied it.
    pub fn apply_direct_response(
        &self,
        ledger: &Ledger,
        message: &DirectMessage,
        responses: &[DirectResponse],
        now: MonoTime,
    ) {
        self.reported(&message.reports, message.sent);
        self.overdrafts().known(message.sync.report.overspent.iter().copied());
        for response in responses {
            if let DirectResponse::Granted { budget, window, valid_for } = *response
                && let Some(account) = self.apply_direct_grant(ledger, budget, window, now)
            {
                account.set_valid_until(Account::end_of(valid_for, message.sent));
            }
        }
    }

    /// Opens an account for a direct grant whose response is late or lost, so that it follows a recall and is
    /// returned (I5). Only the response makes it spendable. Returns whether there was such a grant.
    pub(super) fn adopt_direct_grant(
        &self,
        ledger: &Ledger,
        (budget, window): (BudgetId, WindowId),
        now: MonoTime,
    ) -> bool {
        self.account_of(budget, window).is_none()
            && self.apply_direct_grant(ledger, budget, window, now).is_some()
    }

    fn apply_direct_grant(
        &self,
        ledger: &Ledger,
        budget: BudgetId,
        window: WindowId,
        now: MonoTime,
    ) -> Option<Arc<Account>> {
        let logged = ledger.direct_grants().watermark(self.session(), budget, window)?;
        let stored = ledger.budget(budget)?;
        let view = View::of(stored.account(window)?, self.session());
        let known = self.account_of(budget, window);
        if known.is_none() {
            self.restore_account(ledger, budget, view.window).then_some(())?;
        }
        let account = known.unwrap_or_else(|| {
            let account =
                self.account_of(budget, window).unwrap_or_else(|| self.open(budget, view.window, None));
            let size = logged.spent_bound.saturating_sub(logged.settled);
            account.usual.set(size.min(UsualSize::first_max(stored.spec())));
            account.make_direct();
            account
        });
        self.follow_replica_view(&account, &view, now);
        account.raise_to_logged(logged.spent_bound, view.granted, now);
        self.recent.lock().insert(budget);
        if account.activate() {
            self.activated.push(Arc::clone(&account));
        }
        Some(account)
    }
}
