//! Compares the ledger with the providers' bills at the end of a run.

use super::Checker;
use crate::states_a_campaign_must_reach::Reached;
use quorate_domain::{BudgetId, NodeId};
use quorate_ledger::{Budget, Ledger, Session, SessionState};
use quorate_simulator::OverspendOracle;
use std::collections::BTreeSet;

impl Checker {
    /// Checks I3, I5, I6 and I17 at the end of a run. The ledger must have charged the providers' bills, plus the
    /// charges for crashes and for requests with unknown usage.
    pub(crate) fn check_at_end(
        &mut self,
        ledger: &Ledger,
        (all, members): (&[NodeId], &BTreeSet<NodeId>),
        loses_nothing: bool,
    ) {
        let overspent = self.overspend_by_budget(ledger).check(ledger, all, |node| self.lost.contains(&node));
        overspent.unwrap_or_else(|broken| self.violate(&broken.id, broken.what));
        let admitted = self.rates.check(ledger);
        admitted.unwrap_or_else(|broken| self.violate(&broken.id, broken.what));
        self.check_evictions(ledger);
        // Skip rate limits, whose usage is refilled.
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
                let due: u64 = of_window().map(|(_, spending)| spending.refund_due).sum();
                let possible: u64 = of_window().map(|(_, spending)| spending.refund_possible).sum();
                let refunded = account.refunded().get();
                let of = format!("budget {id}, window {window}");
                if !(due..=due + possible).contains(&refunded) {
                    self.violate("I17", format!("{of}: {refunded} refunded, {due} due, {possible} unsent"));
                }
                if overrun > excess || (loses_nothing && delivered_overrun > overrun) {
                    let what = format!(
                        "{of}: {excess} billed beyond bounds, {delivered_overrun} delivered, {overrun} overrun"
                    );
                    self.violate("G1", what);
                }
                if outstanding != in_doubt {
                    self.violate("I5", format!("{of}: {outstanding} outstanding, {in_doubt} in doubt"));
                }
                if billed > used + in_doubt {
                    self.violate("I3", format!("{of}: {billed} billed, {used} charged, {in_doubt} in doubt"));
                }
                if used + refunded > billed + assumed + crash {
                    let what =
                        format!("{of}: {billed} billed, {assumed} assumed, {crash} crash, {used} charged");
                    self.violate("I6", what);
                }
            }
            self.check_excess_charges(id, budget);
        }
    }

    /// Records that a node starts from an old copy of its journal. That may lack overspend, or list that of an end
    /// user as pending although the ledger has it by now.
    pub(crate) fn disk_restored(&mut self, node: NodeId) {
        self.lost.insert(node);
        self.overspending.allow_repeat(node, |id| self.copies.is_end_user(id));
    }

    /// Returns the true overspend, with that of each end user at their latest copies.
    pub(crate) fn overspend_by_budget(&mut self, ledger: &Ledger) -> OverspendOracle {
        self.copies.observe(ledger);
        self.overspending.moved(|id| self.copies.target_of(id))
    }

    /// Checks that no copy was evicted with a bill that still counts (I3).
    fn check_evictions(&mut self, ledger: &Ledger) {
        for copy in self.copies.evicted(ledger) {
            self.reach(Reached::CopyEvicted);
            let open = ledger.report(self.copies.written_as(copy)).map(|template| template.window.id);
            let of_window = self.by_holding.iter().filter(|((b, w, _), _)| (*b, Some(*w)) == (copy, open));
            let billed: u64 = of_window.map(|(_, spending)| spending.billed).sum();
            if billed > 0 && !self.rates.is_rate_limit(copy) {
                self.violate(
                    "I3",
                    format!("budget {copy} was evicted with {billed} billed in its open window"),
                );
            }
        }
    }

    /// Checks that spending beyond grants is charged only once, as overrun or as overspend (I6).
    fn check_excess_charges(&mut self, id: BudgetId, budget: &Budget) {
        let charged = budget.accounts().map(|account| account.overrun().get() + account.overspend().get());
        let charged: u64 = charged.sum();
        let excess: u64 = self
            .by_holding
            .iter()
            .filter(|((of, ..), _)| *of == id)
            .map(|(_, spending)| spending.excess)
            .sum();
        let sources = self.copies.sources_of(id).into_iter();
        let without_grants: u64 = sources.map(|id| self.overspending.without_grants(id)).sum();
        if charged > excess + without_grants {
            let what = format!(
                "budget {id}: {charged} charged beyond grants, {excess} billed beyond bounds, {without_grants} overspent"
            );
            self.violate("I6", what);
        }
    }
}
