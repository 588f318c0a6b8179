//! The judge: knows what providers billed and what is reserved, which no node sees, and holds the promises against it.

use crate::coverage_states::Reached;
use quorate_domain::{BudgetId, KeyId, NodeId, SessionId, WindowId};
use quorate_ledger::{Budget, Ledger, Session, SessionState};
use quorate_simulator::{Coverage, Overspending, Rates, Reserved, Violation};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Where a reservation was made.
pub(crate) type HoldingKey = (BudgetId, WindowId, SessionId);

#[derive(Clone, Copy, Debug, Default)]
struct TrueSpending {
    billed: u64,
    in_flight: u64,
    /// Charged in full because nobody heard what it cost.
    assumed: u64,
    /// Billed beyond what was reserved; and what of it the client was told.
    excess: u64,
    delivered_overrun: u64,
}

/// A request that waits, and the least that was unreserved of each budget of its path since it came (G2).
#[derive(Clone, Debug)]
pub(crate) struct Wait {
    pub(crate) session: SessionId,
    /// Before that it has patience, by any clock: no last call in line is its own.
    pub(crate) last_call_at: Duration,
    /// Those of its path, and what it needs of each.
    pub(crate) budgets: Vec<(BudgetId, u64)>,
    pub(crate) least: BTreeMap<BudgetId, i128>,
}

/// When a key was withdrawn.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Revocation {
    pub(crate) committed: Option<Duration>,
    pub(crate) returned: Option<Duration>,
}

/// The judge.
#[derive(Debug, Default)]
pub(crate) struct Checker {
    by_holding: BTreeMap<HoldingKey, TrueSpending>,
    /// The highest limit that was ever set, or may have been.
    pub(crate) allowed: BTreeMap<BudgetId, u64>,
    pub(crate) rates: Rates,
    /// Buckets that go by estimates.
    pub(crate) by_estimate: BTreeSet<BudgetId>,
    /// Budgets of requests that run at the same time: G1 says of them that no more run than their limits (I11).
    pub(crate) permits: BTreeSet<BudgetId>,
    pub(crate) overspending: Overspending,
    /// Nodes whose journal was put back, or that were removed: what they overspent may never be told.
    pub(crate) lost: BTreeSet<NodeId>,
    pub(crate) waits: BTreeMap<usize, Wait>,
    pub(crate) revocations: BTreeMap<KeyId, Revocation>,
    /// Digests of the history by index, whoever had it first.
    log_digests: BTreeMap<u64, ([u8; 32], usize)>,
    hashes: BTreeMap<u64, ([u8; 32], usize)>,
    leaders: BTreeSet<(u64, usize)>,
    pub(crate) coverage: Coverage<Reached>,
    pub(crate) violation: Option<Violation>,
    pub(crate) admitted: u64,
    pub(crate) denied: u64,
}

impl Checker {
    pub(crate) fn violate(&mut self, id: &str, what: String) {
        let id = id.to_owned();
        self.violation.get_or_insert(Violation { id, what });
    }

    pub(crate) fn reach(&mut self, state: Reached) {
        self.coverage.reach(state);
    }

    /// A reservation came to nothing.
    pub(crate) fn released(&mut self, holdings: &[(HoldingKey, u64)]) {
        for (key, reserved) in holdings {
            self.by_holding.entry(*key).or_default().in_flight -= reserved;
        }
    }

    /// Somebody holds so much, for which a provider will be asked (G1: it will never be more than is allowed).
    pub(crate) fn reserved(&mut self, holdings: &[(HoldingKey, u64)]) {
        for ((budget, window, session), amount) in holdings {
            self.by_holding.entry((*budget, *window, *session)).or_default().in_flight += amount;
            let of_window = self.by_holding.iter().filter(|((b, w, _), _)| (b, w) == (budget, window));
            let taken: u64 = of_window.map(|(_, spending)| spending.billed + spending.in_flight).sum();
            let allowed = self.allowed.get(budget).copied().unwrap_or(u64::MAX);
            if taken > allowed && !self.rates.has(*budget) {
                let what = format!("{taken} billed and reserved of {allowed}, budget {budget}");
                self.violate("G1", what);
            }
        }
    }

    /// A provider bills.
    pub(crate) fn billed(
        &mut self,
        holdings: &[(HoldingKey, u64)],
        (node, stamps, actual): (NodeId, &BTreeMap<BudgetId, Reserved>, u64),
    ) {
        for (key, reserved) in holdings {
            let then = stamps.get(&key.0).copied().unwrap_or_default();
            let (within, beyond) = (actual.min(*reserved), actual.saturating_sub(*reserved));
            self.rates.billed(key.0, then, (within, beyond));
            let spending = self.by_holding.entry(*key).or_default();
            spending.in_flight -= reserved;
            spending.billed += actual.min(*reserved);
            spending.excess += actual.saturating_sub(*reserved);
            // When its session is over, a node tells of that as overspent.
            self.overspending.may_be_told(node, key.0, actual.saturating_sub(*reserved));
        }
    }

    /// A request has ended whose provider billed so much.
    pub(crate) fn overrun_delivered(&mut self, holdings: &[(HoldingKey, u64)], actual: u64) {
        for (key, reserved) in holdings.iter().filter(|(_, reserved)| *reserved < actual) {
            self.by_holding.entry(*key).or_default().delivered_overrun += actual - reserved;
            let is_by_estimate = self.by_estimate.contains(&key.0);
            self.reach(if is_by_estimate { Reached::BeyondEstimate } else { Reached::Overrun });
        }
    }

    /// Nobody will hear what it cost: its node charges the bound.
    pub(crate) fn charged_in_full(
        &mut self,
        holdings: &[(HoldingKey, u64)],
        (node, stamps): (NodeId, &BTreeMap<BudgetId, Reserved>),
        (bound, actual): (u64, u64),
    ) {
        for (key, reserved) in holdings {
            let then = stamps.get(&key.0).copied().unwrap_or_default();
            // Of what goes by estimates the bound is beyond what was reserved, too.
            let beyond = bound.saturating_sub(actual.max(*reserved));
            self.rates.assumed(key.0, then, beyond);
            self.overspending.may_be_told(node, key.0, beyond);
            self.by_holding.entry(*key).or_default().assumed += reserved.saturating_sub(actual);
        }
    }

    /// For each request that waits: what is unreserved now (G2).
    pub(crate) fn sample_unreserved(
        &mut self,
        ledger: &Ledger,
        held_by_queued: &BTreeMap<BudgetId, u64>,
        at: Duration,
    ) {
        let mut waits = std::mem::take(&mut self.waits);
        let mut known: BTreeMap<BudgetId, i128> = BTreeMap::new();
        let held = |budget| i128::from(held_by_queued.get(&budget).copied().unwrap_or(0));
        for wait in waits.values_mut() {
            for (budget, need) in &wait.budgets {
                let unreserved = || self.unreserved(ledger, *budget) - held(*budget);
                let unreserved = *known.entry(*budget).or_insert_with(unreserved);
                let now = left_by_others(
                    ledger,
                    (*budget, *need),
                    (wait.session, at >= wait.last_call_at),
                    unreserved,
                );
                let least = wait.least.entry(*budget).or_insert(i128::MAX);
                *least = now.min(*least);
            }
        }
        self.waits = waits;
    }

    /// What was granted by name counts as reserved, whether the request has taken it or not: an instant at which it was counted
    /// twice looks scarcer than it was, which may hide a false denial and never makes one up.
    fn unreserved(&self, ledger: &Ledger, budget: BudgetId) -> i128 {
        let Some(found) = ledger.budget(budget) else { return 0 };
        let account = found.current();
        let window = account.window().id;
        let (mut gone, mut held) = (0_i128, 0_u64);
        for (session, holding) in account.holdings() {
            held += holding.used.get();
            let spending = self.by_holding.get(&(budget, window, session)).copied().unwrap_or_default();
            let served: u64 = holding.served.values().map(|amount| amount.get()).sum();
            gone +=
                i128::from((spending.billed + spending.in_flight + spending.assumed).max(holding.used.get()));
            gone += i128::from(served);
        }
        let closed = account.used().get() - held;
        let excess = |((of, in_window, _), spending): (&HoldingKey, &TrueSpending)| {
            if (*of, *in_window) == (budget, window) { spending.excess } else { 0 }
        };
        let overrun = account.overrun().get().max(self.by_holding.iter().map(excess).sum());
        let beyond = overrun + account.overspend().get();
        let unreported = self.overspending.untold(budget, ledger);
        i128::from(found.limit_at(ledger.time()).get()) - gone - i128::from(closed + beyond + unreported)
    }

    /// A request is turned away (G2).
    pub(crate) fn denied(&mut self, number: usize, budget: BudgetId, (need, doubtful): (u64, u64)) {
        let least = self.waits.get(&number).and_then(|wait| wait.least.get(&budget)).copied();
        if let Some(least) = least.filter(|least| *least >= i128::from(need) + i128::from(doubtful)) {
            let what = format!(
                "request {number} was denied {need} of budget {budget}; never less than {least} was unreserved"
            );
            self.violate("G2", what);
        }
    }

    /// A node lets a request of a key through (G3).
    pub(crate) fn key_admitted(&mut self, key: KeyId, at: Duration, bound: Duration) {
        let Some(revocation) = self.revocations.get(&key).copied() else { return };
        if let Some(returned) = revocation.returned.filter(|returned| at > *returned) {
            self.violate("G3", format!("key {key} was admitted {:?} after its revocation", at - returned));
        }
        let Some(committed) = revocation.committed.filter(|committed| at > *committed) else { return };
        self.reach(Reached::RevokedKeyWithinBound);
        if at - committed > bound {
            self.violate("G3", format!("key {key} was admitted {:?} after the commit", at - committed));
        }
    }

    /// What a node has come to, and by which way (I9).
    pub(crate) fn check_log_digest(&mut self, node: usize, index: u64, digest: [u8; 32]) {
        Self::check_equal(&mut self.log_digests, (node, index, digest))
            .unwrap_or_else(|what| self.violate("I9", what));
    }

    /// The fingerprint of all of a node's state (I9).
    pub(crate) fn check_state_hash(&mut self, node: usize, index: u64, digest: [u8; 32]) {
        Self::check_equal(&mut self.hashes, (node, index, digest))
            .unwrap_or_else(|what| self.violate("I9", what));
    }

    fn check_equal(
        known: &mut BTreeMap<u64, ([u8; 32], usize)>,
        (node, index, digest): (usize, u64, [u8; 32]),
    ) -> Result<(), String> {
        let (first, of) = *known.entry(index).or_insert((digest, node));
        if first == digest {
            return Ok(());
        }
        Err(format!("nodes {} and {} differ at entry {index}", of + 1, node + 1))
    }

    /// A node says that it leads. Two may, of one term even: openraft orders votes by term and node. What they decide is held
    /// against each other by I9.
    pub(crate) fn observe_leader(&mut self, node: usize, term: u64) {
        let is_first = self.leaders.is_empty();
        if self.leaders.insert((term, node)) && !is_first {
            self.reach(Reached::LeaderChanged);
        }
    }

    /// When everything is over (I3, I5, I6): the ledger says what providers billed, plus what was charged for the dead and for
    /// those of whom nothing was heard.
    pub(crate) fn check_at_end(
        &mut self,
        ledger: &Ledger,
        (all, members): (&[NodeId], &BTreeSet<NodeId>),
        loses_nothing: bool,
    ) {
        let overspent = self.overspending.check(ledger, all, |node| self.lost.contains(&node));
        overspent.unwrap_or_else(|broken| self.violate(&broken.id, broken.what));
        let admitted = self.rates.check(ledger);
        admitted.unwrap_or_else(|broken| self.violate(&broken.id, broken.what));
        // Of a bucket what was used leaks out.
        for (id, budget) in ledger.budgets().filter(|(_, budget)| budget.spec().kind.refill().is_none()) {
            for account in budget.accounts() {
                let window = account.window().id;
                let is_live =
                    |record: &Session| record.state == SessionState::Live && members.contains(&record.node);
                let is_dead = |session| !ledger.session(session).is_some_and(is_live);
                let dead = account.holdings().filter(|(session, _)| is_dead(*session));
                let in_doubt: u64 = dead.map(|(_, holding)| holding.outstanding().get()).sum();
                let of_window = || self.by_holding.iter().filter(|((b, w, _), _)| (*b, *w) == (id, window));
                let billed: u64 = of_window().map(|(_, spending)| spending.billed + spending.in_flight).sum();
                let assumed: u64 = of_window().map(|(_, spending)| spending.assumed).sum();
                let (used, outstanding) = (account.used().get(), account.outstanding().get());
                let crash = account.crash_charged().get();
                let excess: u64 = of_window().map(|(_, spending)| spending.excess).sum();
                let delivered_overrun: u64 =
                    of_window().map(|(_, spending)| spending.delivered_overrun).sum();
                let overrun = account.overrun().get();
                let of = format!("budget {id}, window {window}");
                if overrun > excess || (loses_nothing && delivered_overrun > overrun) {
                    let what = format!(
                        "{of}: {excess} billed beyond bounds, {delivered_overrun} told, {overrun} overrun"
                    );
                    self.violate("G1", what);
                }
                if outstanding != in_doubt {
                    self.violate("I5", format!("{of}: {outstanding} outstanding, {in_doubt} in doubt"));
                }
                if billed > used + in_doubt {
                    self.violate("I3", format!("{of}: {billed} billed, {used} charged, {in_doubt} in doubt"));
                }
                if used > billed + assumed + crash {
                    let what =
                        format!("{of}: {billed} billed, {assumed} unheard, {crash} crash, {used} charged");
                    self.violate("I6", what);
                }
            }
            self.check_excess_charges(id, budget);
        }
    }

    /// I6: what went beyond grants is charged once, as overrun or as overspent.
    fn check_excess_charges(&mut self, id: BudgetId, budget: &Budget) {
        let charged = budget.accounts().map(|account| account.overrun().get() + account.overspend().get());
        let charged: u64 = charged.sum();
        let excess: u64 = self
            .by_holding
            .iter()
            .filter(|((of, ..), _)| *of == id)
            .map(|(_, spending)| spending.excess)
            .sum();
        let without_grants = self.overspending.without_grants(id);
        if charged > excess + without_grants {
            let what = format!(
                "budget {id}: {charged} charged beyond grants, {excess} billed beyond bounds, {without_grants} overspent"
            );
            self.violate("I6", what);
        }
    }
}

/// What others in line, whose patience is over, leave of what is unreserved, each taking all it needs or nothing. Which of them
/// stand before the request is not known here: all count, but for one of its own session that needs the same, which is itself if it
/// has no patience left. So little is left at most, and a denial that is false by that is false.
fn left_by_others(
    ledger: &Ledger,
    (budget, need): (BudgetId, u64),
    (session, mut may_be_own): (SessionId, bool),
    unreserved: i128,
) -> i128 {
    let Some(account) = ledger.budget(budget).map(|found| found.current()) else { return unreserved };
    let last_calls = account.line().filter(|(_, queued)| queued.is_last_call);
    let others = last_calls.filter(|(of, queued)| {
        let is_alike = *of == session && queued.need.get() == need;
        !(is_alike && std::mem::take(&mut may_be_own))
    });
    let take = |left: i128, amount: i128| if left < amount { left } else { left - amount };
    others.map(|(_, queued)| i128::from(queued.need.get())).fold(unreserved, take)
}
