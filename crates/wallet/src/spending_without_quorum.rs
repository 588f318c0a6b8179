//! Overspend: spending without a grant, which some keys allow on a node without a quorum.
//!
//! Each budget's total covers all of the node's sessions and only rises. So a repeated or late report adds
//! nothing, and nothing is lost with a session. As with grants, a bound is journalled before anything is
//! spent, so the spending is reported even after a crash (G1).

use parking_lot::Mutex;
use quorate_domain::{Amount, BudgetId, Unit};
use quorate_ledger::Overspent;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The maximum number of totals in one message, which must fit in a log entry.
const REPORT_BATCH: usize = 2_000;

/// A node's overspend, by budget.
#[derive(Debug, Default)]
pub struct Overdrafts {
    drafts: Mutex<BTreeMap<BudgetId, Overdraft>>,
}

#[derive(Debug, Default)]
struct Overdraft {
    /// The amount settled.
    settled: Amount,
    /// The most that requests in flight may add.
    in_flight: Amount,
    /// The part of `settled` that the ledger knows of.
    reported: Amount,
    /// The bound in the journal.
    durable: Amount,
    /// The number of changes. `durable_entries` counts those that the journal includes.
    entries: u64,
    durable_entries: u64,
}

impl Overdraft {
    fn bound(&self) -> Amount {
        self.settled.saturating_add(self.in_flight)
    }
}

/// A journal record that bounds a budget's total overspend until the next record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OverspendMark {
    /// The budget.
    pub budget: BudgetId,
    /// The bound.
    pub bound: Amount,
    entries: u64,
}

/// A change to a budget's overspend, which must be journalled before the request proceeds.
#[derive(Debug)]
pub(crate) struct Entry {
    drafts: Arc<Overdrafts>,
    budget: BudgetId,
    number: u64,
}

impl Entry {
    pub(crate) fn is_durable(&self) -> bool {
        let drafts = self.drafts.drafts.lock();
        drafts.get(&self.budget).is_none_or(|draft| draft.durable_entries >= self.number)
    }
}

/// The part of a reservation that may overspend one budget.
#[derive(Debug)]
pub(crate) struct Overdrawn {
    entry: Entry,
    pub(crate) unit: Unit,
    pub(crate) amount: Amount,
}

impl Overdrafts {
    /// Restores the totals from the journal. Each bound counts as spent in full.
    pub fn restored(journalled: impl IntoIterator<Item = (BudgetId, Amount)>) -> Self {
        let draft =
            |(budget, bound)| (budget, Overdraft { settled: bound, durable: bound, ..Overdraft::default() });
        Self { drafts: Mutex::new(journalled.into_iter().map(draft).collect()) }
    }

    /// Records the totals that the ledger has. They exceed the journal's after a disk was lost or rolled
    /// back, and counting then continues from them.
    pub fn known(&self, totals: impl IntoIterator<Item = Overspent>) {
        let mut drafts = self.drafts.lock();
        for Overspent { budget, total } in totals {
            let draft = drafts.entry(budget).or_default();
            draft.settled = draft.settled.max(total);
            draft.reported = draft.reported.max(total);
        }
    }

    /// Forgets deleted budgets and returns their ids. A budget stays while a request in flight is
    /// overspending it.
    pub fn forget(&self, is_gone: &dyn Fn(BudgetId) -> bool) -> Vec<BudgetId> {
        let mut drafts = self.drafts.lock();
        let gone = drafts.extract_if(.., |budget, draft| draft.in_flight.is_zero() && is_gone(*budget));
        gone.map(|(budget, _)| budget).collect()
    }

    /// Adds the most that a request may overspend on a budget.
    pub(crate) fn overdraw(self: &Arc<Self>, budget: BudgetId, unit: Unit, amount: Amount) -> Overdrawn {
        let number = self.enter(budget, |draft| draft.in_flight = draft.in_flight.saturating_add(amount));
        Overdrawn { entry: Entry { drafts: Arc::clone(self), budget, number }, unit, amount }
    }

    /// Adds spending that cannot be reported in any other way.
    pub(crate) fn owe(self: &Arc<Self>, budget: BudgetId, amount: Amount) -> Entry {
        let number = self.enter(budget, |draft| draft.settled = draft.settled.saturating_add(amount));
        Entry { drafts: Arc::clone(self), budget, number }
    }

    fn enter(&self, budget: BudgetId, add: impl FnOnce(&mut Overdraft)) -> u64 {
        let mut drafts = self.drafts.lock();
        let draft = drafts.entry(budget).or_default();
        add(draft);
        draft.entries += 1;
        draft.entries
    }

    /// Returns the bounds that the journal lacks.
    #[must_use]
    pub fn marks(&self) -> Vec<OverspendMark> {
        let drafts = self.drafts.lock();
        let is_due =
            |draft: &Overdraft| draft.entries > draft.durable_entries || draft.durable != draft.bound();
        let due = drafts.iter().filter(|(_, draft)| is_due(draft));
        due.map(|(budget, draft)| OverspendMark {
            budget: *budget,
            bound: draft.bound(),
            entries: draft.entries,
        })
        .collect()
    }

    /// Records that these bounds are on disk.
    pub fn journalled(&self, marks: &[OverspendMark]) {
        let mut drafts = self.drafts.lock();
        for mark in marks {
            let draft = drafts.entry(mark.budget).or_default();
            (draft.durable, draft.durable_entries) = (mark.bound, mark.entries);
        }
    }

    /// Returns a batch of the totals that the ledger lacks.
    pub(crate) fn unreported(&self) -> Vec<Overspent> {
        let drafts = self.drafts.lock();
        let unreported = drafts.iter().filter(|(_, draft)| draft.settled > draft.reported).take(REPORT_BATCH);
        unreported.map(|(budget, draft)| Overspent { budget: *budget, total: draft.settled }).collect()
    }

    pub(crate) fn has_unreported(&self) -> bool {
        self.drafts.lock().values().any(|draft| draft.settled > draft.reported)
    }

    /// Returns this node's settled overspend on a budget.
    #[must_use]
    pub fn settled(&self, budget: BudgetId) -> Amount {
        self.drafts.lock().get(&budget).map(|draft| draft.settled).unwrap_or_default()
    }
}

impl Overdrawn {
    /// Returns whether the journal covers the amount, so that it may be spent.
    pub(crate) fn is_durable(&self) -> bool {
        self.entry.is_durable()
    }

    /// Settles the actual cost. If that exceeds the bound, returns an entry that must be journalled before
    /// the response ends.
    pub(crate) fn settle(self, spent: Amount) -> Option<Entry> {
        let Self { entry, amount, .. } = self;
        let settle = |draft: &mut Overdraft| {
            draft.in_flight = draft.in_flight.saturating_sub(amount);
            draft.settled = draft.settled.saturating_add(spent);
        };
        let number = entry.drafts.enter(entry.budget, settle);
        (spent > amount).then_some(Entry { number, ..entry })
    }

    /// Lowers the amount to `bound`.
    pub(crate) fn shrink(&mut self, bound: Amount) {
        let beyond = self.amount.saturating_sub(bound);
        self.amount = self.amount.saturating_sub(beyond);
        let less = |draft: &mut Overdraft| draft.in_flight = draft.in_flight.saturating_sub(beyond);
        self.entry.drafts.drafts.lock().get_mut(&self.entry.budget).into_iter().for_each(less);
    }
}
