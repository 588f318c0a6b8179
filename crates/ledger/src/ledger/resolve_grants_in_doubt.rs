//! Resolves grants in doubt, by an operator's decision or by a budget's rule.

use super::Ledger;
use crate::window_account::Proof;
use crate::{Doubt, Outcome, Rejection, Resolution, Resolve, Session, SessionState};
use quorate_domain::{Amount, BudgetId, LogTime, SessionId, Unit, WindowId};

/// The actor that is recorded when a rule resolves a doubt.
const RULE: &str = "rule";

impl Ledger {
    /// Returns all grants in doubt. Grants in ended windows are omitted, because they no longer limit
    /// anything.
    pub fn doubts(&self) -> impl Iterator<Item = Doubt> {
        let dead = self.sessions.iter().filter(|(_, info)| info.state != SessionState::Live);
        dead.flat_map(|(session, info)| {
            let doubt =
                |(budget, window): &(BudgetId, WindowId)| self.doubt_of(*session, info, *budget, *window);
            info.holds.iter().filter_map(doubt)
        })
    }

    /// Returns the resolutions that the budgets' rules call for now. Each stays due until it is applied. It
    /// is harmless if two leaders propose the same one.
    pub fn due_resolutions(&self) -> impl Iterator<Item = Resolve> {
        self.doubts().filter_map(|doubt| self.by_rule(&doubt))
    }

    fn by_rule(&self, doubt: &Doubt) -> Option<Resolve> {
        let spec = self.budget(doubt.budget)?.spec();
        let rule = spec.rule();
        // In a rate limit the rule also covers a frozen session, whose grant has lapsed too.
        let may_end = doubt.state == SessionState::InDoubt || spec.kind.refill().is_some();
        let is_ruled = spec.unit != Unit::Permits && may_end;
        let spent = rule.spent(doubt, self.time).filter(|_| is_ruled)?;
        let Doubt { session, budget, window, .. } = *doubt;
        Some(Resolve { session, budget, window, spent, actor: RULE.to_owned(), reason: rule.reason() })
    }

    fn doubt_of(
        &self,
        session: SessionId,
        info: &Session,
        budget: BudgetId,
        window: WindowId,
    ) -> Option<Doubt> {
        let account = self.budget(budget)?.account(window)?;
        let held = account.holding(session).filter(|held| !held.outstanding().is_zero())?;
        let is_in_doubt = info.state != SessionState::Live && !account.window().has_ended_at(self.time);
        let (node, state, since) = (info.node, info.state, info.since);
        is_in_doubt.then(|| {
            let (least, most) =
                (held.used.saturating_sub(self.added_to_bill(session, budget, window)), held.kept());
            Doubt { budget, window, session, node, state, since, least, most }
        })
    }

    /// Returns the amount that a resolution charges on top of [`Resolve::spent`].
    fn added_to_bill(&self, session: SessionId, budget: BudgetId, window: WindowId) -> Amount {
        if self.has_level_5() { self.unbilled(session, budget, window) } else { Amount::ZERO }
    }

    pub(super) fn resolve(&mut self, resolve: &Resolve) -> Result<Outcome, Rejection> {
        let Resolve { session, budget, window, spent, .. } = *resolve;
        let found = self.budget(budget).ok_or(Rejection::UnknownBudget(budget))?;
        if found.resolutions().any(|done| (done.session, done.window, done.spent) == (session, window, spent))
        {
            return Ok(Outcome::Done);
        }
        let info = self.sessions.get(&session).ok_or(Rejection::UnknownSession(session))?;
        if info.state == SessionState::Live {
            return Err(Rejection::SessionAlive(session));
        }
        let doubt = self.doubt_of(session, info, budget, window).ok_or(Rejection::NothingHeld(session))?;
        if let Some(refill) = found.spec().kind.refill()
            && let left_ms @ 1.. = doubt.since.plus(refill.span()).since(self.time).millis()
        {
            return Err(Rejection::MaySpendYet { session, left_ms });
        }
        if spent < doubt.least || spent > doubt.most {
            let (least, most) = (doubt.least, doubt.most);
            return Err(Rejection::SpentOutOfRange { session, least, most });
        }
        let is_permits = found.spec().unit == Unit::Permits;
        let with_jobs = spent.saturating_add(self.added_to_bill(session, budget, window)).min(doubt.most);
        let taken = if is_permits { Amount::ZERO } else { with_jobs };
        if !is_permits {
            self.remember_unproven(session, budget, window);
        }
        self.close_holding(
            session,
            budget,
            window,
            &Proof { spent_bound: taken, settled: taken, overrun: Amount::ZERO },
        );
        self.release(session, budget, window);
        self.forget_if_empty(session);
        self.record_resolution(resolve, &doubt, taken, self.time);
        Ok(Outcome::Done)
    }

    fn record_resolution(&mut self, resolve: &Resolve, doubt: &Doubt, taken: Amount, at: LogTime) {
        let Some(budget) = self.budgets.get_mut(&resolve.budget) else { return };
        budget.record_resolution(Resolution {
            at,
            session: doubt.session,
            node: doubt.node,
            window: doubt.window,
            spent: resolve.spent,
            released: doubt.most.saturating_sub(taken),
            actor: resolve.actor.clone(),
            reason: resolve.reason.clone(),
        });
    }

    /// Releases a dead session's holdings that have nothing outstanding, since they leave no doubt.
    pub(super) fn release_settled_holdings(&mut self, session: SessionId) {
        let Some(info) = self.sessions.get(&session) else { return };
        let is_settled = |(budget, window): &&(BudgetId, WindowId)| {
            let account = self.budget(*budget).and_then(|budget| budget.account(*window));
            let held = account.and_then(|account| account.holding(session));
            held.is_none_or(|held| held.outstanding().is_zero())
        };
        let settled: Vec<_> = info.holds.iter().filter(is_settled).copied().collect();
        for (budget, window) in settled {
            self.with_account(budget, window, |account, _| account.fold(session));
            self.release(session, budget, window);
        }
    }

    /// Removes dead sessions that hold nothing, for example because the window of their doubt is gone.
    pub(super) fn remove_empty_sessions(&mut self) {
        self.sessions.retain(|_, info| info.state == SessionState::Live || !info.holds.is_empty());
    }
}
