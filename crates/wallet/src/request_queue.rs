//! This node's queue of requests that wait for budget. Each budget serves them in order of arrival (L3).
//!
//! A request reserves its budgets one at a time, from the narrowest to the widest, and keeps its reservations
//! while it waits for the next. All requests use the same order, so they cannot deadlock. A request that
//! leaves releases everything, so it ends up with all of its budgets or none (I7).

use crate::reservation::Part;
use crate::{Account, Charge, Need, Reservation};
use quorate_domain::{Amount, BudgetId, MonoTime, PlaceId, Round, Span, WindowId};
use quorate_ledger::{Availability, Ledger, WaitLimit};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A queued request.
#[derive(Debug)]
pub(crate) struct QueuedRequest {
    pub(crate) id: PlaceId,
    budgets: Arc<[Charge]>,
    need: Need,
    /// The index in `budgets` of the budget that it is waiting for.
    at: usize,
    taken: Reservation,
    /// The time at which it began to wait for that budget.
    at_since: MonoTime,
    /// The time of its arrival. A denial must rest on a later instant (G2).
    pub(crate) since: MonoTime,
    /// The end of its wait timeout.
    pub(crate) deadline: MonoTime,
    /// The first recall round of that budget that can justify a denial.
    pub(crate) proves_from: Option<(WindowId, Round)>,
    /// The time of the first response for that budget to a message sent after the request arrived.
    pub(crate) synced_at: Option<MonoTime>,
}

impl QueuedRequest {
    pub(crate) fn new(
        id: PlaceId,
        budgets: Arc<[Charge]>,
        need: Need,
        since: MonoTime,
        deadline: MonoTime,
    ) -> Self {
        let taken = Reservation::new(Vec::with_capacity(budgets.len()));
        Self {
            id,
            budgets,
            need,
            at: 0,
            taken,
            at_since: since,
            since,
            deadline,
            proves_from: None,
            synced_at: None,
        }
    }

    /// Returns the budget that it is waiting for, or `None` once it has reserved them all.
    pub(crate) fn waits_at(&self) -> Option<Charge> {
        self.budgets.get(self.at).copied()
    }

    pub(crate) fn is_at(&self, budget: BudgetId) -> bool {
        self.waits_at().is_some_and(|charge| charge.budget == budget)
    }

    /// Returns the amount that it takes from that budget if enough is available.
    pub(crate) fn most(&self) -> Amount {
        self.waits_at().map_or(Amount::ZERO, |charge| self.need.most_of(charge))
    }

    /// Returns the least that it accepts from that budget.
    pub(crate) fn least(&self) -> Amount {
        self.waits_at().map_or(Amount::ZERO, |charge| self.need.least_of(charge))
    }

    /// Returns whether its wait timeout has expired, so that it must be served or rejected now.
    pub(crate) fn is_last_call(&self, now: MonoTime) -> bool {
        now >= self.deadline
    }

    /// Returns the time for which it can count on a refill. That is its whole wait timeout, measured from any
    /// instant after its arrival, and zero at its last call.
    pub(crate) fn wait_limit(&self, ahead: Amount, now: MonoTime) -> WaitLimit {
        let all = || Span::of(self.deadline.since(self.since));
        WaitLimit { within: if self.is_last_call(now) { Span::default() } else { all() }, ahead }
    }

    /// Returns whether the replica shows that it may still get `amount`, after the `ahead` that earlier
    /// requests need.
    pub(crate) fn may_obtain(&self, amount: Amount, ahead: Amount, ledger: &Ledger, now: MonoTime) -> bool {
        let Some(charge) = self.waits_at() else { return true };
        match ledger.availability(charge.budget, amount, self.wait_limit(ahead, now), None) {
            Some((Availability::TooBig | Availability::Spent | Availability::InDoubt, _)) => false,
            Some((Availability::Held { .. } | Availability::Open, _)) | None => true,
        }
    }

    /// Returns the start of its last call at the current budget. A request that reaches a budget after its
    /// deadline still gets the full time for a proof.
    pub(crate) fn last_call_start(&self) -> MonoTime {
        self.deadline.max(self.at_since)
    }

    /// Adds a reservation from the current budget, and moves on to the next.
    pub(crate) fn took(&mut self, account: Arc<Account>, charge: Charge, amount: Amount, now: MonoTime) {
        self.taken.push(Part::new(account, charge, amount, &self.need));
        self.pass(now);
    }

    /// Moves on to the next budget.
    pub(crate) fn pass(&mut self, now: MonoTime) {
        self.at += 1;
        self.at_since = now;
        self.proves_from = None;
        self.synced_at = None;
    }

    /// Returns the reservations that it has so far.
    pub(crate) const fn taken(&self) -> &Reservation {
        &self.taken
    }

    pub(crate) fn into_reservation(self) -> Reservation {
        self.taken
    }
}

/// The queued requests, oldest first.
#[derive(Debug, Default)]
pub(crate) struct RequestQueue {
    last: u64,
    pub(crate) requests: Vec<QueuedRequest>,
}

impl RequestQueue {
    pub(crate) fn next_id(&mut self) -> PlaceId {
        self.last += 1;
        PlaceId::new(self.last)
    }

    pub(crate) fn at(&self, budget: BudgetId) -> impl Iterator<Item = &QueuedRequest> {
        self.requests.iter().filter(move |request| request.is_at(budget))
    }

    /// Returns each request with the sum of the minimums of those ahead of it at its budget. A request that
    /// fails `is_servable` is about to be denied, so it adds nothing to the sum (G2).
    pub(crate) fn in_order(
        &self,
        is_servable: impl Fn(&QueuedRequest, Amount) -> bool,
    ) -> impl Iterator<Item = (&QueuedRequest, Amount)> {
        with_amount_ahead(self.requests.iter(), is_servable)
    }

    /// Like `in_order`, for one budget.
    pub(crate) fn in_order_at(
        &self,
        budget: BudgetId,
        is_servable: impl Fn(&QueuedRequest, Amount) -> bool,
    ) -> impl Iterator<Item = (&QueuedRequest, Amount)> {
        with_amount_ahead(self.at(budget), is_servable)
    }

    /// Returns the sum of the maximums of the requests queued for a budget.
    pub(crate) fn sum_at(&self, budget: BudgetId) -> Amount {
        self.at(budget).fold(Amount::ZERO, |sum, request| sum.saturating_add(request.most()))
    }

    pub(crate) fn count_at(&self, budget: BudgetId) -> u32 {
        u32::try_from(self.at(budget).count()).unwrap_or(u32::MAX)
    }

    /// Returns the budgets that have queued requests.
    pub(crate) fn budgets(&self) -> BTreeSet<BudgetId> {
        self.requests.iter().filter_map(|request| request.waits_at().map(|charge| charge.budget)).collect()
    }

    pub(crate) fn remove(&mut self, id: PlaceId) -> Option<QueuedRequest> {
        let index = self.requests.binary_search_by_key(&id, |request| request.id).ok()?;
        Some(self.requests.remove(index))
    }

    pub(crate) fn get(&self, id: PlaceId) -> Option<&QueuedRequest> {
        self.requests.get(self.requests.binary_search_by_key(&id, |request| request.id).ok()?)
    }

    pub(crate) fn waits_at(&self, id: PlaceId, budget: BudgetId) -> bool {
        self.get(id).is_some_and(|request| request.is_at(budget))
    }
}

fn with_amount_ahead<'a>(
    requests: impl Iterator<Item = &'a QueuedRequest>,
    is_servable: impl Fn(&QueuedRequest, Amount) -> bool,
) -> impl Iterator<Item = (&'a QueuedRequest, Amount)> {
    let mut sums: BTreeMap<BudgetId, Amount> = BTreeMap::new();
    requests.map(move |request| {
        let Some(charge) = request.waits_at() else { return (request, Amount::ZERO) };
        let sum = sums.entry(charge.budget).or_default();
        let ahead = *sum;
        if is_servable(request, ahead) {
            *sum = ahead.saturating_add(request.least());
        }
        (request, ahead)
    })
}
