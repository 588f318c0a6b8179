//! A node: a real wallet, a replica that lags, a journal that takes its time. What `gateway::funds` does with tasks is
//! done here with events, in the same order.

use crate::coverage_states::Reached;
use crate::harness::seed_campaign::Violation;
use crate::model::event_queue::Event;
use crate::model::node_state::Exchange;
use crate::model::request_state::{Request, State};
use crate::plans::plan_format::{RequestPlan, place_of};
use crate::simulation::node_ledger_calls::EXCHANGE_LIMIT_US;
use crate::simulation::world_state::World;
use quorate_domain::{Amount, BudgetId, PlaceId, WindowId};
use quorate_ledger::Command;
use quorate_wallet::{Cause, Refusal, Wallet};
use rand::RngExt;

const LOOK_EVERY_US: u64 = 500_000;
const LOOK_WHILE_WAITED_US: u64 = 50_000;

impl World {
    pub(crate) fn drain(&mut self, place: usize, for_us: u64) {
        if self.nodes[place].is_up {
            self.nodes[place].drains = Some(for_us);
            self.look(place);
        }
    }

    // What the treasurer does.

    /// Does whatever can be done now, and says when to look again.
    pub(crate) fn look(&mut self, place: usize) {
        self.touched.insert(place);
        let node = &self.nodes[place];
        if !node.is_up || node.is_paused {
            return;
        }
        for number in std::mem::take(&mut self.nodes[place].late) {
            self.settle(number);
        }
        let Some(wallet) = self.nodes[place].wallet.clone() else {
            self.open(place);
            return self.look_again(place, LOOK_WHILE_WAITED_US);
        };
        if wallet.is_fenced() && self.nodes[place].drains.is_none() {
            self.turn_everyone_away(place, &wallet);
            self.record_overruns(place, &wallet);
            if self.nodes[place].writing.is_some() {
                // The journal is read once it is written.
                return self.look_again(place, LOOK_WHILE_WAITED_US);
            }
            wallet.discard_tally();
            self.nodes[place].wallet = None;
            self.open(place);
            return self.look_again(place, LOOK_WHILE_WAITED_US);
        }
        self.flush(place, &wallet);
        self.serve(place, &wallet);
        let is_urgent = self.follow(place, &wallet);
        self.flush(place, &wallet);
        self.turn_away(place, &wallet);
        self.ask_whether_behind(place, &wallet);
        if self.nodes[place].drains.is_some() {
            self.drain_on(place, &wallet);
        }
        self.speak(place, &wallet, is_urgent);
        let next = if wallet.has_line() { LOOK_WHILE_WAITED_US } else { LOOK_EVERY_US };
        self.look_again(place, next);
    }

    fn look_again(&mut self, place: usize, after: u64) {
        let deadline = self.nodes[place].wallet.as_ref().and_then(|wallet| wallet.next_deadline());
        let deadline = deadline.map(|deadline| self.plan.clock(place).shows(deadline.micros()));
        let deadline = deadline.filter(|deadline| *deadline > self.now);
        let at = deadline.unwrap_or(u64::MAX).min(self.now + after);
        if self.nodes[place].looks_at.is_none_or(|known| at < known) {
            self.nodes[place].looks_at = Some(at);
            self.at(at, Event::Looks(place));
        }
    }

    fn flush(&mut self, place: usize, wallet: &Wallet) {
        self.flush_overspent(place, wallet);
        if self.nodes[place].writing.is_some() {
            return;
        }
        let marks = wallet.marks(self.mono(place));
        if marks.is_empty() {
            return;
        }
        if wallet.has_line() {
            self.coverage.reach(Reached::WaitedForJournal);
        }
        self.nodes[place].writing = Some(marks);
        let (life, delay) = (self.nodes[place].life, self.draw.random_range(1..=self.plan.timing.sync_us));
        self.after(delay, Event::Synced { node: place, life });
    }

    pub(crate) fn synced(&mut self, place: usize, life: u64) {
        let node = &mut self.nodes[place];
        if !node.is_up || node.life != life {
            return;
        }
        let (Some(marks), Some(wallet)) = (node.writing.take(), node.wallet.clone()) else { return };
        self.journals_written += 1;
        node.disk.write(marks.begun, &marks.written());
        let over = wallet.settled_windows();
        node.disk.forget(wallet.session(), &over);
        wallet.journalled(&marks, self.mono(place));
        self.tell_overruns(place);
        self.look(place);
    }

    fn serve(&mut self, place: usize, wallet: &Wallet) {
        for (id, reservation) in wallet.serve(self.mono(place)) {
            let Some(number) = self.nodes[place].tickets.remove(&id) else {
                reservation.cancel();
                continue;
            };
            self.coverage.reach(Reached::AdmittedInLine);
            self.runs(number, reservation);
        }
        if !wallet.held_in_line().is_empty() {
            self.coverage.reach(Reached::HeldWhileWaiting);
        }
    }

    fn follow(&mut self, place: usize, wallet: &Wallet) -> bool {
        let now = self.mono(place);
        let node = &self.nodes[place];
        let is_urgent = wallet.follow(&node.replica, now);
        let budgets = node.replica.central().iter();
        let granted_to_nobody = budgets.filter_map(|budget| wallet.account(*budget)).any(|account| {
            let shown = node.replica.budget(account.budget()).and_then(|it| it.account(account.window().id));
            let holding = shown.filter(|it| it.is_central()).and_then(|it| it.holding(wallet.session()));
            holding.is_some_and(|it| it.served.keys().any(|id| !node.tickets.contains_key(id)))
        });
        if granted_to_nobody {
            self.coverage.reach(Reached::GrantedToNobody);
        }
        is_urgent
    }

    fn turn_away(&mut self, place: usize, wallet: &Wallet) {
        let node = &self.nodes[place];
        let refused = wallet.turn_away(&node.replica, node.as_of, self.mono(place));
        if !refused.is_empty() {
            self.sample();
        }
        refused.iter().for_each(|(id, refusal)| self.check_hope(place, *id, refusal));
        for (id, refusal) in refused {
            if refusal == Refusal::Unavailable {
                self.check_reach(place, id);
            }
            self.refuse(place, wallet, id, &refusal);
        }
    }

    /// L2: nobody is told that the ledger is out of reach by a node that reaches it, whatever becomes of the others.
    fn check_reach(&mut self, place: usize, id: PlaceId) {
        let node = &self.nodes[place];
        let Some(number) = node.tickets.get(&id) else { return };
        let free_since = node.free_since.max(self.log.leads_since);
        let is_free = self.log.has_leader && !node.is_deaf && !node.is_mute && self.plan.timing.is_reliable();
        if is_free && free_since + EXCHANGE_LIMIT_US <= self.plan.requests[*number].at_us {
            let what = format!("request {number} is told that the ledger is out of reach, and it is not");
            self.violation.get_or_insert(Violation { id: "L2".to_owned(), what });
        }
    }

    fn turn_everyone_away(&mut self, place: usize, wallet: &Wallet) {
        let ids: Vec<PlaceId> = self.nodes[place].tickets.keys().copied().collect();
        for id in ids {
            self.refuse(place, wallet, id, &Refusal::Unavailable);
        }
    }

    fn refuse(&mut self, place: usize, wallet: &Wallet, id: PlaceId, refusal: &Refusal) {
        wallet.leave(id);
        let Some(number) = self.nodes[place].tickets.remove(&id) else { return };
        self.tell(|| format!("request {number} is refused: {refusal:?}"));
        match refusal {
            Refusal::Unavailable => {
                self.coverage.reach(Reached::Unavailable);
                self.requests[number].state = State::Failed;
            }
            Refusal::Denied { budget, need, cause, doubtful, .. } => {
                self.requests[number].state = State::Denied;
                self.coverage.reach(match cause {
                    Cause::TooBig => Reached::DeniedTooBig,
                    Cause::Spent => Reached::DeniedSpent,
                    Cause::Held if doubtful.is_zero() => Reached::DeniedHeld,
                    Cause::Held => Reached::DeniedUnanswered,
                    Cause::InDoubt => Reached::DeniedInDoubt,
                });
                self.check_denial(number, *budget, *need, *doubtful);
            }
        }
    }

    /// G2: at an instant while the request waited, less was unreserved than it needs, but for what is in doubt.
    fn check_denial(&mut self, number: usize, budget: BudgetId, need: Amount, doubtful: Amount) {
        let place = place_of(budget);
        let Some(least) = self.requests[number].least(place) else { return };
        if least >= i128::from(need.get()) + i128::from(doubtful.get()) {
            let what = format!(
                "request {number} needs {need} of budget {budget}; never less than {least} was unreserved"
            );
            self.violation.get_or_insert(Violation { id: "G2".to_owned(), what });
        }
    }

    fn ask_whether_behind(&mut self, place: usize, wallet: &Wallet) {
        let node = &self.nodes[place];
        let can_ask = !node.is_mute && !node.is_deaf && self.log.has_leader && node.barrier.is_none();
        if !can_ask || !wallet.needs_barrier(&node.replica, self.mono(place)) {
            return;
        }
        let (life, upto) = (node.life, self.log.entries.len());
        self.nodes[place].barrier = Some(self.mono(place));
        let delay = self.message_delay() + self.message_delay();
        self.after(delay, Event::Barrier { node: place, life, upto });
    }

    pub(crate) fn barrier(&mut self, place: usize, life: u64, upto: usize) {
        if !self.nodes[place].is_up || self.nodes[place].life != life {
            return;
        }
        self.catch_up(place, upto);
        let node = &mut self.nodes[place];
        node.as_of = node.barrier.take();
        self.look(place);
    }

    pub(crate) fn applies(&mut self, place: usize, life: u64, upto: usize) {
        let node = &self.nodes[place];
        if node.is_up && node.life == life && !node.is_deaf && node.applied < upto {
            self.catch_up(place, upto);
            self.look(place);
        }
    }

    pub(crate) fn catch_up(&mut self, place: usize, upto: usize) {
        let node = &mut self.nodes[place];
        while node.applied < upto {
            let (at, command) = self.log.entries[node.applied].clone();
            node.replica.apply(at, command);
            node.applied += 1;
        }
    }

    /// The replica is replaced by what the leader has: it sees none of the entries between.
    pub(crate) fn install_snapshot(&mut self, place: usize) {
        let node = &mut self.nodes[place];
        if !node.is_up || node.is_deaf {
            return;
        }
        node.replica = self.log.ledger.clone();
        node.applied = self.log.entries.len();
        let known = |budget, window| {
            let accounts = node.wallet.iter().flat_map(|wallet| wallet.accounts());
            let mut of_it = accounts.filter(|it| (it.budget(), it.window().id) == (budget, window));
            of_it.next().map_or(Amount::ZERO, |account| account.granted())
        };
        let session = node.session();
        let holds = session.and_then(|session| node.replica.session(session)).map(|life| &life.holds);
        let is_news = |(budget, window): &(BudgetId, WindowId)| {
            let account = node.replica.budget(*budget).and_then(|it| it.account(*window));
            let holding = account.and_then(|it| it.holding(session?));
            holding.is_some_and(|it| it.granted > known(*budget, *window))
        };
        if holds.into_iter().flatten().any(is_news) {
            self.coverage.reach(Reached::SnapshotMidGrant);
        }
        self.look(place);
    }

    // Leaving in order.

    fn drain_on(&mut self, place: usize, wallet: &Wallet) {
        self.turn_everyone_away(place, wallet);
        let runs_here = |(plan, request): (&RequestPlan, &Request)| {
            plan.node == place && request.reservation.is_some() && request.state == State::Runs
        };
        let is_idle = !self.plan.requests.iter().zip(&self.requests).any(runs_here);
        if !is_idle {
            return;
        }
        wallet.drain();
        wallet.give_back_all();
        let is_quiet = self.nodes[place].exchange.is_none() && wallet.is_at_rest();
        if is_quiet {
            let command = Command::CloseSession { session: wallet.session() };
            self.send(place, Exchange::Closing, &command);
        }
    }

    pub(crate) fn leave_in_order(&mut self, place: usize) {
        self.coverage.reach(Reached::Drained);
        let for_us = self.nodes[place].drains.unwrap_or(0);
        self.end_life(place);
        self.after(for_us, Event::Returns(place));
    }
}
