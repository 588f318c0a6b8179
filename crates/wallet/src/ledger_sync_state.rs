//! The state that a wallet keeps from one sync message to the next.

use quorate_domain::{BudgetId, MonoTime, Round, WindowId};
use quorate_ledger::Place;
use std::collections::BTreeMap;

/// What was said last, and what is known of rounds under way.
#[derive(Debug, Default)]
pub(crate) struct SyncState {
    pub(crate) sequence: u64,
    pub(crate) last_report: MonoTime,
    pub(crate) scan: LostGrantScan,
    /// The places that the ledger knows, where it knows any; `None` where nobody knows what it has heard.
    pub(crate) sent_entries: BTreeMap<BudgetId, Option<Vec<Place>>>,
    /// When buckets were asked for somebody who waits.
    pub(crate) rate_limit_polls: BTreeMap<BudgetId, MonoTime>,
    pub(crate) prefetch: PrefetchState,
    /// Rounds that a last call waits for, and since when.
    pub(crate) rounds: BTreeMap<BudgetId, (Round, MonoTime)>,
}

impl SyncState {
    /// Nobody knows what the ledger has heard of who waits for a budget, or it means nothing any more: say it again.
    pub(crate) fn resend_queue(&mut self, budget: BudgetId) {
        self.sent_entries.insert(budget, None);
    }

    /// Another window of the budget is open.
    pub(crate) fn window_rolled(&mut self, budget: BudgetId) {
        self.rounds.remove(&budget);
        if let Some(sent_entries) = self.sent_entries.get_mut(&budget) {
            *sent_entries = None;
        }
    }
}

/// How far grants were searched for that no answer told of.
#[derive(Debug, Default)]
pub(crate) struct LostGrantScan {
    /// When the last one was.
    pub(crate) last: MonoTime,
    /// Where it ended, if it did not come to the end.
    pub(crate) after: Option<(BudgetId, WindowId)>,
    /// Whether the next one is not to wait.
    pub(crate) is_due: bool,
    /// How often everything was searched.
    pub(crate) passes: usize,
}

/// When it was looked, and for what.
#[derive(Debug, Default)]
pub(crate) struct PrefetchState {
    /// For grants that run low.
    pub(crate) low: MonoTime,
    /// For budgets whose window ends soon.
    pub(crate) next: MonoTime,
    /// When more was asked for ahead of need.
    pub(crate) asked: BTreeMap<BudgetId, MonoTime>,
}

/// How far reports have come, where there is more to tell than fits into one.
#[derive(Debug, Default)]
pub(crate) struct ReportCursor {
    pub(crate) active: BudgetId,
    pub(crate) retired: (BudgetId, WindowId),
}
