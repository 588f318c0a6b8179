//! The ledger's state, the dispatch of commands, and the lifecycle of budgets and sessions.

mod apply_sync_message;
mod crash_settlement;
mod grant_directly;
mod hold_and_refund_jobs;
mod import_budgets;
mod provision_end_users;
mod raise_limit_temporarily;
mod record_spending_without_quorum;
mod resolve_grants_in_doubt;

use crate::budget::definitions_version::{DefinitionsVersion, LocalVersion};
use crate::budget::lookup_table::BudgetTable;
use crate::budget::time_zones::TimeZones;
use crate::window_account::{Proof, Terms};
use crate::{
    Account, Budget, BudgetSpec, Command, DirectGrants, EndUserShares, Expected, Increases, Jobs, NodeRecord,
    OpenSession, Outcome, PutBudget, PutTemplate, Rejection, Session, SessionState, Template,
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
    /// The budgets whose open window is in central mode. Wallets watch this set to learn of recalls.
    central: BTreeSet<BudgetId>,
    zones: TimeZones,
    templates: BTreeMap<BudgetId, Template>,
    /// Not part of the stored layout, which is frozen.
    #[serde(skip)]
    increases: Increases,
    /// Not part of the stored layout either.
    #[serde(skip)]
    end_user_shares: EndUserShares,
    /// Nor is this.
    #[serde(skip)]
    jobs: Jobs,
    /// Nor is this.
    #[serde(skip)]
    direct_grants: DirectGrants,
    /// Never stored.
    #[serde(skip)]
    definitions_version: LocalVersion,
}

/// A broken invariant. A replica that has one can no longer be trusted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invariant {id} is broken: {what}")]
pub struct Violation {
    /// The id in docs/INVARIANTS.md.
    pub id: &'static str,
    /// A description of the finding.
    pub what: String,
}

impl Ledger {
    /// Applies one committed command at log time `at`. An earlier `at` does not move the ledger's time back.
    ///
    /// The function is total and deterministic (I9): an invalid command yields [`Outcome::Rejected`]. Even
    /// then, expired state may be cleaned up, such as ended windows and unused copies of templates.
    pub fn apply(&mut self, at: LogTime, command: Command) -> Outcome {
        self.time = self.time.max(at);
        self.end_expired_increases();
        self.sweep_copies();
        let outcome = match command {
            // Windows roll lazily, at their next use, so that midnight does not touch every budget at once.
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
            Command::OpenJob(open) => self.open_job(*open),
            Command::AttachJob { job, provider_id } => self.attach_job(job, provider_id),
            Command::SettleJob(settle) => self.settle_job(settle),
            Command::SyncDirectly(sync) => self.sync_directly(*sync),
        };
        outcome.unwrap_or_else(Outcome::Rejected)
    }

    /// Returns the log time of the latest command.
    #[must_use]
    pub const fn time(&self) -> LogTime {
        self.time
    }

    /// Returns a value that changes whenever a budget's definition does, unless it is a single end user's.
    #[must_use]
    pub const fn definitions_version(&self) -> &DefinitionsVersion {
        &self.definitions_version.0
    }

    /// Returns one budget.
    #[must_use]
    pub fn budget(&self, id: BudgetId) -> Option<&Budget> {
        self.budgets.get(&id)
    }

    /// Returns all budgets. This unpacks those of idle end users, so a running node uses
    /// [`Ledger::unpacked_budgets`].
    pub fn budgets(&self) -> impl Iterator<Item = (BudgetId, &Budget)> {
        self.budgets_from(BudgetId::default())
    }

    /// Returns the budgets from an id on, for a reader that releases its lock between batches.
    pub fn budgets_from(&self, first: BudgetId) -> impl Iterator<Item = (BudgetId, &Budget)> {
        self.budgets.all_from(first)
    }

    /// Returns the budgets that are not packed. These include all that were written explicitly or have a grant.
    pub fn unpacked_budgets(&self) -> impl Iterator<Item = (BudgetId, &Budget)> {
        self.unpacked_budgets_from(BudgetId::default())
    }

    /// Returns [`Ledger::unpacked_budgets`] from an id on.
    pub fn unpacked_budgets_from(&self, first: BudgetId) -> impl Iterator<Item = (BudgetId, &Budget)> {
        self.budgets.unpacked_from(first)
    }

    /// Returns each subject with its budgets.
    pub fn subjects(&self) -> impl Iterator<Item = (&Subject, &[BudgetId])> {
        self.budgets.subjects()
    }

    /// Returns the budgets that limit a subject, sorted by id.
    #[must_use]
    pub fn budgets_of(&self, subject: &Subject) -> &[BudgetId] {
        self.budgets.of_subject(subject)
    }

    /// Returns a budget's next window, once its grants may be requested. See [`crate::NEXT_WINDOW_LEAD`].
    #[must_use]
    pub fn upcoming(&self, budget: BudgetId) -> Option<Window> {
        self.budget(budget)?.upcoming(self.time, &self.zones)
    }

    /// Returns the budgets that are in central mode, whose unused grants are recalled.
    #[must_use]
    pub const fn central(&self) -> &BTreeSet<BudgetId> {
        &self.central
    }

    /// Returns the stored rules of a time zone.
    #[must_use]
    pub fn time_zone(&self, name: &ZoneName) -> Option<&TimeZone> {
        self.zones.get(name)
    }

    /// Returns all stored time zones.
    pub fn time_zones(&self) -> impl Iterator<Item = &TimeZone> {
        self.zones.iter()
    }

    pub(crate) const fn zones(&self) -> &TimeZones {
        &self.zones
    }

    /// Returns a session, unless it has ended without leaving doubt.
    #[must_use]
    pub fn session(&self, id: SessionId) -> Option<&Session> {
        self.sessions.get(&id)
    }

    /// Returns whether a session may spend. A session that is not live never becomes live again.
    #[must_use]
    pub fn is_live(&self, session: SessionId) -> bool {
        is_live(&self.sessions, session)
    }

    /// Returns whether a session was live and no longer is. A replica that lags may not know it at all.
    #[must_use]
    pub fn has_ended(&self, session: SessionId) -> bool {
        session <= self.last_session && !self.is_live(session)
    }

    /// Returns a node's latest session, which may have ended. Returns the lowest id if the node never had
    /// one.
    #[must_use]
    pub fn latest_session(&self, node: NodeId) -> SessionId {
        self.nodes.get(&node).map(|record| record.latest).unwrap_or_default()
    }

    /// Returns the latest journal generation that a node has reported.
    #[must_use]
    pub fn journal_generation(&self, node: NodeId) -> u64 {
        self.nodes.get(&node).map(|record| record.generation).unwrap_or_default()
    }

    /// Returns all sessions that are live, frozen or in doubt.
    pub fn sessions(&self) -> impl Iterator<Item = (SessionId, &Session)> {
        self.sessions.iter().map(|(id, session)| (*id, session))
    }

    /// Checks I1 and I17 for every account. They must hold at every log index.
    ///
    /// # Errors
    /// [`Violation`] names the first account that does not balance.
    pub fn validate(&self) -> Result<(), Violation> {
        // A budget is packed only if it balances.
        for (id, budget) in self.unpacked_budgets() {
            for account in budget.accounts().chain(budget.next()) {
                if !account.is_balanced() {
                    return Err(Violation {
                        id: "I1",
                        what: format!("budget {id}, window {}", account.window().id),
                    });
                }
            }
        }
        self.validate_holds()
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
            // An explicit write takes over a template's copy, and keeps its spending.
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
        self.definitions_version.record_change(&spec.subject);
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
            self.definitions_version.record_change(&budget.spec().subject);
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
        self.definitions_version.record_change(&budget.spec().subject);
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

    fn put_in_doubt(&mut self, session: SessionId) {
        self.end_session(session, SessionState::InDoubt);
        self.release_settled_holdings(session);
        self.forget_if_empty(session);
    }

    /// Ends a live session, which fences it (I4). Its grants still count as spent (G1).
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
        // Dequeue first, so that the refill grants nothing to this session. Its journal may hold a watermark
        // from before a return, which would then charge the new grant.
        self.with_account(budget, window, |account, _| account.dequeue_session(session));
        self.apply_refill(budget);
        // A dead process runs no request, so all of its permits return (I11).
        let proof = if unit == Some(Unit::Permits) { &Proof::default() } else { proof };
        self.with_account(budget, window, |account, terms| account.close(session, proof, terms));
    }

    /// Applies a rate limit's refill up to now. Call it before recording more spending, which must refill
    /// only from now on (I12).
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

    /// Updates `central` after a budget has changed.
    fn update_central_index(&mut self, id: BudgetId) {
        let is_central = self.budgets.get(&id).is_some_and(|budget| budget.current().is_central());
        if is_central {
            self.central.insert(id);
        } else {
            self.central.remove(&id);
        }
    }

    /// Opens the budget's window for the current log time, and removes settled windows.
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
        self.direct_grants.watermarks.remove(&(session, budget, window));
        if let Some(info) = self.sessions.get_mut(&session) {
            info.holds.remove(&(budget, window));
        }
    }

    /// Removes all references to a window that is no longer kept.
    fn release_all(&mut self, budget: BudgetId, window: WindowId) {
        for (session, info) in &mut self.sessions {
            self.direct_grants.watermarks.remove(&(*session, budget, window));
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
