//! One run: nodes with real wallets, one ideal log with a real ledger, and everything between them unreliable.
//!
//! Events happen one after the other at simulated microseconds. The log is ideal: what it accepts is in one order and
//! is never lost. Messages to it and answers from it are lost, doubled, late and out of order; replicas lag.

use crate::coverage_states::Reached;
use crate::harness::seed_campaign::{Counts, Outcome, Violation};
use crate::harness::state_coverage::Coverage;
use crate::model::event_queue::Event;
use crate::model::request_state::State;
use crate::plans::plan_format::{BudgetPlan, Direction, Making, Plan, What};
use crate::simulation::world_state::World;
use quorate_ledger::Command;
use std::hash::{Hash, Hasher};

/// After the last request and the last fault, so long is given to come to rest.
const SETTLE_US: u64 = 66_000_000;
/// Log time moves at least this often.
const TICK_US: u64 = 1_000_000;

/// What a run has shown.
#[derive(Debug)]
pub struct Report {
    /// The first broken promise.
    pub violation: Option<Violation>,
    /// The states it reached.
    pub coverage: Coverage<Reached>,
    /// Identifies the run: the same plan gives the same number.
    pub trace: u64,
    /// What happened, one line an event, if it was asked for.
    pub story: Vec<String>,
    /// Requests admitted and turned away.
    pub admitted: u64,
    /// Requests turned away.
    pub denied: u64,
    /// Entries of the log.
    pub entries: u64,
    /// Milliseconds of simulated time.
    pub simulated_ms: u64,
    /// Reports and wishes that nodes sent to the ledger.
    pub items: u64,
    /// Requests that a grant at hand covered when they came.
    pub local: u64,
    /// Of each budget, what was charged in the end in its last window.
    pub charged: Vec<u64>,
}

/// Runs a plan.
#[must_use]
pub fn run(plan: &Plan, tells: bool) -> Report {
    let mut world = World::new(plan.clone(), tells);
    world.live();
    world.report()
}

impl Plan {
    /// Runs it, for the campaign.
    #[must_use]
    pub fn outcome(&self) -> Outcome<Reached> {
        let Report { violation, coverage, trace, admitted, denied, entries, simulated_ms, .. } =
            run(self, false);
        let counts = Counts { admitted, denied, entries, simulated_ms };
        Outcome { violation, coverage, trace, counts }
    }
}

impl World {
    fn live(&mut self) {
        for place in 0..self.plan.budgets.len() {
            let BudgetPlan { limit, making, .. } = self.plan.budgets[place];
            if making != Making::FirstSight {
                self.set_limit(place, limit);
            }
        }
        for node in 0..self.nodes.len() {
            self.start(node);
        }
        for request in 0..self.plan.requests.len() {
            self.at(self.plan.requests[request].at_us, Event::Arrives(request));
        }
        for fault in 0..self.plan.faults.len() {
            self.at(self.plan.faults[fault].at_us, Event::Fault(fault));
        }
        self.at(TICK_US, Event::Tick);
        let end = self.end_of_trouble() + SETTLE_US;
        while let Some(event) = self.next_event(end) {
            self.happen(event);
            self.judge();
            if self.violation.is_some() {
                return;
            }
        }
        self.judge_the_end();
    }

    fn end_of_trouble(&self) -> u64 {
        let requests =
            self.plan.requests.iter().map(|request| request.at_us + request.takes_us + request.patience_us);
        let faults = self.plan.faults.iter().map(|fault| fault.at_us + 2_000_000);
        requests.chain(faults).max().unwrap_or(0)
    }

    fn next_event(&mut self, end: u64) -> Option<Event> {
        let (at, event) = self.queue.next().filter(|(at, _)| *at <= end)?;
        self.now = at;
        // Bincode encodes no names, so renaming a type, field or variant leaves the trace unchanged.
        self.encoded_event.clear();
        bincode::serde::encode_into_std_write(
            (at, &event),
            &mut self.encoded_event,
            bincode::config::standard(),
        )
        .expect("an event is plain data, and a vector accepts every write");
        self.encoded_event.hash(&mut self.trace);
        if let Some(story) = &mut self.story {
            story.push(format!("{at} {event:?}"));
        }
        Some(event)
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Arrives(request) => self.arrives(request),
            Event::Leaves(request) => self.leaves(request),
            Event::Bills(request) => self.bills(request),
            Event::Fault(fault) => self.strike(fault),
            Event::Returns(node) => self.start(node),
            Event::Heals(node, direction) => self.heal(node, direction),
            Event::Resumes(node) => {
                self.nodes[node].is_paused = false;
                self.nodes[node].free_since = self.now;
                self.nodes[node].runs_since = self.now;
                self.look(node);
            }
            Event::LeaderBack => (self.log.has_leader, self.log.leads_since) = (true, self.now),
            Event::Tick => {
                self.append(Command::Tick);
                self.resolve_what_is_due();
                self.after(TICK_US, Event::Tick);
            }
            Event::Looks(node) => {
                self.nodes[node].looks_at = None;
                self.look(node);
            }
            Event::Proposed { node, life, exchange, command } => self.proposed(node, life, exchange, command),
            Event::Answered { node, life, exchange, outcome } => self.answered(node, life, exchange, outcome),
            Event::GivesUp { node, life, exchange } => self.gives_up(node, life, exchange),
            Event::Synced { node, life } => self.synced(node, life),
            Event::OverspentSynced { node, life } => self.overspent_synced(node, life),
            Event::Applies { node, life, upto } => self.applies(node, life, upto),
            Event::Barrier { node, life, upto } => self.barrier(node, life, upto),
        }
    }

    // What goes wrong.

    fn strike(&mut self, fault: usize) {
        match self.plan.faults[fault].what.clone() {
            What::Crash { node, for_us, disk } => {
                self.crash(node, disk);
                self.after(for_us, Event::Returns(node));
            }
            What::CutOff { node, for_us, which } => {
                let seat = &mut self.nodes[node];
                seat.is_deaf |= which != Direction::From;
                seat.is_mute |= which != Direction::To;
                self.after(for_us, Event::Heals(node, which));
            }
            What::Pause { node, for_us } => {
                self.nodes[node].is_paused = true;
                self.after(for_us, Event::Resumes(node));
            }
            What::Snapshot { node } => self.install_snapshot(node),
            What::NoLeader { for_us } => {
                self.watch_leader();
                self.log.has_leader = false;
                self.after(for_us, Event::LeaderBack);
            }
            What::ClockJump { by_ms } => {
                self.log.wall_offset_ms += by_ms;
                self.coverage.reach(Reached::ClockJumped);
            }
            What::SetLimit { budget, limit } => self.set_limit(budget, limit),
            What::Expire { node } => {
                if let Some(session) = self.nodes[node].session() {
                    self.oracle.declared_dead(session);
                    self.append(Command::ExpireSession { session });
                }
            }
            What::Drain { node, for_us } => self.drain(node, for_us),
        }
    }

    fn heal(&mut self, node: usize, which: Direction) {
        let seat = &mut self.nodes[node];
        seat.is_deaf &= which == Direction::From;
        seat.is_mute &= which == Direction::To;
        seat.free_since = self.now;
        let upto = self.log.entries.len();
        self.replicate(node, upto);
    }

    fn report(self) -> Report {
        let count = |state: State| self.requests.iter().filter(|request| request.was(state)).count() as u64;
        Report {
            admitted: count(State::Runs),
            denied: count(State::Denied),
            entries: self.log.entries.len() as u64,
            simulated_ms: self.now / 1_000,
            items: self.items,
            local: self.local,
            charged: self.log.ledger.budgets().map(|(_, budget)| budget.current().used().get()).collect(),
            violation: self.violation,
            coverage: self.coverage,
            trace: self.trace.finish(),
            story: self.story.unwrap_or_default(),
        }
    }
}
