//! Makes direct grants, and releases the holdings that sessions have finished with.

use super::{Ledger, is_live};
use crate::window_account::Terms;
use crate::{
    DirectGrants, DirectRequest, DirectResponse, DirectSync, LoggedWatermark, Outcome, Rejection, Release,
    Watermark,
};
use quorate_domain::{Amount, BudgetId, NodeId, SessionId};
use std::collections::BTreeMap;

impl Ledger {
    /// Returns the state of direct grants.
    #[must_use]
    pub const fn direct_grants(&self) -> &DirectGrants {
        &self.direct_grants
    }

    /// Completes a ledger that was read from a snapshot.
    #[must_use]
    pub fn with_direct_grants(self, direct_grants: DirectGrants) -> Self {
        Self { direct_grants, ..self }
    }

    /// Returns whether a request for a direct grant would succeed now, and so is worth a log entry.
    #[must_use]
    pub fn can_grant_directly(&self, session: SessionId, budget: BudgetId, amount: Amount) -> bool {
        self.budget(budget).is_some_and(|it| {
            it.account_at(self.time, &self.zones).can_grant_directly(session, amount, it.limit_at(self.time))
        })
    }

    /// Completes a node's journal with the watermarks of its direct grants (I2). The replica must hold all that
    /// was committed before the node stopped spending.
    pub fn add_logged_watermarks(&self, node: NodeId, marks: &mut Vec<Watermark>) {
        let is_own = |session| self.session(session).is_some_and(|info| info.node == node);
        let mut logged: BTreeMap<_, _> = self
            .direct_grants
            .watermarks
            .iter()
            .filter(|(key, _)| is_own(key.0))
            .map(|(key, it)| (*key, *it))
            .collect();
        for mark in marks.iter_mut() {
            if let Some(logged) = logged.remove(&(mark.session, mark.budget, mark.window)) {
                mark.spent_bound = mark.spent_bound.max(logged.spent_bound);
                mark.settled = mark.settled.max(logged.settled);
            }
        }
        for ((session, budget, window), LoggedWatermark { settled, spent_bound }) in logged {
            marks.push(Watermark { session, budget, window, spent_bound, settled, overrun: Amount::ZERO });
        }
    }

    pub(super) fn sync_directly(&mut self, sync: DirectSync) -> Result<Outcome, Rejection> {
        if self.sync(&sync.report)? == Outcome::Fenced {
            return Ok(Outcome::Fenced);
        }
        let session = sync.report.session;
        self.direct_grants.n_applied += 1;
        sync.releases.into_iter().for_each(|release| self.release_finished(session, release));
        let responses = sync.requests.into_iter().map(|it| self.respond_directly(session, it)).collect();
        Ok(Outcome::SyncedDirectly { number: self.direct_grants.n_applied, responses })
    }

    fn respond_directly(&mut self, session: SessionId, request: DirectRequest) -> DirectResponse {
        let budget = match request.new_end_user {
            None => Ok(Some(request.budget)),
            Some((end_user, tenant)) => self.provision_from(request.budget, end_user, tenant.as_ref()),
        };
        match budget {
            Ok(Some(budget)) => self.grant_directly(session, budget, request.amount).unwrap_or_else(|| {
                self.pack_if_idle(budget);
                DirectResponse::NotGranted
            }),
            Ok(None) => DirectResponse::NotGranted,
            Err(_) => DirectResponse::TooManyEndUsers,
        }
    }

    fn grant_directly(&mut self, session: SessionId, id: BudgetId, amount: Amount) -> Option<DirectResponse> {
        if self.budget(id)?.current().window().has_ended_at(self.time) {
            self.roll_window(id);
        }
        let has_level_5 = self.has_level_5();
        let (budget, sessions) = (self.budgets.get_mut(&id)?, &self.sessions);
        let is_live = |session| is_live(sessions, session);
        budget.apply_refill(self.time, &is_live, has_level_5);
        let (window, terms) =
            (budget.current().window(), Terms { limit: budget.limit(), is_live: &is_live, has_level_5 });
        let key = (session, id, window.id);
        if let Some(watermark) = budget.account_mut(window.id)?.grant_directly(session, amount, &terms) {
            self.direct_grants.watermarks.insert(key, watermark);
            self.sessions.get_mut(&session)?.holds.insert((id, window.id));
        }
        // A retry finds the grant of its first attempt.
        self.direct_grants.watermarks.get(&key)?;
        Some(DirectResponse::Granted {
            budget: id,
            window: window.id,
            valid_for: self.grant_validity(id, window),
        })
    }

    fn release_finished(&mut self, session: SessionId, Release { budget, window, version }: Release) {
        let account = self.budgets.get_mut(&budget).and_then(|budget| budget.account_mut(window));
        if let Some(account) = account.filter(|it| it.version() == version && it.is_finished_for(session)) {
            // A session that ends no longer finds the holdings that it has released.
            let ended: Vec<_> =
                account.holdings().map(|(id, _)| id).filter(|id| !self.sessions.contains_key(id)).collect();
            ended.into_iter().for_each(|ended| account.fold(ended));
            self.release(session, budget, window);
        }
        self.pack_if_idle(budget);
    }
}
