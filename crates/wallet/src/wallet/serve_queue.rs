//! Queues the requests that could not reserve at once, and serves them in order of arrival (L3).

use crate::request_queue::{Line, Ticket};
use crate::{Account, Charge, Need, Reservation, Wallet};
use quorate_domain::{Amount, BudgetId, MonoTime, PlaceId, WindowId};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl Wallet {
    /// Puts a request in line, until it is served ([`Wallet::serve`]) or turned away ([`Wallet::turn_away`]). After
    /// `deadline` it is one or the other as soon as that can be known.
    pub fn queue(
        &self,
        path: Arc<[Charge]>,
        asks: impl Into<Need>,
        now: MonoTime,
        deadline: MonoTime,
    ) -> PlaceId {
        let mut line = self.line.lock();
        let id = line.next_id();
        let first = path.first().map(|charge| charge.budget);
        line.tickets.push(Ticket::new(id, path, asks.into(), now, deadline));
        first.inspect(|budget| self.set_waiting(&line, *budget));
        id
    }

    /// Takes a request out of the line: it was turned away, or gave up. What it had goes back. `false` if it had left
    /// already.
    pub fn leave(&self, id: PlaceId) -> bool {
        let mut line = self.line.lock();
        let Some(ticket) = line.remove(id) else { return false };
        if let Some(charge) = ticket.waits_at() {
            self.accounts_for_line(charge.budget).for_each(|account| account.gave_up(id));
            self.set_waiting(&line, charge.budget);
        }
        ticket.into_reservation().cancel();
        true
    }

    /// The budget at which a request in line waits for the ledger; `None` if it waits for the journal alone, or left.
    #[must_use]
    pub fn lacks(&self, id: PlaceId) -> Option<BudgetId> {
        let line = self.line.lock();
        let budget = line.get(id)?.waits_at()?.budget;
        let is_granted = self.accounts_for_line(budget).any(|account| account.is_designated(id));
        (!is_granted).then_some(budget)
    }

    /// What requests in line have already, or were granted by name, while they wait for more.
    #[must_use]
    pub fn held_in_line(&self) -> Vec<(BudgetId, WindowId, Amount)> {
        let line = self.line.lock();
        let designated = |ticket: &Ticket| {
            self.accounts_for_line(ticket.waits_at()?.budget).find_map(|account| {
                Some((account.budget(), account.window().id, account.designated(ticket.id)?))
            })
        };
        let taken = line.tickets.iter().flat_map(|ticket| ticket.taken().taken());
        taken.chain(line.tickets.iter().filter_map(designated)).collect()
    }

    /// How many requests are in line.
    #[must_use]
    pub fn line_length(&self) -> usize {
        self.line.lock().tickets.len()
    }

    /// Whether anybody waits.
    #[must_use]
    pub fn has_line(&self) -> bool {
        !self.line.lock().tickets.is_empty()
    }

    /// Serves whoever can be served, first come first served at each budget.
    pub fn serve(&self, now: MonoTime) -> Vec<(PlaceId, Reservation)> {
        if !self.is_open() {
            return Vec::new();
        }
        let mut line = self.line.lock();
        let mut touched = line.budgets();
        let mut held_up = BTreeSet::new();
        for ticket in &mut line.tickets {
            let before = ticket.waits_at();
            while let Some(charge) = ticket.waits_at()
                && self.take_in_turn(ticket, charge, &mut held_up, now)
            {}
            if ticket.waits_at().is_some_and(|charge| Some(charge) != before) {
                self.has_advanced.store(true, Ordering::Release);
            }
        }
        let (served, left) = std::mem::take(&mut line.tickets)
            .into_iter()
            .partition(|ticket: &Ticket| ticket.waits_at().is_none());
        line.tickets = left;
        touched.append(&mut line.budgets());
        touched.into_iter().for_each(|budget| self.set_waiting(&line, budget));
        let served = Vec::into_iter(served).map(|ticket| (ticket.id, ticket.into_reservation()));
        served.inspect(|(_, reservation)| reservation.update_tally()).collect()
    }

    /// Takes one budget for a request. In a closed account only the ledger says whose turn it is.
    fn take_in_turn(
        &self,
        ticket: &mut Ticket,
        charge: Charge,
        held_up: &mut BTreeSet<BudgetId>,
        now: MonoTime,
    ) -> bool {
        let account = self.account(charge.budget);
        let is_next = |account: &Arc<Account>| account.is_closed() || !held_up.contains(&charge.budget);
        let take = |account: Arc<Account>| {
            let amount = account.take_in_turn(ticket.id, ticket.most(), now)?;
            Some((account, amount))
        };
        let Some((account, amount)) = account.filter(is_next).and_then(take) else {
            held_up.insert(charge.budget);
            return false;
        };
        self.call_for_attention(&account);
        ticket.took(account, charge, amount, now);
        true
    }

    /// The budget is gone, as this node's replica shows it too: whoever waits for it goes on without it.
    pub(crate) fn let_pass(&self, budget: BudgetId, now: MonoTime) {
        for ticket in self.line.lock().tickets.iter_mut().filter(|ticket| ticket.is_at(budget)) {
            ticket.pass(now);
            self.has_advanced.store(true, Ordering::Release);
        }
    }

    fn set_waiting(&self, line: &Line, budget: BudgetId) {
        if let Some(account) = self.account(budget) {
            account.set_waiting(line.count_at(budget));
        }
    }
}
