//! Builds the grant requests for queued requests, and demands a recall round for those whose wait timeout has
//! expired.

use crate::Wallet;
use crate::ledger_sync_state::SyncState;
use crate::request_queue::{QueuedRequest, RequestQueue};
use crate::wallet::deny_queued_requests::is_servable;
use crate::window_account::usual_request_size::UsualSize;
use crate::window_account::{Account, GRANT_REQUESTS_MIN};
use quorate_domain::{Amount, BudgetId, MonoTime, Round};
use quorate_ledger::{Budget, GrantRequest, Ledger, QUEUE_ENTRIES_MAX, QueueEntry, Urgency};
use std::collections::BTreeSet;
use std::time::Duration;

/// The time to wait for a recall round before demanding another without the silent holders (L2).
const RECALL_TIMEOUT: Duration = Duration::from_millis(100);
/// The minimum interval between requests that only advance a rate limit's log time. Refills and denials take
/// effect only with a log entry. This caps the entries per second, however long the queue is.
const REFILL_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The cap on queue entries plus budgets in one message, which must fit in a log entry.
const MESSAGE_ITEMS_MAX: usize = 4_000;

/// The inputs from which the grant requests for the queue are built.
pub(crate) struct QueueRequester<'a> {
    pub(crate) wallet: &'a Wallet,
    pub(crate) ledger: &'a Ledger,
    pub(crate) queue: &'a RequestQueue,
    pub(crate) now: MonoTime,
}

impl QueueRequester<'_> {
    pub(crate) fn asks(&self, state: &mut SyncState) -> Vec<GrantRequest> {
        let awaited = self.queue.budgets();
        state.rounds.retain(|budget, _| awaited.contains(budget));
        state.rate_limit_polls.retain(|budget, asked| {
            awaited.contains(budget) || self.now.since(*asked) < REFILL_POLL_INTERVAL
        });
        let sent_entries: BTreeSet<BudgetId> = state.sent_entries.keys().copied().collect();
        let asks = awaited.union(&sent_entries).filter_map(|budget| self.request_for(state, *budget));
        // Budgets that do not fit in this message go in the next one.
        let mut room = MESSAGE_ITEMS_MAX;
        asks.take_while(|ask| {
            let fits = room > 0;
            room = room.saturating_sub(1 + ask.places.len());
            fits
        })
        .collect()
    }

    fn request_for(&self, state: &mut SyncState, budget: BudgetId) -> Option<GrantRequest> {
        if self.wallet.beginning(budget).is_some() {
            // The shortfall is known only after the journal records the new window.
            return None;
        }
        let account = self.wallet.account(budget);
        let bucket = self.ledger.budget(budget).filter(|budget| budget.spec().kind.refill().is_some());
        let last_poll = state.rate_limit_polls.get(&budget).copied();
        let entries = self.entries(account.as_deref(), budget);
        let urgency = self.urgency(state, budget, &entries);
        let is_sent = match state.sent_entries.get(&budget) {
            Some(sent_entries) => sent_entries.as_ref() == Some(&entries),
            None => entries.is_empty(),
        };
        // The ledger does not notify a queue that its window has ended, so the wallet must ask.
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
            None => self
                .first_grant(budget, waiting)
                .saturating_add(self.wallet.evicted_total(self.ledger, budget)),
        };
        let window = account.map(|account| account.window().id);
        Some(GrantRequest { budget, window, places: entries, want, urgency })
    }

    /// Returns the size of a budget's first grant: the waiting requests, and more of their size unless they are
    /// large.
    fn first_grant(&self, budget: BudgetId, waiting: Amount) -> Amount {
        let each_max = self.ledger.budget(budget).map_or(waiting, |it| UsualSize::first_max(it.spec()));
        let usual = waiting.min(each_max.saturating_mul(self.queue.count_at(budget).into()));
        let extra = usual.saturating_mul(GRANT_REQUESTS_MIN - 1);
        let most = self.wallet.policy(budget, self.ledger).map_or(extra, |policy| policy.slack.max(usual));
        waiting.saturating_add(extra.min(most))
    }

    /// Returns whether the first entry's shortfall should have refilled by now.
    fn has_refilled(&self, bucket: &Budget, entries: &[QueueEntry], last_poll: Option<MonoTime>) -> bool {
        let now = self.ledger.time();
        let missing = entries.first().map(|entry| entry.need.saturating_sub(bucket.free_at(now)));
        let span = missing.and_then(|missing| bucket.refills_in(missing, now)).map(Duration::from);
        span.is_some_and(|span| self.is_past(span.max(REFILL_POLL_INTERVAL), last_poll))
    }

    /// Returns whether a request looks unservable, but no log entry since its arrival has confirmed that.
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

    /// Returns the entries to send: the servable requests that neither the local grant nor a designated grant
    /// covers. Last calls come first.
    fn entries(&self, account: Option<&Account>, budget: BudgetId) -> Vec<QueueEntry> {
        let is_designated =
            |request: &QueuedRequest| account.is_some_and(|account| account.is_designated(request.id));
        let entry = |(request, ahead): (&QueuedRequest, Amount)| QueueEntry {
            id: request.id,
            need: self.need(request, ahead),
            most: request.most(),
            is_last_call: request.is_last_call(self.now),
        };
        let mut entries: Vec<QueueEntry> = self
            .uncovered(account, budget)
            .filter(|(request, ahead)| self.is_servable(request, *ahead) && !is_designated(request))
            .map(entry)
            .collect();
        entries.sort_by_key(|entry| !entry.is_last_call);
        entries.truncate(QUEUE_ENTRIES_MAX);
        entries
    }

    /// Returns the queued requests that the local grant does not cover. The others wait only for the journal.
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

    /// Returns a request's maximum while it can still get that. After that, or at its last call, returns its
    /// minimum (I13).
    fn need(&self, request: &QueuedRequest, ahead: Amount) -> Amount {
        let may_get_most = || request.may_obtain(request.most(), ahead, self.ledger, self.now);
        let accepts_least = request.is_last_call(self.now) || !may_get_most();
        if accepts_least { request.least() } else { request.most() }
    }

    /// Returns whether the replica shows that a request can be served. Other requests are not sent, because a
    /// read barrier can confirm their denial without a log entry.
    fn is_servable(&self, request: &QueuedRequest, ahead: Amount) -> bool {
        is_servable(self.ledger, self.now)(request, ahead)
    }

    /// Returns whether a last call needs a recall round that is not already coming.
    fn urgency(&self, state: &mut SyncState, budget: BudgetId, entries: &[QueueEntry]) -> Urgency {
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
        let covers = |entry: &QueueEntry| {
            let proves_from = self.queue.get(entry.id).and_then(|request| request.proves_from);
            proves_from.is_some_and(|(_, from)| from <= round)
        };
        // A round that is already requested will cover any request that this one does not.
        if account.is_round_called() || last_calls.any(covers) { Urgency::CanWait } else { Urgency::Proof }
    }

    /// Returns whether this node has waited too long for `round` to complete. The first call for a round
    /// starts the timer.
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

/// Returns the usual request size that a first grant request suggests, or `None` for any other.
pub(super) fn assumed_size(ask: &GrantRequest, ledger: &Ledger) -> Option<Amount> {
    let waiting = ask.places.iter().fold(Amount::ZERO, |sum, entry| sum.saturating_add(entry.most));
    let each_max = ledger.budget(ask.budget).map_or(waiting, |it| UsualSize::first_max(it.spec()));
    (ask.window.is_none() && !ask.places.is_empty())
        .then(|| waiting.split(ask.places.len() as u64).min(each_max))
}
