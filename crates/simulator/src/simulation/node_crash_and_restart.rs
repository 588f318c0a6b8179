//! A machine's tally store, and the check that a process crash costs only the requests in flight (G4).

use crate::coverage_states::Reached;
use crate::harness::seed_campaign::Violation;
use crate::model::request_state::State;
use crate::plans::plan_format::{DiskFate, node_id, place_of};
use crate::simulation::world_state::World;
use quorate_domain::Unit;
use quorate_ledger::{Evidence, Mark};
use quorate_wallet::{FinalTally, TallyStore};
use rand::RngExt;

impl World {
    pub(crate) fn start(&mut self, place: usize) {
        let node = &mut self.nodes[place];
        if node.is_up {
            return;
        }
        node.is_up = true;
        node.life += 1;
        let upto = self.log.entries.len();
        self.replicate(place, upto);
        self.look(place);
    }

    pub(crate) fn crash(&mut self, place: usize, fate: DiskFate) {
        self.nodes[place].is_up = false;
        let heard = self.log.ledger.journal_of(node_id(place));
        let died = self.nodes[place].session();
        died.into_iter().for_each(|session| self.oracle.died(session, self.log.ledger.time()));
        self.tear(place);
        self.crash_memory(place);
        let disk = &mut self.nodes[place].disk;
        let is_kept = match fate {
            DiskFate::Kept => true,
            DiskFate::Lost => {
                disk.lose();
                false
            }
            DiskFate::RolledBack { older } => {
                let is_old = disk.roll_back(heard, older);
                is_old.then(|| self.coverage.reach(Reached::DiskRolledBack));
                !is_old
            }
        };
        if !is_kept {
            self.oracle.lost_disk(node_id(place), &self.log.ledger);
        }
        self.end_life(place);
    }

    /// A node dies in the middle of a write: nothing of it is on the disk, or all, or a part.
    fn tear(&mut self, place: usize) {
        let node = &mut self.nodes[place];
        let Some(marks) = node.writing.take() else { return };
        let lines = marks.written();
        let written = self.draw.random_range(0..=lines.len());
        if written > 0 {
            let disk = &mut self.nodes[place].disk;
            // What it says of windows comes last.
            let begun = disk.begun().filter(|_| written < lines.len()).unwrap_or(marks.begun);
            disk.write(begun, &lines[..written]);
        }
        if (1..lines.len()).contains(&written) {
            self.coverage.reach(Reached::TornJournal);
        }
    }

    /// What was in memory is gone. Providers go on with what they have begun.
    pub(crate) fn end_life(&mut self, place: usize) {
        self.touched.insert(place);
        let node = &mut self.nodes[place];
        node.is_up = false;
        // The dead process's reservations are dropped below, and must not reach what the next one reads.
        let left = std::mem::take(&mut node.memory).load();
        left.inspect(|bytes| node.memory.replace(bytes));
        node.wallet = None;
        (node.writing, node.exchange, node.barrier, node.as_of) = (None, None, None, None);
        node.tickets.clear();
        node.late.clear();
        node.untold.clear();
        let overdrawn = std::mem::take(&mut node.overdrawn);
        for (budget, reserved) in overdrawn.never_sent(&self.requests) {
            self.overspending.never_sent(node_id(place), budget, reserved);
        }
        let node = &mut self.nodes[place];
        node.is_paused = false;
        node.drains = None;
        for (number, request) in self.requests.iter_mut().enumerate() {
            if self.plan.requests[number].node == place {
                request.reservation = None;
                // The connections of a dead process are closed: nothing of it runs at a provider for long.
                request.spots.retain(|(spot, reserved)| {
                    let place = place_of(spot.0);
                    let is_permit = self.plan.budgets[place].unit == Unit::Permits;
                    if is_permit && request.state == State::Runs {
                        self.oracle.settled(*spot, *reserved, 0);
                    }
                    !is_permit
                });
                if request.state == State::Waits {
                    request.state = State::Failed;
                }
            }
        }
    }

    /// Returns what the node's journal proves, tightened by the tally of its dead process.
    pub(crate) fn evidence(&self, place: usize) -> Evidence {
        let node = &self.nodes[place];
        let mut evidence = node.disk.evidence();
        let tally = node.memory.load().and_then(|bytes| FinalTally::decode(&bytes));
        if let (Evidence::Intact { marks, .. }, Some(tally)) = (&mut evidence, tally) {
            tally.tighten(marks);
        }
        evidence
    }

    /// Decides whether the machine dies with its process, and checks what a surviving tally would charge.
    fn crash_memory(&mut self, place: usize) {
        if self.log.entries.len().is_multiple_of(2) {
            return self.nodes[place].memory.remove();
        }
        let (Some(wallet), Evidence::Intact { marks, .. }) =
            (&self.nodes[place].wallet, self.evidence(place))
        else {
            return;
        };
        let is_spendable = |mark: &&Mark| self.plan.budgets[place_of(mark.budget)].unit != Unit::Permits;
        for mark in marks.iter().filter(is_spendable).filter(|mark| mark.session == wallet.session()) {
            let unproven = mark.spent_bound.saturating_sub(mark.settled);
            let in_flight = wallet.reserved(mark.budget, mark.window);
            if unproven > in_flight {
                let what = format!(
                    "budget {}: a process crash costs {unproven}, with {in_flight} in flight",
                    mark.budget
                );
                self.violation.get_or_insert(Violation { id: "G4".to_owned(), what });
            }
            if !unproven.is_zero() {
                self.coverage.reach(Reached::CrashWithTally);
            }
        }
    }
}
