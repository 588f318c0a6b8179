//! A node's journal on a disk that keeps what was synced and loses what was not.

use quorate_domain::{Amount, BudgetId, SessionId, WindowId};
use quorate_ledger::{Begun, Evidence, Mark};
use quorate_wallet::OverspendMark;
use std::collections::{BTreeMap, VecDeque};

/// What is on the disk, and what was on it before: somebody may put an old copy back.
#[derive(Debug, Default)]
pub(crate) struct Disk {
    current: DiskImage,
    /// As it was before each of the latest writes, the latest last.
    history: VecDeque<DiskImage>,
    is_lost: bool,
}

#[derive(Clone, Debug, Default)]
struct DiskImage {
    generation: u64,
    marks: BTreeMap<(SessionId, BudgetId, WindowId), Mark>,
    overspent: BTreeMap<BudgetId, Amount>,
    begun: Option<Begun>,
}

const COPIES_KEPT: usize = 40;

impl Disk {
    /// How often it was written to.
    pub(crate) const fn generation(&self) -> u64 {
        self.current.generation
    }

    fn keep_copy(&mut self) {
        if self.history.len() == COPIES_KEPT {
            self.history.pop_front();
        }
        self.history.push_back(self.current.clone());
    }

    /// Somebody puts back a copy that is older than `generation`, if there is one: the latest such or, the larger `older`, one that
    /// is older still. `false` if there is none.
    pub(crate) fn roll_back(&mut self, generation: u64, older: usize) -> bool {
        let old = self.history.iter().take_while(|copy| copy.generation < generation).count();
        let Some(index) = old.checked_sub(1) else { return false };
        self.history.truncate(index.saturating_sub(older) + 1);
        self.current = self.history.pop_back().unwrap_or_default();
        true
    }

    /// The disk is replaced by an empty one.
    pub(crate) fn lose(&mut self) {
        self.current = DiskImage::default();
        self.history.clear();
        self.is_lost = true;
    }

    /// Written and synced.
    pub(crate) fn write(&mut self, begun: Begun, marks: &[Mark]) {
        self.keep_copy();
        self.current.begun = Some(begun);
        self.current.generation += 1;
        for mark in marks {
            self.current.marks.insert((mark.session, mark.budget, mark.window), *mark);
        }
    }

    /// The same of what is overspent.
    pub(crate) fn write_overspent(&mut self, marks: &[OverspendMark]) {
        self.keep_copy();
        self.current.generation += 1;
        self.current.overspent.extend(marks.iter().map(|mark| (mark.budget, mark.bound)));
    }

    /// What the node may have overspent at most.
    pub(crate) fn overspent(&self) -> Vec<(BudgetId, Amount)> {
        self.current.overspent.iter().map(|(budget, bound)| (*budget, *bound)).collect()
    }

    pub(crate) fn forget(&mut self, session: SessionId, windows: &[(BudgetId, WindowId)]) {
        for (budget, window) in windows {
            self.current.marks.remove(&(session, *budget, *window));
        }
    }

    /// The ledger has taken the evidence: earlier sessions are closed. A copy that was put back goes on where the ledger is.
    pub(crate) fn accepted(&mut self, session: SessionId, ledger_generation: u64) {
        self.keep_copy();
        self.current.generation = self.current.generation.max(ledger_generation) + 1;
        self.current.marks.retain(|(earlier, ..), _| *earlier >= session);
        self.is_lost = false;
    }

    pub(crate) fn evidence(&self) -> Evidence {
        if self.is_lost {
            return Evidence::Old(vec![]);
        }
        let marks = self.current.marks.values().filter(|mark| self.current.proves(mark)).copied().collect();
        Evidence::Intact { generation: self.current.generation, marks }
    }

    /// Which windows had begun, as far as it says.
    pub(crate) const fn begun(&self) -> Option<Begun> {
        self.current.begun
    }

    /// All that is written of windows, whether it proves anything or not.
    pub(crate) fn written(&self) -> impl Iterator<Item = &Mark> {
        self.current.marks.values()
    }

    /// What the disk says at most was spent.
    pub(crate) fn bound(&self, session: SessionId, budget: BudgetId, window: WindowId) -> Amount {
        let mark =
            self.current.marks.get(&(session, budget, window)).filter(|mark| self.current.proves(mark));
        mark.map_or(Amount::ZERO, |mark| mark.spent_bound)
    }
}

impl DiskImage {
    fn proves(&self, mark: &Mark) -> bool {
        self.begun.is_none_or(|begun| begun.allows(mark))
    }
}
