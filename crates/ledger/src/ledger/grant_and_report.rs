//! Applies a session's sync message: records its reports and recall acknowledgements, then makes grants.

use super::Ledger;
use crate::{Account, Answer, Ask, Budget, Outcome, Rejection, SessionState, SpendingReport, Sync, View};
use quorate_domain::{BudgetId, Refill, SessionId, Span, Window, WindowId};

impl Ledger {
    pub(super) fn sync(&mut self, sync: &Sync) -> Result<Outcome, Rejection> {
        let Some(life) = self.sessions.get_mut(&sync.session) else { return Ok(Outcome::Fenced) };
        if life.state != SessionState::Live {
            return Ok(Outcome::Fenced);
        }
        let is_new = sync.sequence > life.sequence;
        life.sequence = life.sequence.max(sync.sequence);
        let node = life.node;
        if let Some(record) = self.nodes.get_mut(&node) {
            record.generation = record.generation.max(sync.generation);
        }
        sync.overspent.iter().for_each(|told| self.overspend(node, *told));
        if is_new {
            // First: what it reports may end a round, and whoever has left keeps nobody from being served.
            sync.asks.iter().for_each(|ask| self.who_left(sync.session, ask));
        }
        for report in &sync.reports {
            // An old answer to a round is no answer: something may have been granted since.
            let heard = report.heard.filter(|_| is_new);
            self.record(sync.session, &SpendingReport { heard, ..*report })?;
        }
        let answers = sync.asks.iter().map(|ask| self.answer(sync.session, ask, is_new)).collect();
        Ok(Outcome::Synced { answers })
    }

    fn record(&mut self, session: SessionId, report: &SpendingReport) -> Result<(), Rejection> {
        let (budget, window) = (report.budget, report.window);
        if self.budget(budget).and_then(Budget::next).is_some_and(|next| next.window().id == window) {
            // Who was granted of a window ahead does not ask when it begins.
            self.turn(budget);
        }
        self.leak(budget);
        let recorded =
            self.with_account(budget, window, |account, terms| account.record(session, report, terms));
        if recorded == Some(false) {
            self.end_life(session, SessionState::Frozen);
            return Err(Rejection::Inconsistent { session, budget });
        }
        Ok(())
    }

    /// Takes those out of the line whom an ask does not mention any more.
    fn who_left(&mut self, session: SessionId, ask: &Ask) {
        let open = self.budget(ask.budget).map(|budget| budget.current().window().id);
        if let Some(window) = ask.window.or(open) {
            self.with_account(ask.budget, window, |account, _| account.keeps_in_line(session, &ask.places));
        }
    }

    fn answer(&mut self, session: SessionId, ask: &Ask, is_new: bool) -> Answer {
        let id = ask.budget;
        self.turn(id);
        let Some(budget) = self.budgets.get_mut(&id) else { return Answer::UnknownBudget { budget: id } };
        let current = budget.current().window();
        let Some(window) = budget.asked_for(ask.window, self.time, &self.zones) else {
            return Answer::WindowOver { budget: id, current };
        };
        let proves_from = self.asked(id, window).next_round();
        if is_new {
            self.hear(session, ask, window.id);
        }
        let valid_for = self.good_for(id, window);
        let view = View::of(self.asked(id, window), session);
        Answer::Holds { budget: id, view, valid_for, proves_from }
    }

    /// How long a grant is good without another word. That of a bucket for half a refill: what a session that is dead for a whole
    /// one ever spends it has spent, whatever the drift of its clock, so that it may leak.
    fn good_for(&self, asked: BudgetId, window: Window) -> Span {
        let refill = self.budgets.get(&asked).and_then(|budget| budget.spec().kind.refill());
        let until_end = window.end.map(|end| end.since(self.time));
        until_end.or_else(|| refill.map(Refill::half)).unwrap_or(Span::FOREVER)
    }

    /// The account of a window that was asked for.
    fn asked(&self, budget: BudgetId, window: Window) -> &Account {
        let account = self.budgets.get(&budget).and_then(|budget| budget.account(window.id));
        account.expect("it was found, and an ask removes neither budgets nor windows")
    }

    fn hear(&mut self, session: SessionId, ask: &Ask, window: WindowId) {
        // Whoever asks may be served at any time from now on.
        if let Some(life) = self.sessions.get_mut(&session) {
            life.holds.insert((ask.budget, window));
        }
        self.leak(ask.budget);
        self.with_account(ask.budget, window, |account, terms| account.ask(session, ask, terms));
    }
}
