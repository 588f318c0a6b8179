//! The state that a wallet keeps from one sync message to the next.

use quorate_domain::{BudgetId, MonoTime, Round, WindowId};
use quorate_ledger::{QueueEntry, Release};
use std::collections::BTreeMap;
use std::time::Duration;

/// How often idle accounts are evicted, and unknown direct grants adopted.
const UPKEEP_INTERVAL: Duration = Duration::from_millis(250);

/// The record of the messages sent so far, and of the recall rounds being awaited.
#[derive(Debug, Default)]
pub(crate) struct SyncState {
    pub(crate) sequence: u64,
    pub(crate) last_report: MonoTime,
    /// The time of the last message, or of the last finding that the ledger needs none.
    pub(crate) last_heartbeat: MonoTime,
    last_upkeep: MonoTime,
    pub(crate) reserves: ReserveScan,
    /// The holdings to release with the next direct message. The scan finds them again if that is lost.
    pub(crate) releases: BTreeMap<(BudgetId, WindowId), Release>,
    pub(crate) scan: LostGrantScan,
    /// The queue entries last sent for each budget. `None` means that the ledger's copy is unknown.
    pub(crate) sent_entries: BTreeMap<BudgetId, Option<Vec<QueueEntry>>>,
    /// The time of the last grant request for each rate limit.
    pub(crate) rate_limit_polls: BTreeMap<BudgetId, MonoTime>,
    pub(crate) prefetch: PrefetchState,
    /// The round that each budget's last calls are waiting for, and the start of that wait.
    pub(crate) rounds: BTreeMap<BudgetId, (Round, MonoTime)>,
}

impl SyncState {
    /// Returns whether the periodic work on accounts is due, and if so restarts its interval.
    pub(crate) fn begin_upkeep(&mut self, now: MonoTime) -> bool {
        let is_due = now.since(self.last_upkeep) >= UPKEEP_INTERVAL;
        if is_due {
            self.last_upkeep = now;
        }
        is_due
    }

    /// Forces a budget's queue to be sent again, because the ledger's copy is unknown or void.
    pub(crate) fn resend_queue(&mut self, budget: BudgetId) {
        self.sent_entries.insert(budget, None);
    }

    /// Resets a budget's state after its window has rolled.
    pub(crate) fn window_rolled(&mut self, budget: BudgetId) {
        self.rounds.remove(&budget);
        if let Some(sent_entries) = self.sent_entries.get_mut(&budget) {
            *sent_entries = None;
        }
    }
}

/// The progress of the scan for grants whose response was lost.
#[derive(Debug, Default)]
pub(crate) struct LostGrantScan {
    /// The time of the last batch.
    pub(crate) last: MonoTime,
    /// The last key of that batch, unless it reached the end.
    pub(crate) after: Option<(BudgetId, WindowId)>,
    /// Whether the next batch should run without waiting.
    pub(crate) is_due: bool,
    /// The number of passes begun.
    pub(crate) passes: usize,
}

/// The progress of the scan of standing reserves.
#[derive(Debug, Default)]
pub(crate) struct ReserveScan {
    last: Option<MonoTime>,
    /// The budget with which the next batch begins.
    pub(crate) from: BudgetId,
    /// The version of each recalled budget's account, and the time at which the scan first saw it.
    pub(crate) recalled: BTreeMap<BudgetId, (u64, MonoTime)>,
}

impl ReserveScan {
    /// Returns whether a batch is due, and if so restarts its interval.
    pub(crate) fn begin_batch(&mut self, now: MonoTime) -> bool {
        let is_due = self.last.is_none_or(|last| now.since(last) >= UPKEEP_INTERVAL);
        if is_due {
            self.last = Some(now);
        }
        is_due
    }
}

/// The times of the latest prefetch scans and requests.
#[derive(Debug, Default)]
pub(crate) struct PrefetchState {
    /// The last scan for low grants.
    pub(crate) low: MonoTime,
    /// The last scan for windows that end soon.
    pub(crate) next: MonoTime,
    /// The last prefetch for each budget.
    pub(crate) asked: BTreeMap<BudgetId, MonoTime>,
}

/// The position from which the next report continues, if not all accounts fit in one.
#[derive(Debug, Default)]
pub(crate) struct ReportCursor {
    pub(crate) active: BudgetId,
    pub(crate) retired: (BudgetId, WindowId),
}
