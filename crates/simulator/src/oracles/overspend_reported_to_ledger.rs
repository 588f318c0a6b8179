//! Tracks the nodes' true overspend. The ledger must learn of all that was billed, and of no more than was
//! possible.

use crate::harness::seed_campaign::Violation;
use quorate_domain::{BudgetId, NodeId};
use quorate_ledger::Ledger;
use std::collections::BTreeMap;

/// The bounds on one node's overspend of one budget.
#[derive(Clone, Copy, Debug, Default)]
struct NodeOverspend {
    /// The amount that the node must report: each request's bill, up to its reservation.
    least: u64,
    /// The amount that the node may report: the larger of each request's reservation and its bill.
    most: u64,
    /// The amount reserved for requests in flight.
    in_flight: u64,
    /// The part of `most` that is overrun of requests that had a grant.
    from_sessions: u64,
}

impl NodeOverspend {
    fn unreported(&self, (node, budget): (NodeId, BudgetId), ledger: &Ledger) -> u64 {
        (self.least + self.in_flight).saturating_sub(reported_total(ledger, node, budget))
    }
}

/// A record of each node's overspend of each budget.
#[derive(Debug, Default)]
pub struct OverspendOracle(BTreeMap<(NodeId, BudgetId), NodeOverspend>);

impl OverspendOracle {
    fn entry(&mut self, node: NodeId, budget: BudgetId) -> &mut NodeOverspend {
        self.0.entry((node, budget)).or_default()
    }

    /// Records that a request is about to spend `amount` without a grant.
    pub fn record_in_flight(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        self.entry(node, budget).in_flight += amount;
    }

    /// Reverts [`Self::record_in_flight`] for a request that was not sent.
    pub fn never_sent(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        self.entry(node, budget).in_flight -= amount;
    }

    /// Allows a node to report overrun as overspend, which it may do if its process or its session ends.
    pub fn allow_session_excess(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        let owed = self.entry(node, budget);
        owed.most += amount;
        owed.from_sessions += amount;
    }

    /// Allows a node to report the amount of an unsent request, which its journal may hold after a crash.
    pub fn allow_unsent(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        self.entry(node, budget).most += amount;
    }

    /// Allows a node to report once more what it has spent so far without a grant on these budgets.
    pub fn allow_repeat(&mut self, node: NodeId, is_included: impl Fn(BudgetId) -> bool) {
        for (_, owed) in self.0.iter_mut().filter(|((of, budget), _)| *of == node && is_included(*budget)) {
            owed.most += owed.most + owed.in_flight - owed.from_sessions;
        }
    }

    /// Requires a node to report `amount`, because the client has seen the end of its response.
    pub fn require_reported(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        self.entry(node, budget).least += amount;
    }

    /// Returns the record with each amount at the budget that `target` names. If that also returns `false`, the
    /// amount may have gone to a budget that was deleted since.
    #[must_use]
    pub fn moved(&self, target: impl Fn(BudgetId) -> (BudgetId, bool)) -> Self {
        let mut moved = Self::default();
        for (&(node, budget), owed) in &self.0 {
            let (budget, is_certain) = target(budget);
            let sum = moved.entry(node, budget);
            sum.least += if is_certain { owed.least } else { 0 };
            sum.most += owed.most;
            sum.in_flight += owed.in_flight;
            sum.from_sessions += owed.from_sessions;
        }
        moved
    }

    /// Returns the upper bound on the overspend of `budget` by requests that had no grant.
    #[must_use]
    pub fn without_grants(&self, budget: BudgetId) -> u64 {
        let entries = self.0.iter().filter(|((_, id), _)| *id == budget);
        entries.map(|(_, owed)| owed.most + owed.in_flight - owed.from_sessions).sum()
    }

    /// Records the provider's bill for a request that had no grant.
    pub fn billed(&mut self, node: NodeId, budget: BudgetId, (reserved, billed): (u64, u64)) {
        let owed = self.entry(node, budget);
        owed.in_flight -= reserved;
        owed.least += billed.min(reserved);
        owed.most += billed.max(reserved);
    }

    /// Returns the overspend of `budget` that the ledger does not know of, including requests in flight.
    #[must_use]
    pub fn unreported(&self, budget: BudgetId, ledger: &Ledger) -> u64 {
        let entries = self.0.iter().filter(|((_, id), _)| *id == budget);
        entries.map(|(key, owed)| owed.unreported(*key, ledger)).sum()
    }

    /// Returns the overspend of `node` that the ledger does not know of, over all budgets.
    #[must_use]
    pub fn unreported_by(&self, node: NodeId, ledger: &Ledger) -> u64 {
        let entries = self.0.iter().filter(|((id, _), _)| *id == node);
        entries.map(|(key, owed)| owed.unreported(*key, ledger)).sum()
    }

    /// Checks G1 and I6 once all nodes have reported. The ledger must know of all billed overspend, except
    /// that of nodes that lost their disks, and of no more than was possible.
    ///
    /// # Errors
    /// The first violation.
    pub fn check(
        &self,
        ledger: &Ledger,
        nodes: &[NodeId],
        has_lost_its_disk: impl Fn(NodeId) -> bool,
    ) -> Result<(), Violation> {
        for (budget, found) in ledger.budgets() {
            let mut total_reported = 0;
            for node in nodes.iter().copied() {
                let owed = self.0.get(&(node, budget)).copied().unwrap_or_default();
                let reported = reported_total(ledger, node, budget);
                total_reported += reported;
                let broken = |id: &str| {
                    let what = format!(
                        "node {node}, budget {budget}: {owed:?} was overspent, {reported} in the ledger"
                    );
                    Err(Violation { id: id.to_owned(), what })
                };
                if reported < owed.least && !has_lost_its_disk(node) {
                    return broken("G1");
                }
                if reported > owed.most + owed.in_flight {
                    return broken("I6");
                }
            }
            // A lifetime budget must count exactly the overspend that its nodes have reported.
            let counted: u64 = found.accounts().map(|account| account.overspend().get()).sum();
            let is_lifetime = found.current().window().end.is_none();
            if counted > total_reported || (is_lifetime && counted != total_reported) {
                let what =
                    format!("budget {budget}: {total_reported} reported as overspend, {counted} counted");
                return Err(Violation { id: "I1".to_owned(), what });
            }
        }
        Ok(())
    }
}

fn reported_total(ledger: &Ledger, node: NodeId, budget: BudgetId) -> u64 {
    ledger
        .overspent_by(node)
        .find(|reported| reported.budget == budget)
        .map_or(0, |reported| reported.total.get())
}
