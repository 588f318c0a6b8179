//! The state that a wallet keeps from one sync message to the next.

use quorate_domain::{BudgetId, MonoTime, Round, WindowId};
use quorate_ledger::Place;
use std::collections::BTreeMap;

/// What was said last, and what is known of rounds under way.
#[derive(Debug, Default)]
pub(crate) struct Talk {
    pub(crate) sequence: u64,
    pub(crate) last_report: MonoTime,
    pub(crate) search: Search,
    /// The places that the ledger knows, where it knows any; `None` where nobody knows what it has heard.
    pub(crate) told: BTreeMap<BudgetId, Option<Vec<Place>>>,
    /// When buckets were asked for somebody who waits.
    pub(crate) asked_buckets: BTreeMap<BudgetId, MonoTime>,
    pub(crate) looked: Looked,
    /// Rounds that a last call waits for, and since when.
    pub(crate) rounds: BTreeMap<BudgetId, (Round, MonoTime)>,
}

impl Talk {
    /// Nobody knows what the ledger has heard of who waits for a budget, or it means nothing any more: say it again.
    pub(crate) fn is_unsure_of(&mut self, budget: BudgetId) {
        self.told.insert(budget, None);
    }

    /// Another window of the budget is open.
    pub(crate) fn turned(&mut self, budget: BudgetId) {
        self.rounds.remove(&budget);
        if let Some(told) = self.told.get_mut(&budget) {
            *told = None;
        }
    }
}

/// How far grants were searched for that no answer told of.
#[derive(Debug, Default)]
pub(crate) struct Search {
    /// When the last one was.
    pub(crate) last: MonoTime,
    /// Where it ended, if it did not come to the end.
    pub(crate) after: Option<(BudgetId, WindowId)>,
    /// Whether the next one is not to wait.
    pub(crate) is_due: bool,
    /// How often everything was searched.
    pub(crate) rounds: usize,
}

/// When it was looked, and for what.
#[derive(Debug, Default)]
pub(crate) struct Looked {
    /// For grants that run low.
    pub(crate) low: MonoTime,
    /// For budgets whose window ends soon.
    pub(crate) next: MonoTime,
    /// When more was asked for ahead of need.
    pub(crate) asked: BTreeMap<BudgetId, MonoTime>,
}

/// How far reports have come, where there is more to tell than fits into one.
#[derive(Debug, Default)]
pub(crate) struct Upto {
    pub(crate) active: BudgetId,
    pub(crate) retired: (BudgetId, WindowId),
}
