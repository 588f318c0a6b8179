//! What nodes overspend for keys that may, and what the ledger knows of it: all that was billed, and no more than could be.

use crate::harness::seed_campaign::Violation;
use quorate_domain::{BudgetId, NodeId};
use quorate_ledger::Ledger;
use std::collections::BTreeMap;

/// What is true of one node's overspending of one budget.
#[derive(Clone, Copy, Debug, Default)]
struct NodeOverspend {
    /// Billed, as far as it was foreseen.
    least: u64,
    /// Foreseen or billed, whichever is more.
    most: u64,
    /// Foreseen of requests under way.
    in_flight: u64,
    /// The part of the most that went beyond grants of sessions.
    from_sessions: u64,
}

impl NodeOverspend {
    fn unreported(&self, (node, budget): (NodeId, BudgetId), ledger: &Ledger) -> u64 {
        (self.least + self.in_flight).saturating_sub(reported_total(ledger, node, budget))
    }
}

/// What nodes have overspent.
#[derive(Debug, Default)]
pub struct OverspendOracle(BTreeMap<(NodeId, BudgetId), NodeOverspend>);

impl OverspendOracle {
    fn entry(&mut self, node: NodeId, budget: BudgetId) -> &mut NodeOverspend {
        self.0.entry((node, budget)).or_default()
    }

    /// A request is about to spend so much that nobody granted.
    pub fn record_in_flight(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        self.entry(node, budget).in_flight += amount;
    }

    /// It was not sent.
    pub fn never_sent(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        self.entry(node, budget).in_flight -= amount;
    }

    /// Something may be told as overspent, or may not, because a node or its session ended.
    pub fn allow_session_excess(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        let owed = self.entry(node, budget);
        owed.most += amount;
        owed.from_sessions += amount;
    }

    /// A request was foreseen and not sent, and its node died with that in its journal: it may be told, or may not.
    pub fn allow_unsent(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        self.entry(node, budget).most += amount;
    }

    /// A client has heard of the end of the request that it was.
    pub fn require_reported(&mut self, node: NodeId, budget: BudgetId, amount: u64) {
        self.entry(node, budget).least += amount;
    }

    /// The most that was overspent of a budget without any session's grants.
    #[must_use]
    pub fn without_grants(&self, budget: BudgetId) -> u64 {
        let entries = self.0.iter().filter(|((_, id), _)| *id == budget);
        entries.map(|(_, owed)| owed.most + owed.in_flight - owed.from_sessions).sum()
    }

    /// A provider bills what was foreseen.
    pub fn billed(&mut self, node: NodeId, budget: BudgetId, (reserved, billed): (u64, u64)) {
        let owed = self.entry(node, budget);
        owed.in_flight -= reserved;
        owed.least += billed.min(reserved);
        owed.most += billed.max(reserved);
    }

    /// What is overspent of a budget, or may be by requests under way, and the ledger has not heard of.
    #[must_use]
    pub fn unreported(&self, budget: BudgetId, ledger: &Ledger) -> u64 {
        self.0
            .iter()
            .filter(|((_, id), _)| *id == budget)
            .map(|(key, owed)| owed.unreported(*key, ledger))
            .sum()
    }

    /// The same of all that a node has overspent.
    #[must_use]
    pub fn unreported_by(&self, node: NodeId, ledger: &Ledger) -> u64 {
        self.0
            .iter()
            .filter(|((id, _), _)| *id == node)
            .map(|(key, owed)| owed.unreported(*key, ledger))
            .sum()
    }

    /// G1 and I6 when all is told: the ledger knows of all that was billed, but by nodes that have lost their disks, and of no
    /// more than could be.
    ///
    /// # Errors
    /// The promise that is broken.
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
            // What a lifetime budget counts as overspent is what its nodes have told.
            let counted: u64 = found.accounts().map(|account| account.overspend().get()).sum();
            let is_lifetime = found.current().window().end.is_none();
            if counted > total_reported || (is_lifetime && counted != total_reported) {
                let what = format!("budget {budget}: {total_reported} told as overspent, {counted} counted");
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
