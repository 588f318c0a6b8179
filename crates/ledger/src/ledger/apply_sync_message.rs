//! Applies a session's sync message: records its reports and recall acknowledgements, then makes grants.

use super::Ledger;
use crate::{
    Account, Budget, GrantRequest, GrantResponse, Outcome, Rejection, SessionState, SpendingReport, Sync,
    View,
};
use quorate_domain::{BudgetId, Refill, SessionId, Span, Window, WindowId};

impl Ledger {
    pub(super) fn sync(&mut self, sync: &Sync) -> Result<Outcome, Rejection> {
        let Some(info) = self.sessions.get_mut(&sync.session) else { return Ok(Outcome::Fenced) };
        if info.state != SessionState::Live {
            return Ok(Outcome::Fenced);
        }
        let is_new = sync.sequence > info.sequence;
        info.sequence = info.sequence.max(sync.sequence);
        let node = info.node;
        if let Some(record) = self.nodes.get_mut(&node) {
            record.generation = record.generation.max(sync.generation);
        }
        let granted_again = self.end_silence(sync.session);
        sync.overspent.iter().for_each(|total| self.overspend(node, *total));
        if is_new {
            // Dequeue first. The reports may complete a round or return budget, and requests that have left
            // must neither block others nor be served.
            sync.asks.iter().for_each(|request| self.dequeue_departed(sync.session, request));
        }
        for report in &sync.reports {
            // Ignore the acknowledgement in an old message, because more may have been granted since.
            let ack = report.heard.filter(|_| is_new);
            self.record_report(sync.session, &SpendingReport { heard: ack, ..*report })?;
        }
        for budget in granted_again {
            self.with_account(budget, WindowId::LIFETIME, Account::recall_uncovered);
        }
        let answers = sync.asks.iter().map(|request| self.respond(sync.session, request, is_new)).collect();
        Ok(Outcome::Synced { answers })
    }

    fn record_report(&mut self, session: SessionId, report: &SpendingReport) -> Result<(), Rejection> {
        let (budget, window) = (report.budget, report.window);
        if self.budget(budget).and_then(Budget::next).is_some_and(|next| next.window().id == window) {
            // A session with an advance grant sends no request when the window begins, so its report opens
            // it.
            self.roll_window(budget);
        }
        self.apply_refill(budget);
        let recorded =
            self.with_account(budget, window, |account, terms| account.record_report(session, report, terms));
        if recorded == Some(false) {
            self.end_session(session, SessionState::Frozen);
            return Err(Rejection::Inconsistent { session, budget });
        }
        let account = self.budget(budget).and_then(|budget| budget.account(window));
        if account.is_some_and(|account| account.outstanding_of(session).is_zero()) {
            self.direct_grants.watermarks.remove(&(session, budget, window));
        }
        Ok(())
    }

    /// Dequeues the session's requests that `request` no longer lists.
    fn dequeue_departed(&mut self, session: SessionId, request: &GrantRequest) {
        let open = self.budget(request.budget).map(|budget| budget.current().window().id);
        if let Some(window) = request.window.or(open) {
            self.with_account(request.budget, window, |account, _| {
                account.retain_queued(session, &request.places);
            });
        }
    }

    fn respond(&mut self, session: SessionId, request: &GrantRequest, is_new: bool) -> GrantResponse {
        let id = request.budget;
        self.roll_window(id);
        let Some(budget) = self.budgets.get_mut(&id) else {
            return GrantResponse::UnknownBudget { budget: id };
        };
        let current = budget.current().window();
        let Some(window) = budget.requested_window(request.window, self.time, &self.zones) else {
            return GrantResponse::WindowOver { budget: id, current };
        };
        let proves_from = self.requested_account(id, window).next_round();
        if is_new {
            self.apply_request(session, request, window.id);
        }
        let valid_for = self.grant_validity(id, window);
        let view = View::of(self.requested_account(id, window), session);
        GrantResponse::Holds { budget: id, view, valid_for, proves_from }
    }

    /// Returns how long a grant is valid without renewal.
    ///
    /// A rate limit's grant lasts half a refill period. A session that has been dead for a whole period has
    /// therefore stopped spending, even if its clock drifts, and its grant may refill (I12).
    pub(super) fn grant_validity(&self, id: BudgetId, window: Window) -> Span {
        let refill = self.budgets.get(&id).and_then(|budget| budget.spec().kind.refill());
        let until_end = window.end.map(|end| end.since(self.time));
        until_end.or_else(|| refill.map(Refill::half)).unwrap_or(Span::FOREVER)
    }

    fn requested_account(&self, budget: BudgetId, window: Window) -> &Account {
        let account = self.budgets.get(&budget).and_then(|budget| budget.account(window.id));
        account.expect("the account was just found, and a grant request removes no budget or window")
    }

    fn apply_request(&mut self, session: SessionId, request: &GrantRequest, window: WindowId) {
        // Record the holding now, because a queued request may be served by any later entry.
        if let Some(info) = self.sessions.get_mut(&session) {
            info.holds.insert((request.budget, window));
        }
        self.apply_refill(request.budget);
        self.with_account(request.budget, window, |account, terms| {
            account.request_grant(session, request, terms);
        });
    }
}
