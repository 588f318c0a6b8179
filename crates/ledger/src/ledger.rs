//! The ledger itself: applies one committed command after the other.

mod crash_settlement;
mod grant_and_report;
mod import_budgets;
mod provision_end_users;
mod raise_limit_temporarily;
mod record_overspend;
mod resolve_doubt;

use crate::account::{Proof, Terms};
use crate::budget::lookup_table::BudgetTable;
use crate::budget::time_zones::TimeZones;
use crate::{
    Account, Budget, BudgetSpec, Command, EndUserShares, Expected, Increases, NodeRecord, OpenSession,
    Outcome, PutBudget, PutTemplate, Rejection, Session, SessionState, Template,
};
use quorate_domain::{
    BudgetId, LogTime, NodeId, Revision, SessionId, Subject, TimeZone, Unit, Window, WindowId, ZoneName,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// All budgets and sessions of the cluster. The same log gives the same ledger on every node (I9).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger {
    time: LogTime,
    revision: Revision,
    last_budget: BudgetId,
    last_session: SessionId,
    budgets: BudgetTable,
    sessions: BTreeMap<SessionId, Session>,
    nodes: BTreeMap<NodeId, NodeRecord>,
    /// Budgets whose open window is handed out request by request: holders look here for what to return at once.
    central: BTreeSet<BudgetId>,
    zones: TimeZones,
    templates: BTreeMap<BudgetId, Template>,
    /// Not part of the stored layout, which is frozen.
    #[serde(skip)]
    increases: Increases,
    /// The same.
    #[serde(skip)]
    end_user_shares: EndUserShares,
}

/// A broken invariant. The node that finds one must stop: its replica can no longer be trusted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invariant {id} is broken: {what}")]
pub struct Violation {
    /// The id in docs/INVARIANTS.md.
    pub id: &'static str,
    /// What was found.
    pub what: String,
}

impl Ledger {
    /// Applies one committed command. Total and deterministic: a command that cannot be carried out is answered, and
    /// changes nothing but what is over by then: windows, and budgets made for end users that would be made anew the same. `at` never
    /// regresses.
    pub fn apply(&mut self, at: LogTime, command: Command) -> Outcome {
        self.time = self.time.max(at);
        self.end_expired_increases();
        let outcome = match command {
            // Windows are closed at the first ask after their end: no storm over all budgets at midnight.
            Command::Tick => Ok(Outcome::Done),
            Command::PutBudget(put) => self.put_budget(put, None),
            Command::PutTemplate(PutTemplate { put, end_users_max }) => {
                self.put_budget(put, Some(end_users_max))
            }
            Command::MeetEndUser(user) => self.provision(user, None),
            Command::MeetEndUserOf(user, tenant) => self.provision(user, Some(&tenant)),
            Command::RemoveBudget { budget, expected } => self.remove_budget(budget, expected),
            Command::TellMarks(upload) => Ok(self.store_watermarks(upload)),
            Command::OpenSession(open) => self.open_session(&open),
            Command::Sync(sync) => self.sync(&sync),
            Command::CloseSession { session } => self.close_session(session),
            Command::ExpireSession { session } => self.expire_session(session),
            Command::Resolve(resolve) => self.resolve(&resolve),
            Command::PutTimeZone(zone) => {
                self.zones.put(zone);
                Ok(Outcome::Done)
            }
            Command::GoOn { left_out } => Ok(self.skip_ids(left_out)),
            Command::PutBudgets(budgets) => self.put_budgets(budgets),
            Command::Increase(increase) => self.increase(increase),
        };
        outcome.unwrap_or_else(Outcome::Rejected)
    }

    /// Log time of the latest command.
    #[must_use]
    pub const fn time(&self) -> LogTime {
        self.time
    }

    /// One budget.
    #[must_use]
    pub fn budget(&self, id: BudgetId) -> Option<&Budget> {
        self.budgets.get(&id)
    }

    /// All budgets.
    pub fn budgets(&self) -> impl Iterator<Item = (BudgetId, &Budget)> {
        self.budgets.range(..)
    }

    /// The budgets from an id on, for a reader that releases its lock between parts.
    pub fn budgets_from(&self, first: BudgetId) -> impl Iterator<Item = (BudgetId, &Budget)> {
        self.budgets.range(first..)
    }

    /// The budgets that limit a subject, in the order of their ids.
    #[must_use]
    pub fn budgets_of(&self, subject: &Subject) -> &[BudgetId] {
        self.budgets.of_subject(subject)
    }

    /// The window that follows the open one of a budget, once it may be asked for (see [`NEXT_WINDOW_LEAD`]).
    ///
    /// [`NEXT_WINDOW_LEAD`]: crate::ASKED_AHEAD
    #[must_use]
    pub fn upcoming(&self, budget: BudgetId) -> Option<Window> {
        self.budget(budget)?.upcoming(self.time, &self.zones)
    }

    /// The budgets that are handed out request by request now.
    #[must_use]
    pub const fn central(&self) -> &BTreeSet<BudgetId> {
        &self.central
    }

    /// What is known of a time zone.
    #[must_use]
    pub fn time_zone(&self, name: &ZoneName) -> Option<&TimeZone> {
        self.zones.get(name)
    }

    /// All time zones that budgets follow or followed.
    pub fn time_zones(&self) -> impl Iterator<Item = &TimeZone> {
        self.zones.iter()
    }

    pub(crate) const fn zones(&self) -> &TimeZones {
        &self.zones
    }

    /// One session, unless it ended without doubt.
    #[must_use]
    pub fn session(&self, id: SessionId) -> Option<&Session> {
        self.sessions.get(&id)
    }

    /// Whether a session may spend. One that may not never will again.
    #[must_use]
    pub fn is_live(&self, session: SessionId) -> bool {
        is_live(&self.sessions, session)
    }

    /// The latest session of a node, perhaps long over; the lowest id if it never had one.
    #[must_use]
    pub fn latest_session(&self, node: NodeId) -> SessionId {
        self.nodes.get(&node).map(|record| record.latest).unwrap_or_default()
    }

    /// How far the journal of a node had come when the ledger last heard of it, in generations.
    #[must_use]
    pub fn journal_generation(&self, node: NodeId) -> u64 {
        self.nodes.get(&node).map(|record| record.generation).unwrap_or_default()
    }

    /// All sessions that are open or in doubt.
    pub fn sessions(&self) -> impl Iterator<Item = (SessionId, &Session)> {
        self.sessions.iter().map(|(id, session)| (*id, session))
    }

    /// Checks what must hold at every log index.
    ///
    /// # Errors
    /// The first invariant found broken.
    pub fn validate(&self) -> Result<(), Violation> {
        for (id, budget) in self.budgets() {
            for account in budget.accounts().chain(budget.next()) {
                if !account.is_balanced() {
                    return Err(Violation {
                        id: "I1",
                        what: format!("budget {id}, window {}", account.window().id),
                    });
                }
            }
        }
        Ok(())
    }

    fn skip_ids(&mut self, left_out: u64) -> Outcome {
        let beyond = |number: u64| number.saturating_add(left_out);
        self.revision = Revision::new(beyond(self.revision.get()));
        self.last_budget = BudgetId::new(beyond(self.last_budget.get()));
        self.last_session = SessionId::new(beyond(self.last_session.get()));
        Outcome::Done
    }

    fn put_budget(&mut self, put: PutBudget, end_users_max: Option<u32>) -> Result<Outcome, Rejection> {
        self.zones.check(&put.spec.kind)?;
        let is_copy = |id: &BudgetId| self.budgets.get(id).is_some_and(|found| found.origin().is_some());
        let budget = match (self.budgets.find(put.spec.key()), put.expected) {
            // Nobody wrote it: whoever does so now begins with what is spent of it.
            (Some(copy), Expected::Absent) if is_copy(&copy) => {
                self.set_budget(copy, &put.spec, Expected::Any)?
            }
            (Some(existing), Expected::Absent) => return Err(Rejection::BudgetExists(existing)),
            (None, Expected::Revision(_)) => return Err(Rejection::BudgetAbsent),
            (None, Expected::Absent | Expected::Any) => self.create_budget(put.spec),
            (Some(existing), expected) => self.set_budget(existing, &put.spec, expected)?,
        };
        self.register_template(budget, end_users_max);
        Ok(Outcome::BudgetStored { budget, revision: self.revision })
    }

    fn create_budget(&mut self, spec: BudgetSpec) -> BudgetId {
        let id = BudgetId::new(self.last_budget.get() + 1);
        self.last_budget = id;
        self.revision = self.revision.next();
        self.budgets.push(id, Budget::new(spec, self.revision, self.time, &self.zones));
        id
    }

    fn set_budget(
        &mut self,
        id: BudgetId,
        spec: &BudgetSpec,
        expected: Expected,
    ) -> Result<BudgetId, Rejection> {
        self.expect_budget(id, expected)?;
        self.revision = self.revision.next();
        self.apply_spec(id, spec, self.revision);
        self.propagate_write(id, spec, self.revision);
        Ok(id)
    }

    fn apply_spec(&mut self, id: BudgetId, spec: &BudgetSpec, revision: Revision) {
        self.apply_refill(id);
        let sessions = &self.sessions;
        let is_live = |session| is_live(sessions, session);
        if let Some(budget) = self.budgets.get_mut(&id) {
            if budget.spec().limit != spec.limit {
                // The new limit is permanent.
                self.increases.remove(id);
            }
            budget.set(spec, revision, &is_live);
        }
        self.update_central_index(id);
    }

    fn remove_budget(&mut self, id: BudgetId, expected: Expected) -> Result<Outcome, Rejection> {
        self.expect_budget(id, expected)?;
        self.remove_copies(id);
        self.drop_budget(id);
        self.remove_empty_sessions();
        Ok(Outcome::Done)
    }

    fn drop_budget(&mut self, id: BudgetId) {
        self.detach_from_template(id);
        let Some(budget) = self.budgets.remove(&id) else { return };
        let accounts = budget.accounts().chain(budget.next());
        let windows: Vec<_> = accounts.map(|account| account.window().id).collect();
        windows.into_iter().for_each(|window| self.release_all(id, window));
        self.nodes.values_mut().for_each(|record| {
            record.overspent.remove(&id);
        });
        self.central.remove(&id);
        self.increases.remove(id);
    }

    fn expect_budget(&mut self, id: BudgetId, expected: Expected) -> Result<&mut Budget, Rejection> {
        let budget = self.budgets.get_mut(&id).ok_or(Rejection::UnknownBudget(id))?;
        let stored = budget.revision();
        match expected {
            Expected::Absent => Err(Rejection::BudgetExists(id)),
            Expected::Revision(seen) if seen != stored => {
                Err(Rejection::RevisionMismatch { budget: id, stored })
            }
            Expected::Any | Expected::Revision(_) => Ok(budget),
        }
    }

    fn open_session(&mut self, open: &OpenSession) -> Result<Outcome, Rejection> {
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
        // Whatever its journal had to say of them it has said.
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

    /// The session that the same command has opened before. A process that names the session itself as the one before opens another: it has settled with that
    /// one, and has forgotten what it spent.
    fn session_of_boot(&self, open: &OpenSession) -> Option<SessionId> {
        let latest = self.nodes.get(&open.node)?.latest;
        let session = self.sessions.get(&latest)?;
        let is_again = session.boot == open.boot && open.previous != latest;
        (is_again && session.state == SessionState::Live).then_some(latest)
    }

    fn put_in_doubt(&mut self, session: SessionId) {
        self.end_session(session, SessionState::InDoubt);
        self.release_settled_holdings(session);
        self.forget_if_empty(session);
    }

    /// A live session is alive no longer. What it holds stays counted as spent.
    fn end_session(&mut self, session: SessionId, state: SessionState) {
        let Some(info) = self.sessions.get_mut(&session) else { return };
        if info.state != SessionState::Live {
            return;
        }
        (info.state, info.since) = (state, self.time);
        for (budget, window) in info.holds.clone() {
            self.with_account(budget, window, |account, terms| account.drop_session(session, terms));
        }
    }

    fn close_holding(&mut self, session: SessionId, budget: BudgetId, window: WindowId, proof: &Proof) {
        let unit = self.budgets.get(&budget).map(|budget| budget.spec().unit);
        // What leaks at this instant must not be granted to it first: its journal may hold a bound from before it gave back.
        self.with_account(budget, window, |account, _| account.dequeue_session(session));
        self.apply_refill(budget);
        // Nothing runs any more that a dead process had begun.
        let proof = if unit == Some(Unit::Permits) { &Proof::default() } else { proof };
        self.with_account(budget, window, |account, terms| account.close(session, proof, terms));
    }

    /// Lets a bucket leak until now. Before anything more is known as spent of it: that leaks from now on.
    fn apply_refill(&mut self, id: BudgetId) {
        let sessions = &self.sessions;
        if let Some(budget) = self.budgets.get_mut(&id) {
            budget.apply_refill(self.time, &|session| is_live(sessions, session));
        }
    }

    /// Changes an account, if it is still kept.
    fn with_account<T>(
        &mut self,
        id: BudgetId,
        window: WindowId,
        change: impl FnOnce(&mut Account, &Terms<'_>) -> T,
    ) -> Option<T> {
        let sessions = &self.sessions;
        let is_live = |session| is_live(sessions, session);
        let budget = self.budgets.get_mut(&id)?;
        let limit = budget.limit().saturating_sub(self.increases.gone_by(id, window));
        let changed = change(budget.account_mut(window)?, &Terms { limit, is_live: &is_live });
        self.update_central_index(id);
        Some(changed)
    }

    /// Keeps `central` true after a change of a budget.
    fn update_central_index(&mut self, id: BudgetId) {
        let is_central = self.budgets.get(&id).is_some_and(|budget| budget.current().is_central());
        if is_central {
            self.central.insert(id);
        } else {
            self.central.remove(&id);
        }
    }

    /// Opens the window of a budget that contains the present.
    fn roll_window(&mut self, id: BudgetId) {
        let Some(budget) = self.budgets.get_mut(&id) else { return };
        budget.roll(self.time, &self.zones);
        let sessions = &self.sessions;
        let forgotten = budget.forget_settled_windows(&|session| is_live(sessions, session));
        forgotten.iter().for_each(|window| self.release_all(id, *window));
        if !forgotten.is_empty() {
            self.remove_empty_sessions();
        }
        self.update_central_index(id);
    }

    fn close_session(&mut self, session: SessionId) -> Result<Outcome, Rejection> {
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
        for (budget, window) in holds {
            self.with_account(budget, window, |account, terms| {
                account.fold(session);
                account.drop_session(session, terms);
            });
        }
        self.sessions.remove(&session);
        Ok(Outcome::Done)
    }

    fn expire_session(&mut self, session: SessionId) -> Result<Outcome, Rejection> {
        self.sessions.get(&session).ok_or(Rejection::UnknownSession(session))?;
        self.put_in_doubt(session);
        Ok(Outcome::Done)
    }

    fn release(&mut self, session: SessionId, budget: BudgetId, window: WindowId) {
        if let Some(info) = self.sessions.get_mut(&session) {
            info.holds.remove(&(budget, window));
        }
    }

    /// A window is forgotten: nobody holds anything of it any more.
    fn release_all(&mut self, budget: BudgetId, window: WindowId) {
        for info in self.sessions.values_mut() {
            info.holds.remove(&(budget, window));
        }
        self.forget_unproven(budget, window);
    }

    fn forget_if_empty(&mut self, session: SessionId) {
        let is_over =
            self.sessions.get(&session).is_some_and(|s| s.state != SessionState::Live && s.holds.is_empty());
        if is_over {
            self.sessions.remove(&session);
        }
    }
}

fn is_live(sessions: &BTreeMap<SessionId, Session>, session: SessionId) -> bool {
    sessions.get(&session).is_some_and(|info| info.state == SessionState::Live)
}
