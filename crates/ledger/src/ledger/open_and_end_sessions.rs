//! Opens and ends sessions, and releases what they hold.

use super::Ledger;
use crate::window_account::Proof;
use crate::{NodeRecord, OpenSession, Outcome, Rejection, Session, SessionState};
use quorate_domain::{BudgetId, SessionId, Unit, WindowId};
use std::collections::BTreeSet;

impl Ledger {
    pub(super) fn open_session(&mut self, open: &OpenSession) -> Result<Outcome, Rejection> {
        if let Some(session) = self.session_of_boot(open) {
            return Ok(Outcome::SessionOpened { session });
        }
        let latest = self.latest_session(open.node);
        if open.previous != latest {
            return Err(Rejection::LaterSession { node: open.node, latest });
        }
        let mut record = self.nodes.get(&open.node).cloned().unwrap_or_default();
        let uploaded = std::mem::take(&mut record.told).remove(&open.boot).unwrap_or_default();
        let generation = self.settle_earlier_sessions(open, &uploaded, &record);
        // The journal has now said all that it can about the unproven holdings. The new session id is higher
        // than every earlier one (I4).
        record.unproven.clear();
        let session = SessionId::new(self.last_session.get() + 1);
        self.last_session = session;
        self.nodes.insert(open.node, NodeRecord { latest: session, generation, ..record });
        let info = Session {
            node: open.node,
            boot: open.boot,
            state: SessionState::Live,
            sequence: 0,
            holds: BTreeSet::new(),
            since: self.time,
        };
        self.sessions.insert(session, info);
        Ok(Outcome::SessionOpened { session })
    }

    /// Returns the session that an earlier copy of this command opened.
    ///
    /// A process that names its own session as `previous` is not retrying. It has finished with that session
    /// and forgotten its spending, so it needs a new one.
    fn session_of_boot(&self, open: &OpenSession) -> Option<SessionId> {
        let latest = self.nodes.get(&open.node)?.latest;
        let session = self.sessions.get(&latest)?;
        let is_again = session.boot == open.boot && open.previous != latest;
        (is_again && session.state == SessionState::Live).then_some(latest)
    }

    pub(super) fn close_session(&mut self, session: SessionId) -> Result<Outcome, Rejection> {
        let info = self.sessions.get(&session).ok_or(Rejection::UnknownSession(session))?;
        let holds = info.holds.clone();
        let outstanding = |(budget, window): &(BudgetId, WindowId)| {
            let account = self.budgets.get(budget).and_then(|budget| budget.account(*window));
            account
                .and_then(|account| account.holding(session))
                .is_some_and(|held| !held.outstanding().is_zero())
        };
        if holds.iter().any(outstanding) {
            return Err(Rejection::StillHolding(session));
        }
        self.close_lapsed_grants(session);
        for (budget, window) in holds {
            self.with_account(budget, window, |account, terms| {
                account.fold(session);
                account.drop_session(session, terms);
            });
        }
        self.sessions.remove(&session);
        Ok(Outcome::Done)
    }

    pub(super) fn expire_session(&mut self, session: SessionId) -> Result<Outcome, Rejection> {
        self.sessions.get(&session).ok_or(Rejection::UnknownSession(session))?;
        self.put_in_doubt(session);
        Ok(Outcome::Done)
    }

    pub(super) fn put_in_doubt(&mut self, session: SessionId) {
        self.end_session(session, SessionState::InDoubt);
        self.close_lapsed_grants(session);
        self.release_settled_holdings(session);
        self.forget_if_empty(session);
    }

    /// Ends a live session, which fences it (I4). Its grants still count as spent (G1).
    pub(super) fn end_session(&mut self, session: SessionId, state: SessionState) {
        let Some(info) = self.sessions.get_mut(&session) else { return };
        if info.state != SessionState::Live {
            return;
        }
        (info.state, info.since) = (state, self.time);
        for (budget, window) in info.holds.clone() {
            self.with_account(budget, window, |account, terms| account.drop_session(session, terms));
        }
    }

    pub(super) fn close_holding(
        &mut self,
        session: SessionId,
        budget: BudgetId,
        window: WindowId,
        proof: &Proof,
    ) {
        let unit = self.budgets.get(&budget).map(|budget| budget.spec().unit);
        // Dequeue first, so that the refill grants nothing to this session. Its journal may hold a watermark
        // from before a return, which would then charge the new grant.
        self.with_account(budget, window, |account, _| account.dequeue_session(session));
        self.apply_refill(budget);
        // A dead process runs no request, so all of its permits return (I11).
        let proof = if unit == Some(Unit::Permits) { &Proof::default() } else { proof };
        self.with_account(budget, window, |account, terms| account.close(session, proof, terms));
    }

    pub(super) fn release(&mut self, session: SessionId, budget: BudgetId, window: WindowId) {
        self.direct_grants.watermarks.remove(&(session, budget, window));
        if let Some(info) = self.sessions.get_mut(&session) {
            info.holds.remove(&(budget, window));
        }
    }

    /// Removes all references to a window that is no longer kept.
    pub(super) fn release_all(&mut self, budget: BudgetId, window: WindowId) {
        for (session, info) in &mut self.sessions {
            self.direct_grants.watermarks.remove(&(*session, budget, window));
            info.holds.remove(&(budget, window));
        }
        for refunds in self.session_tables.iter_mut().flat_map(|tables| tables.refunds.values_mut()) {
            refunds.remove(&(budget, window));
        }
        self.forget_unproven(budget, window);
    }

    pub(super) fn forget_if_empty(&mut self, session: SessionId) {
        let is_over =
            self.sessions.get(&session).is_some_and(|s| s.state != SessionState::Live && s.holds.is_empty());
        if is_over {
            self.sessions.remove(&session);
        }
    }
}
