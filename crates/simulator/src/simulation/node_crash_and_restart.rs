//! A machine's tally store, and the check that a process crash costs only the requests in flight (G4).

use crate::coverage_states::Reached;
use crate::harness::seed_campaign::Violation;
use crate::simulation::event_loop::{World, place_of};
use quorate_domain::Unit;
use quorate_ledger::{Evidence, Mark};
use quorate_wallet::{FinalTally, TallyStore};
use std::sync::{Mutex, MutexGuard};

/// So little that runs rewrite the tally often.
const SPARE_BYTES: usize = 512;

/// Memory that outlives a process, but not its machine.
#[derive(Debug, Default)]
pub struct MachineMemory(Mutex<Option<Vec<u8>>>);

impl MachineMemory {
    fn content(&self) -> MutexGuard<'_, Option<Vec<u8>>> {
        self.0.lock().expect("no holder of the lock panics")
    }
}

impl TallyStore for MachineMemory {
    fn load(&self) -> Option<Vec<u8>> {
        self.content().clone()
    }

    fn replace(&self, bytes: &[u8]) {
        *self.content() = Some(bytes.to_vec());
    }

    fn append(&self, bytes: &[u8]) {
        self.content().iter_mut().for_each(|content| content.extend_from_slice(bytes));
    }

    fn remove(&self) {
        *self.content() = None;
    }

    fn spare_bytes(&self) -> usize {
        SPARE_BYTES
    }
}

impl World {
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
    pub(crate) fn crash_memory(&mut self, place: usize) {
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
