//! Queues the requests that could not reserve at once, and serves them in order of arrival (L3).

use crate::request_queue::{QueuedRequest, RequestQueue};
use crate::{Account, Charge, Need, Reservation, Wallet};
use quorate_domain::{Amount, BudgetId, MonoTime, PlaceId, WindowId};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl Wallet {
    /// Queues a request until [`Wallet::serve`] or [`Wallet::reject_queued`] returns it. After `deadline`,
    /// one of them does so as soon as the outcome is known (L2).
    pub fn queue(
        &self,
        budgets: Arc<[Charge]>,
        need: impl Into<Need>,
        now: MonoTime,
        deadline: MonoTime,
    ) -> PlaceId {
        let mut queue = self.queue.lock();
        let id = queue.next_id();
        let first = budgets.first().map(|charge| charge.budget);
        queue.requests.push(QueuedRequest::new(id, budgets, need.into(), now, deadline));
        first.inspect(|budget| self.set_waiting(&queue, *budget));
        id
    }

    /// Removes a rejected or cancelled request from the queue, and releases its reservations. Returns `false`
    /// if it had already left.
    pub fn leave(&self, id: PlaceId) -> bool {
        let mut queue = self.queue.lock();
        let Some(request) = queue.remove(id) else { return false };
        if let Some(charge) = request.waits_at() {
            self.accounts_for_queue(charge.budget).for_each(|account| account.release_designated(id));
            self.set_waiting(&queue, charge.budget);
        }
        drop(queue);
        request.into_reservation().cancel();
        true
    }

    /// Returns the budget that a queued request is waiting for. Returns `None` if it has a designated grant
    /// and awaits only the journal, or if it has left.
    #[must_use]
    pub fn awaited_budget(&self, id: PlaceId) -> Option<BudgetId> {
        let queue = self.queue.lock();
        let budget = queue.get(id)?.waits_at()?.budget;
        let is_granted = self.accounts_for_queue(budget).any(|account| account.is_designated(id));
        (!is_granted).then_some(budget)
    }

    /// Returns the amounts that queued requests have already reserved, or that are designated for them.
    #[must_use]
    pub fn held_by_queue(&self) -> Vec<(BudgetId, WindowId, Amount)> {
        let queue = self.queue.lock();
        let designated = |request: &QueuedRequest| {
            self.accounts_for_queue(request.waits_at()?.budget).find_map(|account| {
                Some((account.budget(), account.window().id, account.designated(request.id)?))
            })
        };
        let taken = queue.requests.iter().flat_map(|request| request.taken().taken());
        taken.chain(queue.requests.iter().filter_map(designated)).collect()
    }

    /// Returns the number of queued requests.
    #[must_use]
    pub fn queue_len(&self) -> usize {
        self.queue.lock().requests.len()
    }

    /// Returns whether any request is queued.
    #[must_use]
    pub fn has_queued(&self) -> bool {
        !self.queue.lock().requests.is_empty()
    }

    /// Reserves for the queued requests, in order of arrival at each budget. Removes and returns those that
    /// now have all of their budgets.
    pub fn serve(&self, now: MonoTime) -> Vec<(PlaceId, Reservation)> {
        if !self.is_open() {
            return Vec::new();
        }
        let mut queue = self.queue.lock();
        let mut touched = queue.budgets();
        let mut blocked = BTreeSet::new();
        for request in &mut queue.requests {
            let before = request.waits_at();
            while let Some(charge) = request.waits_at()
                && self.reserve_queued(request, charge, &mut blocked, now)
            {}
            if request.waits_at().is_some_and(|charge| Some(charge) != before) {
                self.has_advanced.store(true, Ordering::Release);
            }
        }
        let (served, left) = std::mem::take(&mut queue.requests)
            .into_iter()
            .partition(|request: &QueuedRequest| request.waits_at().is_none());
        queue.requests = left;
        touched.append(&mut queue.budgets());
        touched.into_iter().for_each(|budget| self.set_waiting(&queue, budget));
        drop(queue);
        let served = Vec::into_iter(served).map(|request| (request.id, request.into_reservation()));
        served.inspect(|(_, reservation)| reservation.update_tally()).collect()
    }

    /// Reserves one budget for a queued request. During a recall, the ledger's designations decide the order.
    fn reserve_queued(
        &self,
        request: &mut QueuedRequest,
        charge: Charge,
        blocked: &mut BTreeSet<BudgetId>,
        now: MonoTime,
    ) -> bool {
        let account = self.account(charge.budget);
        let is_next = |account: &Arc<Account>| account.is_recalled() || !blocked.contains(&charge.budget);
        let take = |account: Arc<Account>| {
            let amount = account.reserve_queued(request.id, request.most(), now)?;
            Some((account, amount))
        };
        let Some((account, amount)) = account.filter(is_next).and_then(take) else {
            blocked.insert(charge.budget);
            return false;
        };
        self.notify_workers(&account);
        request.took(account, charge, amount, now);
        true
    }

    /// Lets queued requests skip a budget that the local replica has deleted.
    pub(crate) fn skip_budget(&self, budget: BudgetId, now: MonoTime) {
        for request in self.queue.lock().requests.iter_mut().filter(|request| request.is_at(budget)) {
            request.pass(now);
            self.has_advanced.store(true, Ordering::Release);
        }
    }

    fn set_waiting(&self, queue: &RequestQueue, budget: BudgetId) {
        if let Some(account) = self.account(budget) {
            account.set_waiting(queue.count_at(budget));
        }
    }
}
