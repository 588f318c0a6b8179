//! Overspend: spending without a grant, which some keys allow on a node without a quorum.
//!
//! Each budget's total covers all of the node's sessions and only rises. So a repeated or late report adds
//! nothing, and nothing is lost with a session. As with grants, a bound is journalled before anything is
//! spent, so the spending is reported even after a crash (G1).
//!
//! A new end user has no budgets yet, and the majority may evict those of an idle one. Their overspend is kept
//! under a *stand-in* id, which never leaves the process, and moves to the real budget once the quorum is back.

use parking_lot::{Mutex, MutexGuard};
use quorate_domain::{Amount, BudgetId, Unit};
use quorate_ledger::Overspent;
use quorate_ledger::internal::{OverspendKey, PendingCopy};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The maximum number of totals in one message, which must fit in a log entry.
const REPORT_BATCH: usize = 2_000;

/// The ledger counts its ids up from 1, and never gets this far.
const FIRST_STAND_IN: BudgetId = BudgetId::new(1 << 63);
/// The most budgets of new end users that a node overspends in one outage. Each write looks at all of them.
const STAND_INS_MAX: usize = 50_000;

/// A node's overspend, by budget.
#[derive(Debug, Default)]
pub struct Overdrafts {
    /// Locked before `drafts`.
    stand_ins: Mutex<StandIns>,
    drafts: Mutex<BTreeMap<BudgetId, Overdraft>>,
    /// Whether all totals are journalled and reported, so that an old outage costs no scan. `drafts` guards it.
    is_idle: AtomicBool,
}

#[derive(Debug, Default)]
struct StandIns {
    ids: BTreeMap<PendingCopy, BudgetId>,
    copies: BTreeMap<BudgetId, PendingCopy>,
    n_issued: u64,
}

impl StandIns {
    fn id_of(&mut self, key: OverspendKey) -> BudgetId {
        match key {
            OverspendKey::Budget(budget) => budget,
            OverspendKey::Pending(copy) => *self.ids.entry(copy).or_insert_with_key(|copy| {
                let id = BudgetId::new(FIRST_STAND_IN.get() + self.n_issued);
                self.n_issued += 1;
                self.copies.insert(id, copy.clone());
                id
            }),
        }
    }
}

#[derive(Debug, Default)]
struct Overdraft {
    /// The amount settled.
    settled: Amount,
    /// The most that requests in flight may add.
    in_flight: Amount,
    /// The number of those requests.
    n_requests: usize,
    /// The part of `settled` that the ledger knows of.
    reported: Amount,
    /// The bound in the journal.
    durable: Amount,
    /// The number of changes. `durable_entries` counts those that the journal includes.
    entries: u64,
    durable_entries: u64,
    /// The change that last moved a new end user's overspend here.
    last_transfer: u64,
}

impl Overdraft {
    fn is_unjournalled(&self) -> bool {
        self.entries > self.durable_entries || self.durable != self.bound()
    }

    fn is_unreported(&self) -> bool {
        self.settled > self.reported
    }

    fn begin(&mut self, amount: Amount) {
        self.in_flight = self.in_flight.saturating_add(amount);
        self.n_requests += 1;
    }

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
        Self::restored_by_key(journalled.into_iter().map(|(id, bound)| (OverspendKey::Budget(id), bound)))
    }

    /// Works like [`Self::restored`], and includes the overspend of new end users.
    pub fn restored_by_key(journalled: impl IntoIterator<Item = (OverspendKey, Amount)>) -> Self {
        let mut stand_ins = StandIns::default();
        let draft = |bound| Overdraft { settled: bound, durable: bound, ..Overdraft::default() };
        let drafts =
            journalled.into_iter().map(|(key, bound)| (stand_ins.id_of(key), draft(bound))).collect();
        Self { stand_ins: Mutex::new(stand_ins), drafts: Mutex::new(drafts), is_idle: AtomicBool::new(false) }
    }

    /// Records the totals that the ledger has. They exceed the journal's after a disk was lost or rolled
    /// back, and counting then continues from them.
    pub fn known(&self, totals: impl IntoIterator<Item = Overspent>) {
        let mut drafts = self.edit();
        for Overspent { budget, total } in totals {
            let draft = drafts.entry(budget).or_default();
            draft.settled = draft.settled.max(total);
            draft.reported = draft.reported.max(total);
        }
    }

    /// Forgets deleted budgets and returns their ids. A budget stays while a request in flight is
    /// overspending it.
    pub fn forget(&self, is_gone: &dyn Fn(BudgetId) -> bool) -> Vec<BudgetId> {
        let mut drafts = self.edit();
        let gone = drafts
            .extract_if(..FIRST_STAND_IN, |budget, draft| draft.in_flight.is_zero() && is_gone(*budget));
        gone.map(|(budget, _)| budget).collect()
    }

    /// Adds the most that a request may overspend on a budget.
    fn overdraw(self: &Arc<Self>, budget: BudgetId, unit: Unit, amount: Amount) -> Overdrawn {
        let number = self.enter(budget, |draft| draft.begin(amount));
        Overdrawn { entry: Entry { drafts: Arc::clone(self), budget, number }, unit, amount }
    }

    /// Works like [`Self::overdraw`]. Returns `None` if there are too many new end users.
    pub(crate) fn overdraw_key(
        self: &Arc<Self>,
        key: OverspendKey,
        unit: Unit,
        amount: Amount,
    ) -> Option<Overdrawn> {
        let mut stand_ins = self.stand_ins.lock();
        let is_new = matches!(&key, OverspendKey::Pending(copy) if !stand_ins.ids.contains_key(copy));
        (!is_new || stand_ins.ids.len() < STAND_INS_MAX)
            .then(|| self.overdraw(stand_ins.id_of(key), unit, amount))
    }

    /// Returns up to `count` budgets that must be created before their overspend can be reported.
    #[must_use]
    pub fn pending_copies(&self, count: usize) -> Vec<PendingCopy> {
        let (stand_ins, drafts) = (self.stand_ins.lock(), self.drafts.lock());
        let owing = drafts.range(FIRST_STAND_IN..).filter(|(_, draft)| !draft.settled.is_zero());
        owing.filter_map(|(id, _)| stand_ins.copies.get(id).cloned()).take(count).collect()
    }

    /// Moves a new end user's settled overspend to their budget, or drops it if they cannot have one.
    ///
    /// One journal write records both sides. Only then can the amount be reported, or a crash would count it twice.
    pub fn transfer(&self, copy: &PendingCopy, to: Option<BudgetId>) {
        let (stand_ins, mut drafts) = (self.stand_ins.lock(), self.edit());
        let Some(from) = stand_ins.ids.get(copy).and_then(|id| drafts.get_mut(id)) else { return };
        let amount = std::mem::take(&mut from.settled);
        from.entries += 1;
        if let Some(to) = to.map(|budget| drafts.entry(budget).or_default()) {
            to.settled = to.settled.saturating_add(amount);
            to.entries += 1;
            to.last_transfer = to.entries;
        }
    }

    /// Returns marks in the form that the journal stores.
    #[must_use]
    pub fn bounds(&self, marks: &[OverspendMark]) -> Vec<(OverspendKey, Amount)> {
        let stand_ins = self.stand_ins.lock();
        let key =
            |id| stand_ins.copies.get(&id).cloned().map_or(OverspendKey::Budget(id), OverspendKey::Pending);
        marks.iter().map(|mark| (key(mark.budget), mark.bound)).collect()
    }

    /// Adds spending that cannot be reported in any other way.
    pub(crate) fn owe(self: &Arc<Self>, budget: BudgetId, amount: Amount) -> Entry {
        let number = self.enter(budget, |draft| draft.settled = draft.settled.saturating_add(amount));
        Entry { drafts: Arc::clone(self), budget, number }
    }

    fn edit(&self) -> MutexGuard<'_, BTreeMap<BudgetId, Overdraft>> {
        let drafts = self.drafts.lock();
        self.is_idle.store(false, Ordering::Relaxed);
        drafts
    }

    fn unless_idle(&self) -> Option<MutexGuard<'_, BTreeMap<BudgetId, Overdraft>>> {
        let drafts = self.drafts.lock();
        let is_idle = self.is_idle.load(Ordering::Relaxed)
            || !drafts.values().any(|it| it.is_unjournalled() || it.is_unreported());
        self.is_idle.store(is_idle, Ordering::Relaxed);
        (!is_idle).then_some(drafts)
    }

    fn enter(&self, budget: BudgetId, add: impl FnOnce(&mut Overdraft)) -> u64 {
        let mut drafts = self.edit();
        let draft = drafts.entry(budget).or_default();
        add(draft);
        draft.entries += 1;
        draft.entries
    }

    /// Returns the bounds that the journal lacks.
    #[must_use]
    pub fn marks(&self) -> Vec<OverspendMark> {
        let Some(drafts) = self.unless_idle() else { return Vec::new() };
        let due = drafts.iter().filter(|(_, draft)| draft.is_unjournalled());
        due.map(|(budget, draft)| OverspendMark {
            budget: *budget,
            bound: draft.bound(),
            entries: draft.entries,
        })
        .collect()
    }

    /// Records that these bounds are on disk.
    pub fn journalled(&self, marks: &[OverspendMark]) {
        let (mut stand_ins, mut drafts) = (self.stand_ins.lock(), self.edit());
        for mark in marks {
            let draft = drafts.entry(mark.budget).or_default();
            (draft.durable, draft.durable_entries) = (mark.bound, mark.entries);
            let is_done = mark.bound.is_zero() && draft.entries == mark.entries && draft.n_requests == 0;
            if is_done && let Some(copy) = stand_ins.copies.remove(&mark.budget) {
                stand_ins.ids.remove(&copy);
                drafts.remove(&mark.budget);
            }
        }
    }

    /// Returns a batch of the totals that the ledger lacks.
    pub(crate) fn unreported(&self) -> Vec<Overspent> {
        let Some(drafts) = self.unless_idle() else { return Vec::new() };
        let is_due = |it: &Overdraft| it.is_unreported() && it.last_transfer <= it.durable_entries;
        let unreported = drafts.range(..FIRST_STAND_IN).filter(|(_, draft)| is_due(draft)).take(REPORT_BATCH);
        unreported.map(|(budget, draft)| Overspent { budget: *budget, total: draft.settled }).collect()
    }

    pub(crate) fn has_unreported(&self) -> bool {
        self.unless_idle()
            .is_some_and(|it| it.range(..FIRST_STAND_IN).any(|(_, draft)| draft.is_unreported()))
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
            draft.n_requests = draft.n_requests.saturating_sub(1);
        };
        let number = entry.drafts.enter(entry.budget, settle);
        (spent > amount).then_some(Entry { number, ..entry })
    }

    /// Lowers the amount to `bound`.
    pub(crate) fn shrink(&mut self, bound: Amount) {
        let beyond = self.amount.saturating_sub(bound);
        self.amount = self.amount.saturating_sub(beyond);
        let less = |draft: &mut Overdraft| draft.in_flight = draft.in_flight.saturating_sub(beyond);
        self.entry.drafts.edit().get_mut(&self.entry.budget).into_iter().for_each(less);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[derive(Clone, Copy, Debug)]
    enum Step {
        Spend(u64),
        Transfer(u64),
        BeginWrite,
        EndWrite,
        Report,
        Crash,
    }

    /// A node, with its journal and the ledger's totals. The end user of template `n` gets the budget `n`.
    #[derive(Default)]
    struct Model {
        overdrafts: Arc<Overdrafts>,
        journal: Vec<(OverspendKey, Amount)>,
        writing: Vec<OverspendMark>,
        ledger: BTreeMap<BudgetId, Amount>,
        billed: BTreeMap<BudgetId, Amount>,
    }

    fn copy(n: u64) -> PendingCopy {
        PendingCopy {
            template: BudgetId::new(n),
            end_user: quorate_domain::EndUserId::parse("ann").unwrap(),
            tenant: None,
        }
    }

    impl Model {
        fn run(&mut self, steps: &[Step]) {
            for step in steps {
                match *step {
                    Step::Spend(n) => self.spend(n),
                    Step::Transfer(n) => self.overdrafts.transfer(&copy(n), Some(BudgetId::new(n))),
                    Step::BeginWrite => self.writing = self.overdrafts.marks(),
                    Step::EndWrite => {
                        for (key, bound) in self.overdrafts.bounds(&self.writing) {
                            self.journal.retain(|(other, _)| *other != key);
                            self.journal.extend((!bound.is_zero()).then_some((key, bound)));
                        }
                        self.overdrafts.journalled(&std::mem::take(&mut self.writing));
                    }
                    Step::Report => self
                        .ledger
                        .extend(self.overdrafts.unreported().iter().map(|it| (it.budget, it.total))),
                    Step::Crash => {
                        self.overdrafts = Arc::new(Overdrafts::restored_by_key(self.journal.clone()));
                        self.overdrafts
                            .known(self.ledger.iter().map(|(&budget, &total)| Overspent { budget, total }));
                        self.writing.clear();
                    }
                }
            }
        }

        fn spend(&mut self, n: u64) {
            let one = Amount::new(1);
            let part =
                self.overdrafts.overdraw_key(OverspendKey::Pending(copy(n)), Unit::Requests, one).unwrap();
            self.run(&[Step::EndWrite]);
            assert!(!part.is_durable());
            self.run(&[Step::BeginWrite, Step::EndWrite]);
            assert!(part.is_durable() && part.settle(one).is_none());
            let billed = self.billed.entry(BudgetId::new(n)).or_default();
            *billed = billed.saturating_add(one);
        }
    }

    proptest! {
        #[test]
        fn a_new_end_users_overspend_is_reported_exactly_once(steps in prop::collection::vec(prop_oneof![
            (1..3_u64).prop_map(Step::Spend),
            (1..3_u64).prop_map(Step::Transfer),
            Just(Step::BeginWrite),
            Just(Step::EndWrite),
            Just(Step::Report),
            Just(Step::Crash),
        ], 0..40)) {
            let mut model = Model::default();
            model.run(&steps);
            for pending in model.overdrafts.pending_copies(2) {
                model.run(&[Step::Transfer(pending.template.get())]);
            }
            model.run(&[Step::BeginWrite, Step::EndWrite, Step::Report]);
            prop_assert_eq!(&model.ledger, &model.billed, "G1");
            prop_assert!(model.overdrafts.stand_ins.lock().ids.is_empty());
        }
    }

    #[test]
    fn past_the_limit_only_known_end_users_overspend() {
        let keys = (0..STAND_INS_MAX as u64).map(|n| (OverspendKey::Pending(copy(n)), Amount::new(1)));
        let overdrafts = Arc::new(Overdrafts::restored_by_key(keys));
        let admits = |n| {
            overdrafts.overdraw_key(OverspendKey::Pending(copy(n)), Unit::Requests, Amount::new(1)).is_some()
        };
        assert!(admits(0) && !admits(u64::MAX));
    }
}
