//! Queues the requests that could not reserve at once, and serves them in order of arrival (L3).

use crate::request_queue::{QueuedRequest, RequestQueue};
use crate::{Account, Charge, Need, Reservation, Wallet};
use quorate_domain::{Amount, BudgetId, MonoTime, PlaceId, WindowId};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl Wallet {
    /// Puts a request in line, until it is served ([`Wallet::serve`]) or turned away ([`Wallet::reject_queued`]). After
    /// `deadline` it is one or the other as soon as that can be known.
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

    /// Takes a request out of the line: it was turned away, or gave up. What it had goes back. `false` if it had left
    /// already.
    pub fn leave(&self, id: PlaceId) -> bool {
        let mut queue = self.queue.lock();
        let Some(request) = queue.remove(id) else { return false };
        if let Some(charge) = request.waits_at() {
            self.accounts_for_queue(charge.budget).for_each(|account| account.release_designated(id));
            self.set_waiting(&queue, charge.budget);
        }
        request.into_reservation().cancel();
        true
    }

    /// The budget at which a request in line waits for the ledger; `None` if it waits for the journal alone, or left.
    #[must_use]
    pub fn awaited_budget(&self, id: PlaceId) -> Option<BudgetId> {
        let queue = self.queue.lock();
        let budget = queue.get(id)?.waits_at()?.budget;
        let is_granted = self.accounts_for_queue(budget).any(|account| account.is_designated(id));
        (!is_granted).then_some(budget)
    }

    /// What requests in line have already, or were granted by name, while they wait for more.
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

    /// How many requests are in line.
    #[must_use]
    pub fn queue_len(&self) -> usize {
        self.queue.lock().requests.len()
    }

    /// Whether anybody waits.
    #[must_use]
    pub fn has_queued(&self) -> bool {
        !self.queue.lock().requests.is_empty()
    }

    /// Serves whoever can be served, first come first served at each budget.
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
        let served = Vec::into_iter(served).map(|request| (request.id, request.into_reservation()));
        served.inspect(|(_, reservation)| reservation.update_tally()).collect()
    }

    /// Takes one budget for a request. In a closed account only the ledger says whose turn it is.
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

    /// The budget is gone, as this node's replica shows it too: whoever waits for it goes on without it.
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
