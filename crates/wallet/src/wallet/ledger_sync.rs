//! Builds sync messages, and applies the ledger's responses and the recalls that the replica shows.
//!
//! One message is in flight at a time. Each carries cumulative totals and whole queues, so the next one makes
//! up for a lost one.

mod grant_requests;
mod prefetch_grants;
mod report_spend_and_return_idle_grants;

use super::Forgettable;
use crate::ledger_sync_state::SyncState;
use crate::window_account::ViewChange;
use crate::{Account, Statement, Wallet};
use grant_requests::QueueRequester;
use prefetch_grants::Prefetcher;
use quorate_domain::{Amount, BudgetId, MonoTime, Round, Span, WindowId};
use quorate_ledger::{GrantRequest, GrantResponse, Holding, Ledger, Release, SpendingReport, Sync, View};
use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

/// The time for one full scan for grants whose response was lost.
const SCAN_INTERVAL: Duration = Duration::from_secs(5);
/// The number of holdings per batch of the scan. A session with more holdings runs more batches per interval.
const SCAN_BATCH: usize = 1_000;
/// The longest silence of a wallet that holds part of a rate limit.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);

type Key = (BudgetId, WindowId);

/// A sync message, with the statements that it reports.
#[derive(Debug)]
pub struct SyncMessage {
    /// The message.
    pub sync: Sync,
    reports: Vec<(Arc<Account>, Statement)>,
    /// Whether all accounts were considered for the report, not only those with a grant request.
    is_report: bool,
}

impl Wallet {
    /// Updates the wallet from the local replica: rolls windows, finds lost grants, and follows recalls.
    ///
    /// Returns whether a recalled account has something to report, in which case a sync message is due at
    /// once.
    pub fn follow(&self, ledger: &Ledger, now: MonoTime) -> bool {
        self.roll_due_windows(ledger);
        self.scan_for_lost_grants(ledger, now);
        let awaited = self.queue.lock().budgets();
        awaited.iter().for_each(|budget| self.roll_window(*budget));
        // The budget existed when the request arrived, so it has been deleted since.
        awaited.into_iter().filter(|budget| ledger.budget(*budget).is_none()).for_each(|budget| {
            self.forget(budget);
            self.skip_budget(budget, now);
        });
        if self.has_direct_grants() && self.sync_state.lock().begin_upkeep(now) {
            self.recent.lock().expire(now);
            ledger
                .direct_grants()
                .of(self.session())
                .for_each(|key| _ = self.adopt_direct_grant(ledger, key, now));
            self.evict_idle_accounts(ledger, now);
        }
        self.collect_activated();
        let accounts = self.recall_candidates(ledger);
        for account in &accounts {
            let stored =
                ledger.budget(account.budget()).and_then(|budget| budget.account(account.window().id));
            stored
                .inspect(|stored| self.follow_replica_view(account, &View::of(stored, self.session()), now));
        }
        accounts.iter().any(|account| account.is_recalled() && !account.is_reported())
    }

    pub(super) fn follow_replica_view(&self, account: &Arc<Account>, view: &View, now: MonoTime) {
        if self.follow_view(account, view, now) == ViewChange::ModeChanged {
            self.sync_state.lock().resend_queue(account.budget());
        }
    }

    fn follow_view(&self, account: &Arc<Account>, view: &View, now: MonoTime) -> ViewChange {
        let change = {
            let queue = self.queue.lock();
            account.follow(view, &|id| queue.waits_at(id, account.budget()), now)
        };
        if account.is_recalled() {
            self.recalled.lock().insert(account.budget());
        } else {
            self.recalled.lock().remove(&account.budget());
        }
        if account.awaits_watermark() || account.wants_mark() {
            self.low.push(Arc::clone(account));
        }
        change
    }

    /// Periodically looks in the replica for grants whose response was lost, so that they are spent or
    /// returned (I5). Also finds the holdings to release.
    fn scan_for_lost_grants(&self, ledger: &Ledger, now: MonoTime) {
        let holds = match ledger.session(self.session()) {
            Some(session) => &session.holds,
            // An idle wallet outlives its session, and must still drop deleted budgets (I18).
            None if ledger.has_ended(self.session()) => &BTreeSet::new(),
            None => return,
        };
        let Some(part) = self.next_scan_range(holds, now) else { return };
        if part.0 == Bound::Unbounded {
            let passes = self.sync_state.lock().scan.passes;
            self.forget_deleted_budgets(passes, ledger);
        }
        if self.forget_deleted_in((part.0.map(|key| key.0), part.1.map(|key| key.0)), ledger) {
            self.scan_at_once();
        }
        // A replica that has seen a window's end has seen all of its grants.
        let is_gone = |key: &Key, account: &mut Arc<Account>| {
            !holds.contains(key) && account.window().has_ended_at(ledger.time())
        };
        // The journal writer drops their lines, so that the replica's lock is not held while a lane is written.
        self.finished.lock().extract_if(part, is_gone).for_each(|((budget, window), _)| {
            self.forgettable.push(Forgettable { budget, window, is_in_journal: false });
        });
        let awaited = self.queue.lock().budgets();
        for (budget, window) in holds.range(part) {
            let Some(found) = ledger.budget(*budget) else { continue };
            let Some(stored) = found.account(*window) else { continue };
            let view = View::of(stored, self.session());
            let finished = || self.finished.lock().get(&(*budget, *window)).cloned();
            let (account, holding) = (self.account_of(*budget, *window), stored.holding(self.session()));
            if account.is_none() && stored.is_finished_for(self.session()) {
                if self.has_direct_grants() && !awaited.contains(budget) {
                    let release = Release { budget: *budget, window: *window, version: view.version };
                    self.sync_state.lock().releases.insert((*budget, *window), release);
                }
                continue;
            }
            if self.adopt_direct_grant(ledger, (*budget, *window), now) {
                continue;
            }
            let known = account.or_else(finished).map(|account| account.granted());
            if view.granted > known.unwrap_or_default() {
                // The replica may be whole windows behind the responses.
                let is_past = self.account(*budget).is_some_and(|open| open.window().id > *window);
                if !is_past && found.next().is_some_and(|next| next.window().id == *window) {
                    self.apply_advance_grant(*budget, &view, now);
                } else {
                    let stored = found.current().window();
                    let is_open = stored.id == *window && !self.has_rolled_past(*budget, stored);
                    if is_open && self.restore_account(ledger, *budget, stored) {
                        let _resent = self.apply_grant(ledger, (*budget, &view), None, now);
                        self.sync_state.lock().resend_queue(*budget);
                    } else {
                        self.return_late_grant(*budget, &view, holding, now);
                    }
                }
            }
        }
    }

    /// Makes the next [`Wallet::follow`] scan one batch for lost grants, without waiting for the interval.
    pub fn scan_at_once(&self) {
        self.sync_state.lock().scan.is_due = true;
    }

    /// Returns the next range of holdings to scan, if a batch is due.
    fn next_scan_range(&self, holds: &BTreeSet<Key>, now: MonoTime) -> Option<(Bound<Key>, Bound<Key>)> {
        let scan = &mut self.sync_state.lock().scan;
        let parts = u32::try_from(holds.len() / SCAN_BATCH).unwrap_or(u32::MAX).saturating_add(1);
        if !std::mem::take(&mut scan.is_due) && now.since(scan.last) < SCAN_INTERVAL / parts {
            return None;
        }
        scan.last = now;
        let from = scan.after.map_or(Bound::Unbounded, Bound::Excluded);
        if from == Bound::Unbounded {
            scan.passes = scan.passes.wrapping_add(1);
        }
        scan.after = holds.range((from, Bound::Unbounded)).nth(SCAN_BATCH - 1).copied();
        Some((from, scan.after.map_or(Bound::Unbounded, Bound::Included)))
    }

    /// Returns a grant for a window that has ended. `holding` has the totals of an account that was evicted.
    fn return_late_grant(&self, budget: BudgetId, view: &View, holding: Option<&Holding>, now: MonoTime) {
        let account = self.retired_account(budget, view.window, holding);
        let _over = account.follow(view, &|_| false, now);
        account.end();
    }

    /// Returns the active accounts that are recalled or should be. This runs for each log entry, so it
    /// iterates over the smaller of the active accounts and the budgets in central mode.
    fn recall_candidates(&self, ledger: &Ledger) -> Vec<Arc<Account>> {
        let active = self.active.lock();
        let central = ledger.central();
        let recalled = self.recalled.lock();
        let concerned: BTreeSet<BudgetId> = if active.len() < central.len() {
            active.keys().filter(|budget| central.contains(budget)).copied().collect()
        } else {
            central.iter().filter(|budget| active.contains_key(budget)).copied().collect()
        };
        concerned.union(&recalled).filter_map(|budget| active.get(budget)).cloned().collect()
    }

    /// Returns the next sync message, or `None` if there is nothing to send.
    ///
    /// The message includes a full report if `is_due`, or if it requests grants and few accounts are active.
    /// Otherwise it reports only the budgets that it requests.
    #[must_use]
    pub fn next_sync(&self, ledger: &Ledger, is_due: bool, now: MonoTime) -> Option<SyncMessage> {
        self.collect_activated();
        let mut state = self.sync_state.lock();
        self.take_rolled().for_each(|budget| state.window_rolled(budget));
        // A session that is draining or fenced requests nothing, and only reports.
        let asks = if self.is_open() { self.asks(&mut state, ledger, now) } else { Vec::new() };
        let is_report = is_due || (!asks.is_empty() && self.has_few_accounts());
        let reports =
            if is_report { self.reports(now) } else { self.reports_of(asks.iter().map(|ask| ask.budget)) };
        let overspent = if is_report { self.overdrafts().unreported() } else { Vec::new() };
        if reports.is_empty()
            && asks.is_empty()
            && overspent.is_empty()
            && !self.needs_heartbeat(&mut state, ledger, now)
        {
            if is_report && !self.has_few_accounts() {
                // Otherwise each log entry would cause another scan.
                state.last_report = now;
            }
            return None;
        }
        for ask in &asks {
            // Record this before sending. The replica may show a mode change before the response arrives, and
            // that must override it.
            state.sent_entries.insert(ask.budget, Some(ask.places.clone()));
        }
        state.sequence += 1;
        state.last_heartbeat = now;
        let sync = Sync {
            session: self.session(),
            sequence: state.sequence,
            // The caller fills this in.
            generation: 0,
            reports: reports.iter().map(report).collect(),
            asks,
            overspent,
        };
        Some(SyncMessage { sync, reports, is_report })
    }

    /// Returns whether an empty message is due, without which the ledger would write off a rate limit's grant.
    fn needs_heartbeat(&self, state: &mut SyncState, ledger: &Ledger, now: MonoTime) -> bool {
        if !ledger.has_level_5() || now.since(state.last_heartbeat) < HEARTBEAT_INTERVAL {
            return false;
        }
        state.last_heartbeat = now;
        let is_rate_limit =
            |id: &BudgetId| ledger.budget(*id).is_some_and(|it| it.spec().kind.refill().is_some());
        let is_awaited = self.queue.lock().budgets().iter().any(is_rate_limit);
        is_awaited
            || self.active.lock().iter().any(|(id, account)| !account.is_settled() && is_rate_limit(id))
    }

    /// Returns whether `every` has passed since the last full report.
    #[must_use]
    pub fn is_report_due(&self, now: MonoTime, every: Duration) -> bool {
        now.since(self.sync_state.lock().last_report) >= every
    }

    /// Applies the ledger's responses to a message that was sent at `sent`.
    pub fn apply_response(
        &self,
        ledger: &Ledger,
        message: &SyncMessage,
        answers: &[GrantResponse],
        (sent, now): (MonoTime, MonoTime),
    ) {
        {
            let mut state = self.sync_state.lock();
            if message.is_report {
                state.last_report = state.last_report.max(sent);
            }
            state.sent_entries.retain(|_, list| list.as_ref().is_none_or(|list| !list.is_empty()));
        }
        self.reported(&message.reports, sent);
        self.overdrafts().known(message.sync.overspent.iter().copied());
        for (index, answer) in answers.iter().enumerate() {
            match answer {
                // The scan returns this grant.
                GrantResponse::Holds { budget, view, .. }
                    if !self.restore_account(ledger, *budget, view.window) =>
                {
                    self.sync_state.lock().resend_queue(*budget);
                }
                GrantResponse::Holds { budget, view, valid_for, .. } if is_ahead(view, *valid_for) => {
                    let account = self.apply_advance_grant(*budget, view, now);
                    account.set_valid_until(Account::end_of(*valid_for, sent));
                }
                GrantResponse::Holds { budget, view, .. } if self.has_rolled_past(*budget, view.window) => {
                    self.return_late_grant(*budget, view, None, now);
                    self.sync_state.lock().resend_queue(*budget);
                }
                GrantResponse::Holds { budget, view, valid_for, proves_from } => {
                    let ask = message.sync.asks.get(index);
                    let usual = ask.and_then(|ask| grant_requests::assumed_size(ask, ledger));
                    let (account, change) = self.apply_grant(ledger, (*budget, view), usual, now);
                    if ask.is_some_and(|ask| may_have_lost_entries(ask, view, change, *proves_from)) {
                        self.sync_state.lock().resend_queue(*budget);
                    }
                    account.set_valid_until(Account::end_of(*valid_for, sent));
                    self.set_proof_round(*budget, (sent, now), (view.window.id, *proves_from));
                }
                GrantResponse::WindowOver { budget, current } => {
                    self.observe_log_time(current.id.start());
                    self.set_open_window(*budget, current.id);
                    self.sync_state.lock().resend_queue(*budget);
                }
                // Queued requests skip the budget only once the local replica has deleted it too. Until then,
                // new requests would still be charged to it.
                GrantResponse::UnknownBudget { budget } => self.forget(*budget),
            }
        }
    }

    /// Records that a message may not have been applied, so that the next one repeats its grant requests.
    pub fn sync_failed(&self, message: &SyncMessage) {
        let mut state = self.sync_state.lock();
        message.sync.asks.iter().for_each(|ask| state.resend_queue(ask.budget));
    }

    fn apply_grant(
        &self,
        ledger: &Ledger,
        (budget, view): (BudgetId, &View),
        usual: Option<Amount>,
        now: MonoTime,
    ) -> (Arc<Account>, ViewChange) {
        let account = self.account_of(budget, view.window.id);
        let account = account.unwrap_or_else(|| self.open(budget, view.window, usual));
        account.make_ordinary();
        account.set_policy(self.policy(budget, ledger));
        // A restored account knows no size.
        usual.filter(|_| account.usual.get().is_zero()).inspect(|usual| account.usual.set(*usual));
        let change = self.follow_view(&account, view, now);
        if account.activate() {
            self.activated.push(Arc::clone(&account));
        }
        self.low.push(Arc::clone(&account));
        (account, change)
    }

    /// Records the first recall round that can justify a denial (G2) for each request queued by `sent`, even
    /// if the message omitted that request.
    fn set_proof_round(&self, budget: BudgetId, (sent, now): (MonoTime, MonoTime), from: (WindowId, Round)) {
        let mut queue = self.queue.lock();
        for request in queue.requests.iter_mut().filter(|request| request.is_at(budget)) {
            let is_known = request.proves_from.is_some_and(|(window, _)| window == from.0);
            if request.since <= sent && !is_known {
                request.proves_from = Some(from);
                request.synced_at = Some(now);
            }
        }
    }

    fn asks(&self, state: &mut SyncState, ledger: &Ledger, now: MonoTime) -> Vec<GrantRequest> {
        let (mut asks, mut awaited) = {
            let queue = self.queue.lock();
            (QueueRequester { wallet: self, ledger, queue: &queue, now }.asks(state), queue.budgets())
        };
        asks.extend(Prefetcher { wallet: self, ledger, awaited: &awaited, now }.asks(&mut state.prefetch));
        if state.reserves.begin_batch(now) {
            awaited.extend(asks.iter().map(|ask| ask.budget));
            asks.extend(self.reserve_asks(&mut state.reserves, &awaited, ledger, now));
        }
        asks
    }
}

/// Returns whether the ledger may have neither served nor queued a request that `ask` lists. A message can be
/// applied twice, and the second response then shows what other sessions have caused in between (L2).
fn may_have_lost_entries(ask: &GrantRequest, view: &View, change: ViewChange, proves_from: Round) -> bool {
    match view.central {
        // The start of a recall voids what was served.
        Some(recall) => {
            change == ViewChange::ModeChanged && recall.since < proves_from && !view.granted.is_zero()
        }
        // Its end drops the requests of silent sessions.
        None => ask.places.iter().any(|entry| view.served.iter().all(|(id, _)| *id != entry.id)),
    }
}

/// Returns whether a grant was made before its window began. Such a grant is valid for longer than the window
/// lasts.
fn is_ahead(view: &View, valid_for: Span) -> bool {
    view.window.end.is_some_and(|end| valid_for > end.since(view.window.id.start()))
}

pub(super) fn report((account, statement): &(Arc<Account>, Statement)) -> SpendingReport {
    SpendingReport {
        budget: account.budget(),
        window: account.window().id,
        used: statement.used,
        returned: statement.returned,
        overrun: statement.overrun,
        heard: statement.heard,
    }
}
