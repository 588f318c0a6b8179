//! Bounds how long faults can affect budgets: through unresponsive nodes, unsettled reservations and crash
//! loss.

use super::fault_intervals::FaultInterval;
use super::indexed_history::{BudgetHistory, IndexedHistory};
use super::request_joined_with_bill::ClientRequest;
use super::{Check, Finding, MILLISECOND};
use crate::history::event_payload_types::{Effect, Response, Span, Unit};
use crate::history::pair_invocations_with_completions::{Operation, Outcome};

/// The time within which a node reports the end of an attempt to the ledger. Nodes report four times a
/// second.
pub(super) const REPORT_DELAY: u64 = 1_000 * MILLISECOND;

impl Response {
    /// Returns whether a denial blames sessions that were declared dead. In other denials, `in_doubt` is the
    /// amount on nodes that did not respond in time.
    pub(super) fn blames_dead_sessions(&self) -> bool {
        self.code.as_deref() == Some("budget_in_doubt")
    }
}

impl IndexedHistory<'_> {
    /// Returns the latest time at which a request's reservation is settled, even if the client got no
    /// response.
    pub(super) fn settled(&self, request: &ClientRequest) -> u64 {
        let (Outcome::Unknown, Some(completed)) = (&request.op.outcome, request.op.completed) else {
            return request.op.ended();
        };
        let ends: Option<Vec<u64>> = request.bills.iter().map(|bill| bill.to).collect();
        let noticed = ends.and_then(|ends| ends.into_iter().max()).map(|last| last + REPORT_DELAY);
        if let Some(noticed) = noticed.filter(|noticed| !self.met_fault(request, *noticed)) {
            return noticed;
        }
        // A node keeps waiting for a buffered response after its client has left, but starts no further
        // attempt.
        let attempt = self.expectations.attempt_max_ms * MILLISECOND;
        let of_node = self.faults.iter().filter(|fault| fault.may_fail(request));
        let met = of_node.filter(|fault| fault.overlaps(request.op.began, completed.saturating_add(attempt)));
        let (mut last, mut died) = (completed, u64::MAX);
        for fault in met {
            last = last.max(fault.recovered);
            // A process's requests end with it.
            if fault.surely_ends_processes() && fault.injected.0 >= request.op.began {
                died = died.min(fault.injected.1);
            }
        }
        last.saturating_add(attempt).saturating_add(REPORT_DELAY).min(died)
    }

    /// Returns the earliest start of the process that `crash` killed on `node`. The watermarks of earlier
    /// processes were settled when this one started.
    pub(super) fn started_since(&self, node: &str, crash: &FaultInterval) -> u64 {
        let ended = |fault: &&FaultInterval| {
            fault.surely_ends_processes() && fault.targets(node) && fault.injected.1 <= crash.injected.0
        };
        self.faults.iter().filter(ended).map(|fault| fault.injected.0).max().unwrap_or_default()
    }

    /// Returns the amount that a denial attributes to dead or unresponsive nodes. Returns 0 if no fault
    /// supports that claim, or if the final balance already includes the amount.
    pub(super) fn in_doubt(
        &self,
        budget: &BudgetHistory,
        request: &ClientRequest,
        response: &Response,
    ) -> u64 {
        let blames_dead = response.blames_dead_sessions();
        // No workload resolves a doubt, so the final balance still includes it.
        if blames_dead && budget.final_balance().is_some() {
            return 0;
        }
        let may_be_unresponsive = |fault: &FaultInterval| {
            let is_declared = fault.leaves_doubt();
            // Permits return when the process restarts. A live node that was declared dead does not restart
            // (docs/quotas.md, "Permits").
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

    /// Returns whether a fault may have cost `budget` an amount that no final balance shows. A fault that
    /// only hinders nodes costs nothing.
    pub(super) fn may_have_cost(&self, budget: &BudgetHistory, request: &ClientRequest) -> bool {
        let costly = self.faults.iter().filter(|fault| fault.fault.effect != Effect::Hindered);
        // A provider fault loses no permits, because only running requests hold them.
        let costly = costly.filter(|fault| budget.spec.unit != Unit::Permits || !fault.is_provider_fault());
        let is_known = budget.final_balance().is_some();
        let affects = |fault: &FaultInterval| {
            fault.injected.0 <= request.op.ended() && request.op.began <= self.affects_until(fault, budget)
        };
        !is_known && costly.into_iter().any(affects)
    }

    /// Checks that some of `operations` succeeded after the last fault, and returns a finding if none did.
    ///
    /// A failed operation fits into every order, so constant failure could hide lost data. `verb` names the
    /// operation in the finding.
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

    /// Returns the latest time at which a fault can still reduce the available amount of `budget`.
    fn affects_until(&self, fault: &FaultInterval, budget: &BudgetHistory) -> u64 {
        let over = fault.recovered.saturating_add(REPORT_DELAY);
        match (budget.spec.unit, budget.spec.span) {
            // A crashed node's permits return when it restarts.
            (Unit::Permits, _) => over,
            (Unit::Tokens | Unit::Requests | Unit::Usd, Span::Lifetime)
                if budget.final_balance().is_some() =>
            {
                over
            }
            (Unit::Tokens | Unit::Requests | Unit::Usd, Span::Lifetime) => u64::MAX,
            // Nothing carries over into the next window.
            (Unit::Tokens | Unit::Requests | Unit::Usd, Span::WindowMs(length)) => {
                self.window_ends(length, over)
            }
            // A dead session's grant counts as spent one refill period later, and takes another period to
            // leak out.
            (Unit::Tokens | Unit::Requests | Unit::Usd, Span::BucketMs(refill)) => {
                let error = self.expectations.clock_error_ms;
                over.saturating_add((2 * refill).saturating_add(error).saturating_mul(MILLISECOND))
            }
        }
    }

    /// Returns the latest time at which the ledger learns of an amount that was spent at time `spent`.
    ///
    /// A bucket does not leak a reservation before then. A node reports nothing while it is cut off from the
    /// ledger.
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

    /// Returns the intervals in which a request's node may have been cut off from the ledger.
    pub(super) fn cut_off(&self, request: &ClientRequest) -> Vec<(u64, u64)> {
        let node = request.op.node.as_deref().unwrap_or_default();
        self.faults.iter().flat_map(|fault| fault.ledger_outages(node)).collect()
    }

    /// Returns the latest end of the window that contains `instant`, allowing for clock error.
    pub(super) fn window_ends(&self, length_ms: u64, instant: u64) -> u64 {
        if instant == u64::MAX {
            return instant;
        }
        let last = *self.windows(length_ms, instant, instant).end();
        let error = self.expectations.clock_error_ms * MILLISECOND;
        self.window_begins(length_ms, last + 1).saturating_add(error)
    }
}
