//! A node's background work: journal writes, serving and rejecting queued requests, and draining.
//!
//! This models `FundsWorker::run` of `quorate-gateway-funds` by hand, with events instead of tasks. Each step
//! names the function of that crate that it imitates, and must be kept in line with it. Only the cluster
//! simulator runs the real code.

use crate::harness::seed_campaign::Violation;
use crate::node_and_request_state::event_queue::Event;
use crate::node_and_request_state::node_state::LedgerCall;
use crate::node_and_request_state::request_state::{Request, State};
use crate::plans::plan_format::{RequestPlan, budget_index};
use crate::simulation::delegation::apply_entry;
use crate::simulation::node_ledger_calls::CALL_TIMEOUT_US;
use crate::simulation::world_state::World;
use crate::states_a_campaign_must_reach::Reached;
use quorate_domain::{Amount, BudgetId, PlaceId, WindowId};
use quorate_ledger::Command;
use quorate_wallet::{Cause, Refusal, Wallet};
use rand::RngExt;

const IDLE_INTERVAL_US: u64 = 500_000;
const QUEUE_CHECK_INTERVAL_US: u64 = 50_000;

impl World {
    /// Begins a graceful shutdown. Imitates cancelling the `stop` token of `FundsWorker::run`.
    pub(crate) fn drain(&mut self, index: usize, for_us: u64) {
        if self.nodes[index].is_up {
            self.nodes[index].drain_downtime_us = Some(for_us);
            self.run_worker(index);
        }
    }

    /// Does all work that is possible now, and schedules the next pass. Imitates one iteration each of
    /// `journal_writer::run` and `ledger_sync::run`, which a real node runs concurrently.
    pub(crate) fn run_worker(&mut self, index: usize) {
        self.touched.insert(index);
        let node = &self.nodes[index];
        if !node.is_up || node.is_paused {
            return;
        }
        for number in std::mem::take(&mut self.nodes[index].billed_while_paused) {
            self.settle(number);
        }
        let Some(wallet) = self.nodes[index].wallet.clone() else {
            self.open_session(index);
            return self.schedule_worker(index, QUEUE_CHECK_INTERVAL_US);
        };
        self.finish_direct_calls(index, &wallet);
        if wallet.is_fenced() && self.nodes[index].drain_downtime_us.is_none() {
            self.reject_all(index, &wallet);
            self.record_overruns(index, &wallet);
            if self.nodes[index].writing.is_some() {
                // Wait for the pending write before reading the journal, as `session_open::open` does.
                return self.schedule_worker(index, QUEUE_CHECK_INTERVAL_US);
            }
            wallet.discard_tally();
            self.nodes[index].wallet = None;
            self.open_session(index);
            return self.schedule_worker(index, QUEUE_CHECK_INTERVAL_US);
        }
        self.flush(index, &wallet);
        self.serve(index, &wallet);
        let is_urgent = self.follow_replica(index, &wallet);
        self.flush(index, &wallet);
        self.reject_queued(index, &wallet);
        self.request_barrier(index, &wallet);
        if self.nodes[index].drain_downtime_us.is_some() {
            self.continue_drain(index, &wallet);
        }
        self.send_sync(index, &wallet, is_urgent);
        self.send_direct(index, Vec::new());
        let next = if wallet.has_queued() { QUEUE_CHECK_INTERVAL_US } else { IDLE_INTERVAL_US };
        self.schedule_worker(index, next);
    }

    /// Schedules a pass at the next queue deadline, or within `after`. Imitates `ledger_sync::next_check_in`.
    fn schedule_worker(&mut self, index: usize, after: u64) {
        let deadline = self.nodes[index].wallet.as_ref().and_then(|wallet| wallet.next_deadline());
        let deadline = deadline.map(|deadline| self.plan.clock(index).true_time(deadline.micros()));
        let deadline = deadline.filter(|deadline| *deadline > self.now);
        let at = deadline.unwrap_or(u64::MAX).min(self.now + after);
        if self.nodes[index].wakes_at.is_none_or(|known| at < known) {
            self.nodes[index].wakes_at = Some(at);
            self.at(at, Event::WorkerWakes(index));
        }
    }

    /// Starts a journal write, if marks are pending. Imitates `journal_writer::flush` up to its write.
    fn flush(&mut self, index: usize, wallet: &Wallet) {
        self.flush_overspent(index, wallet);
        if self.nodes[index].writing.is_some() {
            return;
        }
        let marks = wallet.marks(self.mono(index));
        if marks.is_empty() {
            return self.nodes[index].disk.forget(wallet.session(), &wallet.settled_windows());
        }
        self.coverage.reach_if(wallet.has_queued(), Reached::WaitedForJournal);
        self.nodes[index].writing = Some(marks);
        let (boot, delay) = (self.nodes[index].boot, self.rng.random_range(1..=self.plan.timing.sync_us));
        self.after(delay, Event::JournalSynced { node: index, boot });
    }

    /// Completes a journal write. Imitates the rest of `journal_writer::flush`.
    pub(crate) fn on_journal_synced(&mut self, index: usize, boot: u64) {
        let node = &mut self.nodes[index];
        if !node.is_up || node.boot != boot {
            return;
        }
        let (Some(marks), Some(wallet)) = (node.writing.take(), node.wallet.clone()) else { return };
        self.journals_written += 1;
        node.disk.write(marks.begun, &marks.written());
        wallet.journalled(&marks, self.mono(index));
        self.nodes[index].disk.forget(wallet.session(), &wallet.settled_windows());
        self.finish_durable_overruns(index);
        self.run_worker(index);
    }

    /// Sends the queued requests that the wallet can now serve. Imitates `Waiters::serve`.
    fn serve(&mut self, index: usize, wallet: &Wallet) {
        for (id, reservation) in wallet.serve(self.mono(index)) {
            let Some(number) = self.nodes[index].queued.remove(&id) else {
                reservation.cancel();
                continue;
            };
            if self.plan.has_delegation() && !self.knows_budgets(number) {
                // The gateway checks the key again, in `BudgetQueue::wait`.
                self.log_story(|| format!("request {number} leaves the queue after its key has ended"));
                self.requests[number].state = State::Failed;
                reservation.cancel();
                continue;
            }
            self.coverage.reach(Reached::AdmittedInLine);
            self.dispatch(number, reservation);
        }
        self.coverage.reach_if(!wallet.held_by_queue().is_empty(), Reached::HeldWhileWaiting);
    }

    /// Updates the wallet from the replica, and returns whether a sync is due at once. Imitates
    /// `ledger_sync::follow`.
    fn follow_replica(&mut self, index: usize, wallet: &Wallet) -> bool {
        let now = self.mono(index);
        let node = &self.nodes[index];
        let is_urgent = wallet.follow(&node.replica, now);
        let budgets = node.replica.central().iter();
        let has_orphan_grant = budgets.filter_map(|budget| wallet.account(*budget)).any(|account| {
            let shown = node.replica.budget(account.budget()).and_then(|it| it.account(account.window().id));
            let holding = shown.filter(|it| it.is_central()).and_then(|it| it.holding(wallet.session()));
            holding.is_some_and(|it| it.served.keys().any(|id| !node.queued.contains_key(id)))
        });
        self.coverage.reach_if(has_orphan_grant, Reached::GrantedToNobody);
        is_urgent
    }

    /// Rejects the requests that the wallet has decided against. Imitates `ledger_sync::reject_queued`.
    fn reject_queued(&mut self, index: usize, wallet: &Wallet) {
        let node = &self.nodes[index];
        let rejected = wallet.reject_queued(&node.replica, node.as_of, self.mono(index));
        if !rejected.is_empty() {
            self.sample_unreserved();
        }
        rejected.iter().for_each(|(id, refusal)| self.check_early_denial(index, *id, refusal));
        for (id, refusal) in rejected {
            if refusal == Refusal::Unavailable {
                self.check_unavailable(index, id);
            }
            self.reject(index, wallet, id, &refusal);
        }
    }

    /// Checks that a node that can reach the ledger does not report it as unreachable, whatever happens to
    /// other nodes (L2).
    fn check_unavailable(&mut self, index: usize, id: PlaceId) {
        let node = &self.nodes[index];
        let Some(number) = node.queued.get(&id) else { return };
        let connected_since = node.connected_since.max(self.log.leads_since);
        let is_reachable = !self.is_cut_off(index) && self.plan.timing.is_reliable();
        if is_reachable && connected_since + CALL_TIMEOUT_US <= self.plan.requests[*number].at_us {
            let what = format!("request {number} was rejected as unavailable, but the ledger is reachable");
            self.violation.get_or_insert(Violation { id: "L2".to_owned(), what });
        }
    }

    /// Rejects all queued requests of a session that is ending. Imitates `Waiters::reject_all`.
    fn reject_all(&mut self, index: usize, wallet: &Wallet) {
        let ids: Vec<PlaceId> = self.nodes[index].queued.keys().copied().collect();
        for id in ids {
            self.reject(index, wallet, id, &Refusal::Unavailable);
        }
    }

    /// Rejects one queued request, and checks the denial. Imitates `Waiters::reject`.
    fn reject(&mut self, index: usize, wallet: &Wallet, id: PlaceId, refusal: &Refusal) {
        wallet.leave(id);
        let Some(number) = self.nodes[index].queued.remove(&id) else { return };
        self.log_story(|| format!("request {number} is rejected: {refusal:?}"));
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

    /// Checks G2: at some instant while the request waited, less was unreserved than it needs, apart from the
    /// amount in doubt.
    fn check_denial(&mut self, number: usize, budget: BudgetId, need: Amount, doubtful: Amount) {
        let index = budget_index(budget);
        let Some(least) = self.requests[number].least(index) else { return };
        if least >= i128::from(need.get()) + i128::from(doubtful.get()) {
            let what = format!(
                "request {number} needs {need} of budget {budget}; never less than {least} was unreserved"
            );
            self.violation.get_or_insert(Violation { id: "G2".to_owned(), what });
        }
    }

    /// Starts a read barrier if the wallet needs one. Imitates `ledger_sync::read_barrier_if_needed`, without
    /// its test of reachability.
    fn request_barrier(&mut self, index: usize, wallet: &Wallet) {
        let node = &self.nodes[index];
        let can_ask = !self.is_cut_off(index) && node.barrier.is_none();
        if !can_ask || !wallet.needs_barrier(&node.replica, self.mono(index)) {
            return;
        }
        let (boot, upto) = (node.boot, self.log.entries.len());
        self.nodes[index].barrier = Some(self.mono(index));
        let delay = self.message_delay() + self.message_delay();
        self.after(delay, Event::Barrier { node: index, boot, upto });
    }

    /// Completes a read barrier. Imitates the success case of `ledger_sync::read_barrier_if_needed`.
    pub(crate) fn on_barrier(&mut self, index: usize, boot: u64, upto: usize) {
        if !self.nodes[index].is_up || self.nodes[index].boot != boot {
            return;
        }
        self.catch_up(index, upto);
        let node = &mut self.nodes[index];
        node.as_of = node.barrier.take();
        self.run_worker(index);
    }

    /// Applies new entries to the replica. Imitates the `applied` wake-up in `ledger_sync::run`.
    pub(crate) fn on_entries_applied(&mut self, index: usize, boot: u64, upto: usize) {
        let node = &self.nodes[index];
        if node.is_up && node.boot == boot && !node.drops_inbound && node.applied < upto {
            self.catch_up(index, upto);
            self.run_worker(index);
        }
    }

    pub(crate) fn catch_up(&mut self, index: usize, upto: usize) {
        let node = &mut self.nodes[index];
        while node.applied < upto {
            let (at, command) = self.log.entries[node.applied].clone();
            if node.applied as u64 == self.plan.level_5_from() {
                node.replica.begin_level_5();
            }
            apply_entry(&mut node.replica, at, command);
            node.applied += 1;
        }
    }

    /// Replaces the node's replica with the leader's ledger. The node sees none of the entries in between.
    pub(crate) fn install_snapshot(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        if !node.is_up || node.drops_inbound {
            return;
        }
        node.replica = self.log.ledger.clone();
        node.applied = self.log.entries.len();
        let known = |budget, window| {
            let accounts = node.wallet.iter().flat_map(|wallet| wallet.accounts());
            let mut matching = accounts.filter(|it| (it.budget(), it.window().id) == (budget, window));
            matching.next().map_or(Amount::ZERO, |account| account.granted())
        };
        let session = node.session();
        let holds = session.and_then(|session| node.replica.session(session)).map(|record| &record.holds);
        let is_unknown_grant = |(budget, window): &(BudgetId, WindowId)| {
            let account = node.replica.budget(*budget).and_then(|it| it.account(*window));
            let holding = account.and_then(|it| it.holding(session?));
            holding.is_some_and(|it| it.granted > known(*budget, *window))
        };
        self.coverage.reach_if(holds.into_iter().flatten().any(is_unknown_grant), Reached::SnapshotMidGrant);
        self.run_worker(index);
    }

    /// Returns all grants once no request runs, and then closes the session. Imitates `session_close::close`.
    fn continue_drain(&mut self, index: usize, wallet: &Wallet) {
        self.reject_all(index, wallet);
        let runs_here = |(plan, request): (&RequestPlan, &Request)| {
            plan.node == index && request.reservation.is_some() && request.state == State::Running
        };
        let is_idle = !self.plan.requests.iter().zip(&self.requests).any(runs_here);
        if !is_idle {
            return;
        }
        wallet.drain();
        wallet.give_back_all();
        let is_quiet = self.nodes[index].call.is_none() && wallet.is_at_rest();
        if is_quiet {
            let command = Command::CloseSession { session: wallet.session() };
            self.send(index, LedgerCall::Close, &command);
        }
    }

    /// Stops a node whose session has closed, and schedules its restart. Imitates the end of
    /// `FundsWorker::run`.
    pub(crate) fn finish_drain(&mut self, index: usize) {
        self.coverage.reach(Reached::Drained);
        let for_us = self.nodes[index].drain_downtime_us.unwrap_or(0);
        self.end_process(index);
        self.after(for_us, Event::Restarts(index));
    }
}
