//! The state of a simulated node.

use crate::harness::seed_campaign::Violation;
use crate::model::journal_disk::Disk;
use crate::model::request_state::Request;
use crate::model::tally_memory::MachineMemory;
use crate::oracles::true_spending::{HoldingKey, SpendingOracle};
use crate::plans::plan_format::{Plan, budget_index};
use quorate_domain::{Amount, BudgetId, MonoTime, PlaceId, SessionId, WindowId};
use quorate_ledger::{Account, Ledger, Mark};
use quorate_wallet::{Marks, Overdrafts, Overrun, OverspendMark, Reservation, Speech, Wallet};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A node.
#[derive(Debug, Default)]
pub(crate) struct Node {
    pub(crate) index: usize,
    pub(crate) is_up: bool,
    /// Which life of the node this is: what was meant for an earlier one does not reach it.
    pub(crate) boot: u64,
    pub(crate) drops_inbound: bool,
    pub(crate) drops_outbound: bool,
    pub(crate) is_paused: bool,
    /// When it last went on after it stood still.
    pub(crate) resumed_at: u64,
    /// Since when nothing keeps it from the ledger.
    pub(crate) connected_since: u64,
    pub(crate) replica: Ledger,
    pub(crate) applied: usize,
    pub(crate) wallet: Option<Arc<Wallet>>,
    pub(crate) disk: Disk,
    pub(crate) memory: Arc<MachineMemory>,
    pub(crate) writing: Option<Marks>,
    pub(crate) call: Option<(u64, LedgerCall)>,
    pub(crate) calls_sent: u64,
    /// When the barrier under way was asked for, and the latest that was answered.
    pub(crate) barrier: Option<MonoTime>,
    pub(crate) as_of: Option<MonoTime>,
    pub(crate) queued: BTreeMap<PlaceId, usize>,
    /// Requests that were billed while the node stood still.
    pub(crate) billed_while_paused: Vec<usize>,
    /// Overrun that nobody was told of yet, because the journal does not hold it.
    pub(crate) pending_overruns: Vec<PendingOverrun>,
    pub(crate) overdrawn: OverspendState,
    pub(crate) wakes_at: Option<u64>,
    /// It drains, and comes back so long after.
    pub(crate) drain_downtime_us: Option<u64>,
    /// Its line, as it was when it was looked at last.
    queue_snapshot: QueueSnapshot,
}

/// What is seen of a node's line.
#[derive(Debug, Default)]
struct QueueSnapshot {
    /// What those in it have taken already.
    held: Vec<(BudgetId, WindowId, Amount)>,
    /// The budget that each of them lacks.
    lacks: BTreeMap<PlaceId, BudgetId>,
}

impl Node {
    pub(crate) fn new(index: usize) -> Self {
        Self { index, ..Self::default() }
    }

    pub(crate) fn session(&self) -> Option<SessionId> {
        self.wallet.as_ref().map(|wallet| wallet.session())
    }

    /// The requests in its line.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = usize> {
        self.queued.values().copied()
    }

    /// Takes down what is to be seen of its line, after something has happened to it.
    pub(crate) fn snapshot_queue(&mut self) {
        let wallet = self.wallet.as_ref().filter(|_| self.is_up && !self.queued.is_empty());
        self.queue_snapshot = wallet.map_or_else(QueueSnapshot::default, |wallet| QueueSnapshot {
            held: wallet.held_in_line(),
            lacks: self.queued.keys().filter_map(|id| Some((*id, wallet.lacks(*id)?))).collect(),
        });
    }

    /// What requests in its line need of the ledger, budget by budget.
    pub(crate) fn needs(&self, plan: &Plan) -> impl Iterator<Item = (BudgetId, u64)> {
        self.queue_snapshot.lacks.iter().map(|(id, budget)| {
            let request = &plan.requests[self.queued[id]];
            (*budget, plan.budgets[budget_index(*budget)].max_reservation(request))
        })
    }

    pub(crate) fn has_line(&self) -> bool {
        self.wallet.as_ref().is_some_and(|wallet| wallet.has_line())
    }

    /// I2: what is true of this node's spending is below what its journal holds, or known to the ledger.
    pub(crate) fn check(&self, oracle: &SpendingOracle, ledger: &Ledger) -> Result<(), Violation> {
        let Some(wallet) = self.wallet.as_ref().filter(|_| self.is_up) else { return Ok(()) };
        let session = wallet.session();
        for account in wallet.accounts() {
            let (budget, window) = (account.budget(), account.window().id);
            let taken = oracle.spending((budget, window, session)).taken();
            let durable = self.disk.bound(session, budget, window).get();
            // The journal forgets what the ledger knows.
            // The ledger keeps no window of which it does not know all.
            let Some(shown) = ledger.budget(budget).and_then(|it| it.account(window)) else { continue };
            let known = shown.holding(session).map_or(0, |held| held.used.get());
            if taken > durable.max(known) {
                let what =
                    format!("node {}, budget {budget}: {taken} taken, {durable} in the journal", self.index);
                return Err(Violation { id: "I2".to_owned(), what });
            }
        }
        Ok(())
    }

    /// What the ledger has granted by name to requests of this node that wait for it still, and what those in line
    /// have taken of this budget already.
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

/// What a node waits for an answer to.
#[derive(Debug)]
pub(crate) enum LedgerCall {
    /// Part of the journal; the session is opened with the rest.
    UploadMarks(Vec<Mark>),
    Open,
    Sync(Speech, MonoTime),
    Close,
}

/// Overrun of a request whose end nobody has heard of yet, because no journal holds it.
#[derive(Debug)]
pub(crate) struct PendingOverrun {
    pub(crate) overrun: Overrun,
    /// What is in the books of its session.
    pub(crate) booked: Vec<(HoldingKey, u64)>,
    /// What is told as overspent, since its session is over.
    pub(crate) owed: Vec<(BudgetId, u64)>,
}

/// A node's part in it.
#[derive(Debug, Default)]
pub(crate) struct OverspendState {
    /// Of this life of the node.
    pub(crate) overdrafts: Option<Arc<Overdrafts>>,
    /// Requests that may not be sent before the journal holds what they may overspend.
    pub(crate) uncovered: Vec<(usize, Reservation)>,
    pub(crate) writing: Option<Vec<OverspendMark>>,
}

impl OverspendState {
    /// What was foreseen of requests that its node has not sent, and never will.
    pub(crate) fn never_sent(&self, requests: &[Request]) -> impl Iterator<Item = (BudgetId, u64)> {
        let unsent = self.uncovered.iter().flat_map(|(number, _)| &requests[*number].overdrawn);
        unsent.map(|(budget, _, reserved)| (*budget, *reserved))
    }
}
