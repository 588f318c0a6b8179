//! A node's journal, on a simulated disk that holds only synced writes.

use quorate_domain::{Amount, BudgetId, SessionId, WindowId};
use quorate_ledger::{Evidence, TimeMark, Watermark};
use quorate_wallet::OverspendMark;
use std::collections::{BTreeMap, VecDeque};

/// The journal's current content, and earlier versions to which a fault can roll it back.
#[derive(Debug, Default)]
pub(crate) struct Disk {
    current: DiskImage,
    /// The content before each of the latest writes, oldest first.
    history: VecDeque<DiskImage>,
    is_lost: bool,
}

#[derive(Clone, Debug, Default)]
struct DiskImage {
    generation: u64,
    marks: BTreeMap<(SessionId, BudgetId, WindowId), Watermark>,
    overspent: BTreeMap<BudgetId, Amount>,
    begun: Option<TimeMark>,
}

const COPIES_KEPT: usize = 40;

impl Disk {
    /// Returns the journal's generation, which each write raises.
    pub(crate) const fn generation(&self) -> u64 {
        self.current.generation
    }

    fn keep_copy(&mut self) {
        if self.history.len() == COPIES_KEPT {
            self.history.pop_front();
        }
        self.history.push_back(self.current.clone());
    }

    /// Restores a version older than `generation`: the latest such version, or up to `older` versions before
    /// it. Returns `false` if there is none.
    pub(crate) fn roll_back(&mut self, generation: u64, older: usize) -> bool {
        let old = self.history.iter().take_while(|copy| copy.generation < generation).count();
        let Some(index) = old.checked_sub(1) else { return false };
        self.history.truncate(index.saturating_sub(older) + 1);
        self.current = self.history.pop_back().unwrap_or_default();
        true
    }

    /// Replaces the disk with an empty one.
    pub(crate) fn lose(&mut self) {
        self.current = DiskImage::default();
        self.history.clear();
        self.is_lost = true;
    }

    /// Stores a synced write of watermarks.
    pub(crate) fn write(&mut self, begun: TimeMark, marks: &[Watermark]) {
        self.keep_copy();
        self.current.begun = Some(begun);
        self.current.generation += 1;
        for mark in marks {
            self.current.marks.insert((mark.session, mark.budget, mark.window), *mark);
        }
    }

    /// Stores a synced write of overspend marks.
    pub(crate) fn write_overspent(&mut self, marks: &[OverspendMark]) {
        self.keep_copy();
        self.current.overspent.extend(marks.iter().map(|mark| (mark.budget, mark.bound)));
    }

    /// Returns the upper bound on the node's overspend of each budget.
    pub(crate) fn overspent(&self) -> Vec<(BudgetId, Amount)> {
        self.current.overspent.iter().map(|(budget, bound)| (*budget, *bound)).collect()
    }

    pub(crate) fn forget(&mut self, session: SessionId, windows: &[(BudgetId, WindowId)]) {
        for (budget, window) in windows {
            self.current.marks.remove(&(session, *budget, *window));
        }
    }

    /// Drops the marks of the sessions before `session`, which the ledger has closed. A rolled-back journal
    /// continues from the generation that the ledger knows.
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

    /// Returns the journal's record of which windows had begun.
    pub(crate) const fn begun(&self) -> Option<TimeMark> {
        self.current.begun
    }

    /// Returns all watermarks, including those of windows that had not begun.
    pub(crate) fn written(&self) -> impl Iterator<Item = &Watermark> {
        self.current.marks.values()
    }

    /// Returns the journal's upper bound on a session's spending in a window.
    pub(crate) fn bound(&self, session: SessionId, budget: BudgetId, window: WindowId) -> Amount {
        let mark =
            self.current.marks.get(&(session, budget, window)).filter(|mark| self.current.proves(mark));
        mark.map_or(Amount::ZERO, |mark| mark.spent_bound)
    }
}

impl DiskImage {
    fn proves(&self, mark: &Watermark) -> bool {
        self.begun.is_none_or(|begun| begun.allows(mark))
    }
}
