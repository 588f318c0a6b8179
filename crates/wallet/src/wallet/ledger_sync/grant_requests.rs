//! What a session asks the ledger for because somebody waits: room, and proof for those whose patience is over.

use crate::Wallet;
use crate::account::{Account, GRANT_REQUESTS_MIN};
use crate::ledger_sync_state::SyncState;
use crate::request_queue::{QueuedRequest, RequestQueue};
use crate::wallet::deny_requests::is_servable;
use quorate_domain::{Amount, BudgetId, MonoTime, Round};
use quorate_ledger::{Ask, Budget, Ledger, PLACES_MAX, Place, Urgency};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long a round is waited for before another one begins without those who do not answer.
const RECALL_TIMEOUT: Duration = Duration::from_millis(100);
/// How often a bucket is asked only to learn the time: what leaks is counted, and what is hopeless known, only when an entry of
/// the log tells it. However many wait, it is so many entries a second.
const REFILL_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// So many requests and budgets are told of in a message, and no more: it has to fit into an entry of the log.
const MESSAGE_ITEMS_MAX: usize = 4_000;

/// All that is looked at to decide what to ask for.
pub(crate) struct QueueRequester<'a> {
    pub(crate) wallet: &'a Wallet,
    pub(crate) ledger: &'a Ledger,
    pub(crate) queue: &'a RequestQueue,
    pub(crate) now: MonoTime,
}

impl QueueRequester<'_> {
    pub(crate) fn asks(&self, state: &mut SyncState) -> Vec<Ask> {
        let awaited = self.queue.budgets();
        state.rounds.retain(|budget, _| awaited.contains(budget));
        state.rate_limit_polls.retain(|budget, asked| {
            awaited.contains(budget) || self.now.since(*asked) < REFILL_POLL_INTERVAL
        });
        let sent_entries: BTreeSet<BudgetId> = state.sent_entries.keys().copied().collect();
        let asks = awaited.union(&sent_entries).filter_map(|budget| self.request_for(state, *budget));
        // Who does not fit into this message is asked for in the next.
        let mut room = MESSAGE_ITEMS_MAX;
        asks.take_while(|ask| {
            let fits = room > 0;
            room = room.saturating_sub(1 + ask.places.len());
            fits
        })
        .collect()
    }

    fn request_for(&self, state: &mut SyncState, budget: BudgetId) -> Option<Ask> {
        if self.wallet.beginning(budget).is_some() {
            // What is lacking then is seen when the journal knows.
            return None;
        }
        let account = self.wallet.account(budget);
        let bucket = self.bucket(budget);
        let last_poll = state.rate_limit_polls.get(&budget).copied();
        let entries = self.entries(account.as_deref(), budget);
        let urgency = self.urgency(state, budget, &entries);
        let is_sent = match state.sent_entries.get(&budget) {
            Some(sent_entries) => sent_entries.as_ref() == Some(&entries),
            None => entries.is_empty(),
        };
        // Nobody in line is told by the ledger that its window is over.
        let has_ended = account.as_ref().is_some_and(|account| account.has_ended_at(self.now));
        let is_over = has_ended && self.queue.at(budget).next().is_some();
        let polls_refill = bucket.is_some_and(|bucket| {
            self.has_refilled(bucket, &entries, last_poll) || self.needs_log_time(budget, last_poll)
        });
        if is_sent && !is_over && !polls_refill && urgency == Urgency::CanWait {
            return None;
        }
        if bucket.is_some() {
            state.rate_limit_polls.insert(budget, self.now);
        }
        let waiting = self.queue.sum_at(budget);
        let want = match &account {
            Some(account) if account.is_recalled() => Amount::ZERO,
            Some(account) => account.grant_target(waiting, self.now),
            None => waiting.saturating_mul(GRANT_REQUESTS_MIN),
        };
        let window = account.map(|account| account.window().id);
        Some(Ask { budget, window, places: entries, want, urgency })
    }

    fn bucket(&self, budget: BudgetId) -> Option<&Budget> {
        self.ledger.budget(budget).filter(|budget| budget.spec().kind.refill().is_some())
    }

    /// Whether what the first of those who wait lacks has leaked by now, if nothing else happened.
    fn has_refilled(&self, bucket: &Budget, entries: &[Place], last_poll: Option<MonoTime>) -> bool {
        let now = self.ledger.time();
        let missing = entries.first().map(|entry| entry.need.saturating_sub(bucket.free_at(now)));
        let span = missing.and_then(|missing| bucket.leaks_in(missing, now)).map(Duration::from);
        span.is_some_and(|span| self.is_past(span.max(REFILL_POLL_INTERVAL), last_poll))
    }

    /// Whether somebody looks hopeless of whom nobody knows whether that is so.
    fn needs_log_time(&self, budget: BudgetId, last_poll: Option<MonoTime>) -> bool {
        let is_undecided = |(request, ahead): (&QueuedRequest, Amount)| {
            request.synced_at.is_none() && !self.is_servable(request, ahead)
        };
        self.is_past(REFILL_POLL_INTERVAL, last_poll) && self.in_order_at(budget).any(is_undecided)
    }

    fn in_order_at(&self, budget: BudgetId) -> impl Iterator<Item = (&QueuedRequest, Amount)> {
        self.queue.in_order_at(budget, is_servable(self.ledger, self.now))
    }

    fn is_past(&self, span: Duration, since: Option<MonoTime>) -> bool {
        since.is_none_or(|since| self.now.since(since) >= span)
    }

    /// Those of the line who need more than the account has, as far as there is hope for them.
    fn entries(&self, account: Option<&Account>, budget: BudgetId) -> Vec<Place> {
        let is_designated =
            |request: &QueuedRequest| account.is_some_and(|account| account.is_designated(request.id));
        let entry = |(request, ahead): (&QueuedRequest, Amount)| Place {
            id: request.id,
            need: self.need(request, ahead),
            most: request.most(),
            is_last_call: request.is_last_call(self.now),
        };
        let mut entries: Vec<Place> = self
            .uncovered(account, budget)
            .filter(|(request, ahead)| self.is_servable(request, *ahead) && !is_designated(request))
            .map(entry)
            .collect();
        entries.sort_by_key(|entry| !entry.is_last_call);
        entries.truncate(PLACES_MAX);
        entries
    }

    /// Those of the line for whom the grant at hand is not enough. The others wait for the journal alone.
    fn uncovered(
        &self,
        account: Option<&Account>,
        budget: BudgetId,
    ) -> impl Iterator<Item = (&QueuedRequest, Amount)> {
        let spends_locally = |account: &&Account| !account.is_recalled() && !account.has_ended_at(self.now);
        let mut free = account.filter(spends_locally).map(Account::free);
        self.in_order_at(budget).skip_while(move |(request, _)| {
            free = free.and_then(|free| free.checked_sub(request.most()));
            free.is_some()
        })
    }

    /// All that a request takes, as long as there is hope for it; then what it cannot do without.
    fn need(&self, request: &QueuedRequest, ahead: Amount) -> Amount {
        let may_get_most = || request.may_obtain(request.most(), ahead, self.ledger, self.now);
        let accepts_least = request.is_last_call(self.now) || !may_get_most();
        if accepts_least { request.least() } else { request.most() }
    }

    /// Whoever has no hope is not asked for: whether this replica is behind is found out without a word to the log.
    fn is_servable(&self, request: &QueuedRequest, ahead: Amount) -> bool {
        is_servable(self.ledger, self.now)(request, ahead)
    }

    /// Whether somebody who is asked for, and whose patience is over, needs a round that is not on its way.
    fn urgency(&self, state: &mut SyncState, budget: BudgetId, entries: &[Place]) -> Urgency {
        let mut last_calls = entries.iter().filter(|entry| entry.is_last_call).peekable();
        if last_calls.peek().is_none() {
            state.rounds.remove(&budget);
            return Urgency::CanWait;
        }
        let replicated = self.ledger.budget(budget).map(Budget::current);
        let Some((account, round)) = replicated.and_then(|account| Some((account, account.round()?))) else {
            return Urgency::Proof;
        };
        if !account.is_round_under_way() {
            return Urgency::Proof;
        }
        if self.is_overdue(state, budget, round) {
            return Urgency::Overdue(round);
        }
        let covers = |entry: &Place| {
            let proves_from = self.queue.get(entry.id).and_then(|request| request.proves_from);
            proves_from.is_some_and(|(_, from)| from <= round)
        };
        // Whom this round says nothing about, the next one does.
        if account.is_round_called() || last_calls.any(covers) { Urgency::CanWait } else { Urgency::Proof }
    }

    /// Whether somebody has waited in vain for what this round shows, or for the next one to begin.
    fn is_overdue(&self, state: &mut SyncState, budget: BudgetId, round: Round) -> bool {
        match state.rounds.get(&budget) {
            Some((known, since)) if *known == round => self.now.since(*since) >= RECALL_TIMEOUT,
            Some(_) | None => {
                state.rounds.insert(budget, (round, self.now));
                false
            }
        }
    }
}
