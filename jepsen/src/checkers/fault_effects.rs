//! For how long what befell nodes can still show in budgets: whom it silenced, what it left unsettled, what it cost.

use super::client_request::ClientRequest;
use super::fault_intervals::FaultInterval;
use super::indexed_history::{BudgetHistory, IndexedHistory};
use super::{Check, Finding, MILLISECOND};
use crate::history::event_values::{Effect, Response, Span, Unit};
use crate::history::operations::{Operation, Outcome};

/// A node knows the end of an attempt by then, and has told the ledger: it reports four times a second.
pub(super) const REPORT_DELAY: u64 = 1_000 * MILLISECOND;

impl Response {
    /// Whether a denial is for what sessions held that were declared dead. Of others it names what was with nodes that did not answer in time.
    pub(super) fn blames_dead_sessions(&self) -> bool {
        self.code.as_deref() == Some("budget_in_doubt")
    }
}

impl IndexedHistory<'_> {
    /// When what a request held is spent or given back, whatever its client heard.
    pub(super) fn settled(&self, request: &ClientRequest) -> u64 {
        let (Outcome::Unknown, Some(completed)) = (&request.op.outcome, request.op.completed) else {
            return request.op.ended();
        };
        let ends: Option<Vec<u64>> = request.bills.iter().map(|bill| bill.to).collect();
        let noticed = ends.and_then(|ends| ends.into_iter().max()).map(|last| last + REPORT_DELAY);
        if let Some(noticed) = noticed.filter(|noticed| !self.met_fault(request, *noticed)) {
            return noticed;
        }
        // An answer in one piece is waited for as if there were a client still. Nothing begins that nobody waits for.
        let attempt = self.expectations.attempt_max_ms * MILLISECOND;
        let of_node = self.faults.iter().filter(|fault| fault.may_fail(request));
        let met = of_node.filter(|fault| fault.overlaps(request.op.began, completed.saturating_add(attempt)));
        let (mut last, mut died) = (completed, u64::MAX);
        for fault in met {
            last = last.max(fault.recovered);
            // What a process had begun ends with it.
            if fault.surely_ends_processes() && fault.injected.0 >= request.op.began {
                died = died.min(fault.injected.1);
            }
        }
        last.saturating_add(attempt).saturating_add(REPORT_DELAY).min(died)
    }

    /// From when on the process may have run that a crash struck. What an earlier one had marked was settled when this one began.
    pub(super) fn started_since(&self, node: &str, crash: &FaultInterval) -> u64 {
        let ended = |fault: &&FaultInterval| {
            fault.surely_ends_processes() && fault.targets(node) && fault.injected.1 <= crash.injected.0
        };
        self.faults.iter().filter(ended).map(|fault| fault.injected.0).max().unwrap_or_default()
    }

    /// What a denial says that dead and silent nodes hold, as far as there can be any beyond what the books have.
    pub(super) fn in_doubt(
        &self,
        budget: &BudgetHistory,
        request: &ClientRequest,
        response: &Response,
    ) -> u64 {
        let blames_dead = response.blames_dead_sessions();
        // Nobody here resolves a doubt: what was in it is in it still.
        if blames_dead && budget.final_balance().is_some() {
            return 0;
        }
        let may_be_unresponsive = |fault: &FaultInterval| {
            let is_declared = fault.leaves_doubt();
            // They come back when the process starts again, which one that was declared dead and lives does not do (docs/quotas.md, Permits).
            let until = if is_declared && budget.spec.unit == Unit::Permits {
                u64::MAX
            } else {
                self.affects_until(fault, budget)
            };
            let is_cause = if blames_dead { is_declared } else { !fault.is_provider_fault() };
            is_cause && fault.injected.0 <= request.op.ended() && request.op.began <= until
        };
        if self.faults.iter().any(may_be_unresponsive) { response.in_doubt } else { 0 }
    }

    /// Whether faults may have cost a budget what no book tells that was read in the end. Those that nodes work through cost nothing.
    pub(super) fn may_have_cost(&self, budget: &BudgetHistory, request: &ClientRequest) -> bool {
        let costly = self.faults.iter().filter(|fault| fault.fault.effect != Effect::Hindered);
        // Permits are where requests run, whatever their provider does.
        let costly = costly.filter(|fault| budget.spec.unit != Unit::Permits || !fault.is_provider_fault());
        let is_known = budget.final_balance().is_some();
        let affects = |fault: &FaultInterval| {
            fault.injected.0 <= request.op.ended() && request.op.began <= self.affects_until(fault, budget)
        };
        !is_known && costly.into_iter().any(affects)
    }

    /// Whoever tries to `verb` something when all faults are over can do so; what is wrong if nobody could. What fails fits into every order, and hides whatever was lost.
    pub(super) fn stuck<'o, A: 'o, B: 'o>(
        &self,
        check: Check,
        verb: &str,
        operations: impl IntoIterator<Item = &'o Operation<A, B>, IntoIter: Clone>,
    ) -> Option<Finding> {
        let quiet = self.faults.iter().map(|fault| fault.healed.1).max()?;
        let mut attempts = operations.into_iter().filter(|operation| operation.began >= quiet);
        if attempts.clone().any(|operation| operation.done().is_some()) {
            return None;
        }
        let last = attempts.clone().filter_map(|operation| operation.completed).max().unwrap_or_default();
        let Some(first) = attempts.next() else {
            return Some(Finding::unknown(check, format!("no attempt to {verb} after the last fault")));
        };
        let text = format!("every attempt to {verb} failed after the last fault");
        let is_late = last.saturating_sub(quiet) > self.expectations.recovery_max_ms * MILLISECOND;
        Some(if is_late {
            Finding::invalid(check, text, vec![first.index])
        } else {
            Finding::suspicion(check, text, first.index)
        })
    }

    /// Until when a budget can have less because of a fault.
    fn affects_until(&self, fault: &FaultInterval, budget: &BudgetHistory) -> u64 {
        let over = fault.recovered.saturating_add(REPORT_DELAY);
        match (budget.spec.unit, budget.spec.span) {
            // Of a node that died they come back when it starts again.
            (Unit::Permits, _) => over,
            (Unit::Tokens | Unit::Requests, Span::Lifetime) if budget.final_balance().is_some() => over,
            (Unit::Tokens | Unit::Requests, Span::Lifetime) => u64::MAX,
            // Nothing of a window counts in the next one.
            (Unit::Tokens | Unit::Requests, Span::WindowMs(length)) => self.window_ends(length, over),
            // What a dead session held is taken as spent one refill later, and leaks like the rest.
            (Unit::Tokens | Unit::Requests, Span::BucketMs(refill)) => {
                let error = self.expectations.clock_error_ms;
                over.saturating_add((2 * refill).saturating_add(error).saturating_mul(MILLISECOND))
            }
        }
    }

    /// When what was spent at an instant is settled. What is reserved does not leak before, and while nodes cannot reach the ledger they settle nothing.
    pub(super) fn reported(&self, request: &ClientRequest, spent: u64) -> u64 {
        let cut_off = self.cut_off(request);
        let mut reported = spent;
        let later = |from: u64| {
            let met = cut_off
                .iter()
                .filter(|(begun, over)| *begun <= from.saturating_add(REPORT_DELAY) && *over >= from);
            met.map(|(_, over)| over.saturating_add(REPORT_DELAY)).max().filter(|over| *over > from)
        };
        while let Some(over) = later(reported) {
            reported = over;
        }
        reported
    }

    /// Between which instants the node of a request may not have reached the ledger.
    pub(super) fn cut_off(&self, request: &ClientRequest) -> Vec<(u64, u64)> {
        let node = request.op.node.as_deref().unwrap_or_default();
        self.faults.iter().flat_map(|fault| fault.ledger_outages(node)).collect()
    }

    /// The last instant at which a window may still be open that was at an instant.
    pub(super) fn window_ends(&self, length_ms: u64, instant: u64) -> u64 {
        if instant == u64::MAX {
            return instant;
        }
        let last = *self.windows(length_ms, instant, instant).end();
        let error = self.expectations.clock_error_ms * MILLISECOND;
        self.window_begins(length_ms, last + 1).saturating_add(error)
    }
}
