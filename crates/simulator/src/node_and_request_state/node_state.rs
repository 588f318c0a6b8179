//! The state of a simulated node.

use crate::harness::seed_campaign::Violation;
use crate::node_and_request_state::in_memory_tally_store::MachineMemory;
use crate::node_and_request_state::journal_disk::Disk;
use crate::node_and_request_state::request_state::Request;
use crate::oracles::true_spending::{HoldingKey, SpendingOracle};
use crate::plans::plan_format::{Plan, budget_index};
use quorate_domain::{Amount, BudgetId, MonoTime, PlaceId, SessionId, WindowId};
use quorate_ledger::{Account, Ledger, Outcome, Watermark};
use quorate_wallet::{
    DirectMessage, JournalBatch, Overdrafts, Overrun, OverspendMark, Reservation, SyncMessage, Wallet,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A simulated node: a real wallet, a lagging replica of the ledger, and a journal.
#[derive(Debug, Default)]
pub(crate) struct Node {
    pub(crate) index: usize,
    pub(crate) is_up: bool,
    /// The number of times that the node has started. The node ignores events addressed to an earlier boot.
    pub(crate) boot: u64,
    pub(crate) drops_inbound: bool,
    pub(crate) drops_outbound: bool,
    pub(crate) is_paused: bool,
    /// When the node's latest pause ended.
    pub(crate) resumed_at: u64,
    /// When the node last opened a session, or recovered from a partition or a pause.
    pub(crate) connected_since: u64,
    pub(crate) replica: Ledger,
    pub(crate) applied: usize,
    pub(crate) wallet: Option<Arc<Wallet>>,
    pub(crate) disk: Disk,
    pub(crate) memory: Arc<MachineMemory>,
    pub(crate) writing: Option<JournalBatch>,
    pub(crate) call: Option<(u64, LedgerCall)>,
    pub(crate) direct_calls: BTreeMap<u64, DirectCall>,
    pub(crate) calls_sent: u64,
    /// When the pending read barrier was requested. `as_of` is that time for the latest completed one.
    pub(crate) barrier: Option<MonoTime>,
    pub(crate) as_of: Option<MonoTime>,
    pub(crate) queued: BTreeMap<PlaceId, usize>,
    /// Requests that were billed while the node was paused, and are not settled yet.
    pub(crate) billed_while_paused: Vec<usize>,
    /// Overruns whose responses are held back until the journal records them.
    pub(crate) pending_overruns: Vec<PendingOverrun>,
    pub(crate) overdrawn: OverspendState,
    pub(crate) wakes_at: Option<u64>,
    /// If the node is draining, how long it will stay down afterwards.
    pub(crate) drain_downtime_us: Option<u64>,
    /// The wallet's queue as of the latest [`Node::snapshot_queue`].
    queue_snapshot: QueueSnapshot,
}

/// The checkers' view of a wallet's queue.
#[derive(Debug, Default)]
struct QueueSnapshot {
    /// The amounts that queued requests have already reserved.
    held: Vec<(BudgetId, WindowId, Amount)>,
    /// The budget that each queued request is waiting for.
    lacks: BTreeMap<PlaceId, BudgetId>,
}

impl Node {
    pub(crate) fn new(index: usize) -> Self {
        Self { index, ..Self::default() }
    }

    pub(crate) fn session(&self) -> Option<SessionId> {
        self.wallet.as_ref().map(|wallet| wallet.session())
    }

    /// Returns the numbers of the queued requests.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = usize> {
        self.queued.values().copied()
    }

    /// Refreshes the snapshot of the wallet's queue. Call it after an event has affected the node.
    pub(crate) fn snapshot_queue(&mut self) {
        let wallet = self.wallet.as_ref().filter(|_| self.is_up && !self.queued.is_empty());
        self.queue_snapshot = wallet.map_or_else(QueueSnapshot::default, |wallet| QueueSnapshot {
            held: wallet.held_by_queue(),
            lacks: self.queued.keys().filter_map(|id| Some((*id, wallet.awaited_budget(*id)?))).collect(),
        });
    }

    /// Returns, for each queued request, the budget that it is waiting for and the amount that it wants.
    pub(crate) fn needs(&self, plan: &Plan) -> impl Iterator<Item = (BudgetId, u64)> {
        self.queue_snapshot.lacks.iter().map(|(id, budget)| {
            let request = &plan.requests[self.queued[id]];
            (*budget, plan.budgets[budget_index(*budget)].max_reservation(request))
        })
    }

    pub(crate) fn has_queue(&self) -> bool {
        self.wallet.as_ref().is_some_and(|wallet| wallet.has_queued())
    }

    /// Checks that the node's true spending is covered by its journal or known to the ledger (I2).
    pub(crate) fn check(&self, oracle: &SpendingOracle, ledger: &Ledger) -> Result<(), Violation> {
        let Some(wallet) = self.wallet.as_ref().filter(|_| self.is_up) else { return Ok(()) };
        let session = wallet.session();
        for account in wallet.accounts() {
            let (budget, window) = (account.budget(), account.window().id);
            let taken = oracle.spending((budget, window, session)).taken();
            let durable = self.disk.bound(session, budget, window).get();
            // The journal drops marks once the ledger knows the spending. The ledger in turn drops a window
            // only once it knows all spending in it.
            let Some(shown) = ledger.budget(budget).and_then(|it| it.account(window)) else { continue };
            let known = shown.holding(session).map_or(0, |held| held.used.get());
            let logged = ledger
                .direct_grants()
                .watermark(session, budget, window)
                .map_or(0, |it| it.spent_bound.get());
            // An ended session's holding may have been closed. Its whole grant counts then, which I3 checks.
            let is_closed = !ledger.is_live(session) && shown.holding(session).is_none();
            if taken > durable.max(known).max(logged) && !is_closed {
                let what =
                    format!("node {}, budget {budget}: {taken} taken, {durable} in the journal", self.index);
                return Err(Violation { id: "I2".to_owned(), what });
            }
        }
        Ok(())
    }

    /// Returns the amount of `budget` that is set aside for this node's queued requests: the ledger's grants
    /// to specific requests that still wait for them, plus the amounts that queued requests have already
    /// reserved.
    pub(crate) fn granted_to_queued(&self, account: &Account, budget: BudgetId) -> u64 {
        let matches =
            |(of, window, _): &&(BudgetId, WindowId, Amount)| (*of, *window) == (budget, account.window().id);
        let taken: u64 =
            self.queue_snapshot.held.iter().filter(matches).map(|(_, _, amount)| amount.get()).sum();
        let Some(holding) = self.session().and_then(|session| account.holding(session)) else { return taken };
        let is_awaited = |id: &PlaceId| self.queue_snapshot.lacks.get(id) == Some(&budget);
        let awaited = holding.served.iter().filter(|(id, _)| is_awaited(id));
        taken + awaited.map(|(_, amount)| amount.get()).sum::<u64>()
    }
}

/// The call to the ledger that a node is waiting for.
#[derive(Debug)]
pub(crate) enum LedgerCall {
    /// An upload of part of the watermarks. It holds the remainder, which is sent when the session is opened.
    UploadMarks(Vec<Watermark>),
    Open,
    Sync(SyncMessage, MonoTime),
    Close,
}

/// A message with requests for direct grants, until its response is applied.
#[derive(Debug)]
pub(crate) struct DirectCall {
    pub(crate) message: DirectMessage,
    pub(crate) timeout_at: u64,
    pub(crate) outcome: Option<Outcome>,
}

/// A request's overrun that is not journalled yet, so the client has not seen the end of its response.
#[derive(Debug)]
pub(crate) struct PendingOverrun {
    pub(crate) overrun: Overrun,
    /// The part that is charged to the request's session.
    pub(crate) booked: Vec<(HoldingKey, u64)>,
    /// The part that is reported as overspend, because the session has ended.
    pub(crate) owed: Vec<(BudgetId, u64)>,
}

/// A node's state for requests that overspend.
#[derive(Debug, Default)]
pub(crate) struct OverspendState {
    /// The overspend record of the current process.
    pub(crate) overdrafts: Option<Arc<Overdrafts>>,
    /// Requests that must not be sent until the journal covers their overspend.
    pub(crate) uncovered: Vec<(usize, Reservation)>,
    pub(crate) writing: Option<Vec<OverspendMark>>,
}

impl OverspendState {
    /// Returns the overspend reserved by the requests that are still waiting for the journal.
    pub(crate) fn never_sent(&self, requests: &[Request]) -> impl Iterator<Item = (BudgetId, u64)> {
        let unsent = self.uncovered.iter().flat_map(|(number, _)| &requests[*number].overdrawn);
        unsent.map(|(budget, _, reserved)| (*budget, *reserved))
    }
}
