//! The state of a simulated node.

use crate::harness::seed_campaign::Violation;
use crate::model::journal_disk::Disk;
use crate::model::request_state::Request;
use crate::model::tally_memory::MachineMemory;
use crate::oracles::true_spending::{Oracle, Spot};
use crate::plans::plan_format::{Plan, place_of};
use quorate_domain::{Amount, BudgetId, MonoTime, PlaceId, SessionId, WindowId};
use quorate_ledger::{Account, Ledger, Mark};
use quorate_wallet::{Marks, Overdrafts, Overrun, OverspendMark, Reservation, Speech, Wallet};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A node.
#[derive(Debug, Default)]
pub(crate) struct Node {
    pub(crate) place: usize,
    pub(crate) is_up: bool,
    /// Which life of the node this is: what was meant for an earlier one does not reach it.
    pub(crate) life: u64,
    pub(crate) is_deaf: bool,
    pub(crate) is_mute: bool,
    pub(crate) is_paused: bool,
    /// When it last went on after it stood still.
    pub(crate) runs_since: u64,
    /// Since when nothing keeps it from the ledger.
    pub(crate) free_since: u64,
    pub(crate) replica: Ledger,
    pub(crate) applied: usize,
    pub(crate) wallet: Option<Arc<Wallet>>,
    pub(crate) disk: Disk,
    pub(crate) memory: Arc<MachineMemory>,
    pub(crate) writing: Option<Marks>,
    pub(crate) exchange: Option<(u64, Exchange)>,
    pub(crate) exchanges: u64,
    /// When the barrier under way was asked for, and the latest that was answered.
    pub(crate) barrier: Option<MonoTime>,
    pub(crate) as_of: Option<MonoTime>,
    pub(crate) tickets: BTreeMap<PlaceId, usize>,
    /// Requests that were billed while the node stood still.
    pub(crate) late: Vec<usize>,
    /// Overrun that nobody was told of yet, because the journal does not hold it.
    pub(crate) untold: Vec<Untold>,
    pub(crate) overdrawn: Overdrawn,
    pub(crate) looks_at: Option<u64>,
    /// It drains, and comes back so long after.
    pub(crate) drains: Option<u64>,
    /// Its line, as it was when it was looked at last.
    line: LineSeen,
}

/// What is seen of a node's line.
#[derive(Debug, Default)]
struct LineSeen {
    /// What those in it have taken already.
    held: Vec<(BudgetId, WindowId, Amount)>,
    /// The budget that each of them lacks.
    lacks: BTreeMap<PlaceId, BudgetId>,
}

impl Node {
    pub(crate) fn new(place: usize) -> Self {
        Self { place, ..Self::default() }
    }

    pub(crate) fn session(&self) -> Option<SessionId> {
        self.wallet.as_ref().map(|wallet| wallet.session())
    }

    /// The requests in its line.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = usize> {
        self.tickets.values().copied()
    }

    /// Takes down what is to be seen of its line, after something has happened to it.
    pub(crate) fn look_at_line(&mut self) {
        let wallet = self.wallet.as_ref().filter(|_| self.is_up && !self.tickets.is_empty());
        self.line = wallet.map_or_else(LineSeen::default, |wallet| LineSeen {
            held: wallet.held_in_line(),
            lacks: self.tickets.keys().filter_map(|id| Some((*id, wallet.lacks(*id)?))).collect(),
        });
    }

    /// What requests in its line need of the ledger, budget by budget.
    pub(crate) fn needs(&self, plan: &Plan) -> impl Iterator<Item = (BudgetId, u64)> {
        self.line.lacks.iter().map(|(id, budget)| {
            let request = &plan.requests[self.tickets[id]];
            (*budget, plan.budgets[place_of(*budget)].most_of(request))
        })
    }

    pub(crate) fn has_line(&self) -> bool {
        self.wallet.as_ref().is_some_and(|wallet| wallet.has_line())
    }

    /// I2: what is true of this node's spending is below what its journal holds, or known to the ledger.
    pub(crate) fn check(&self, oracle: &Oracle, ledger: &Ledger) -> Result<(), Violation> {
        let Some(wallet) = self.wallet.as_ref().filter(|_| self.is_up) else { return Ok(()) };
        let session = wallet.session();
        for account in wallet.accounts() {
            let (budget, window) = (account.budget(), account.window().id);
            let taken = oracle.truth((budget, window, session)).taken();
            let durable = self.disk.bound(session, budget, window).get();
            // The journal forgets what the ledger knows.
            // The ledger keeps no window of which it does not know all.
            let Some(shown) = ledger.budget(budget).and_then(|it| it.account(window)) else { continue };
            let known = shown.holding(session).map_or(0, |held| held.used.get());
            if taken > durable.max(known) {
                let what =
                    format!("node {}, budget {budget}: {taken} taken, {durable} in the journal", self.place);
                return Err(Violation { id: "I2".to_owned(), what });
            }
        }
        Ok(())
    }

    /// What the ledger has granted by name to requests of this node that wait for it still, and what those in line
    /// have taken of this budget already.
    pub(crate) fn granted_by_name(&self, account: &Account, budget: BudgetId) -> u64 {
        let of_it =
            |(of, window, _): &&(BudgetId, WindowId, Amount)| (*of, *window) == (budget, account.window().id);
        let taken: u64 = self.line.held.iter().filter(of_it).map(|(_, _, amount)| amount.get()).sum();
        let Some(holding) = self.session().and_then(|session| account.holding(session)) else { return taken };
        let is_awaited = |id: &PlaceId| self.line.lacks.get(id) == Some(&budget);
        let awaited = holding.served.iter().filter(|(id, _)| is_awaited(id));
        taken + awaited.map(|(_, amount)| amount.get()).sum::<u64>()
    }
}

/// What a node waits for an answer to.
#[derive(Debug)]
pub(crate) enum Exchange {
    /// Part of the journal; the session is opened with the rest.
    Telling(Vec<Mark>),
    Opening,
    Saying(Speech, MonoTime),
    Closing,
}

/// Overrun of a request whose end nobody has heard of yet, because no journal holds it.
#[derive(Debug)]
pub(crate) struct Untold {
    pub(crate) overrun: Overrun,
    /// What is in the books of its session.
    pub(crate) booked: Vec<(Spot, u64)>,
    /// What is told as overspent, since its session is over.
    pub(crate) owed: Vec<(BudgetId, u64)>,
}

/// A node's part in it.
#[derive(Debug, Default)]
pub(crate) struct Overdrawn {
    /// Of this life of the node.
    pub(crate) drafts: Option<Arc<Overdrafts>>,
    /// Requests that may not be sent before the journal holds what they may overspend.
    pub(crate) uncovered: Vec<(usize, Reservation)>,
    pub(crate) writing: Option<Vec<OverspendMark>>,
}

impl Overdrawn {
    /// What was foreseen of requests that its node has not sent, and never will.
    pub(crate) fn never_sent(&self, requests: &[Request]) -> impl Iterator<Item = (BudgetId, u64)> {
        let unsent = self.uncovered.iter().flat_map(|(number, _)| &requests[*number].overdrawn);
        unsent.map(|(budget, _, reserved)| (*budget, *reserved))
    }
}
