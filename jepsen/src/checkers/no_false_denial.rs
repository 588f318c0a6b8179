//! Checks G2: no request was denied while enough budget was left.
//!
//! The checker computes an upper bound on each budget's usage at every instant. A request counts with its
//! full reservation from invocation to settlement, and with its billed amount afterwards. If its outcome is
//! unknown, it keeps counting in full. A denial is justified if the remainder fell below the request's need
//! at some instant while it waited.

use super::indexed_history::{BudgetHistory, IndexedHistory};
use super::request_joined_with_bill::ClientRequest;
use super::{Check, Finding, MILLISECOND};
use crate::history::event_payload_types::{Response, Span, Unit};
use crate::history::pair_invocations_with_completions::Outcome;
use std::collections::BTreeMap;

pub(super) fn check(run: &IndexedHistory<'_>) -> Option<Finding> {
    let usage: BTreeMap<&str, MaxUsage<'_>> =
        run.budgets.iter().map(|(name, budget)| (name.as_str(), MaxUsage::of(run, budget))).collect();
    let denials: Vec<_> =
        run.requests.iter().filter_map(|request| Some((request, request.denied()?))).collect();
    let of_path = |request: &ClientRequest| {
        let budgets = request.op.input.needs.iter();
        budgets.filter_map(|(name, need)| Some((usage.get(name.as_str())?, *need))).collect::<Vec<_>>()
    };
    let is_unfounded = |(request, response): &&(&ClientRequest, &Response)| {
        !of_path(request).iter().any(|(usage, need)| usage.explains(run, request, response, *need))
    };
    let unfounded: Vec<_> = denials.iter().filter(is_unfounded).collect();
    let is_proven = |request: &ClientRequest, response: &Response| {
        // A node has 100 ms to respond to the ledger. On a busy machine it can miss that without any fault.
        let may_be_late = response.in_doubt > 0 && !response.blames_dead_sessions();
        !may_be_late && !of_path(request).iter().any(|(usage, _)| run.may_have_cost(usage.budget, request))
    };
    let worst =
        unfounded.iter().find(|(request, response)| is_proven(request, response)).or(unfounded.first());
    let finding = match worst {
        // Requests queue until a permit is returned, so a run without denials is normal.
        None if denials.is_empty() && has_permits(run) => {
            Finding::valid(Check::NoFalseDenial, "no permit was denied".to_owned())
        }
        None if denials.is_empty() => return None,
        None => {
            let text = format!("{} denials, all justified", denials.len());
            Finding::valid(Check::NoFalseDenial, text)
        }
        Some((request, response)) => {
            let left = of_path(request).into_iter().map(|(usage, need)| {
                format!(
                    "{}: {need} needed, {} left",
                    usage.budget.spec.budget,
                    usage.least_left(run, request, need)
                )
            });
            let (id, left) = (&request.op.input.id, left.collect::<Vec<_>>().join("; "));
            let code = response.code.as_deref().unwrap_or_default();
            if is_proven(request, response) {
                let text = format!("G2: {id} wrongly got {code} ({left})");
                Finding::invalid(Check::NoFalseDenial, text, vec![request.op.index])
            } else {
                let text = format!("{id} got {code}, perhaps due to a fault ({left})");
                Finding::suspicion(Check::NoFalseDenial, text, request.op.index)
            }
        }
    };
    let (denials, unfounded) = (denials.len() as f64, unfounded.len() as f64);
    Some(finding.measured("denials", denials).measured("denials_unexplained", unfounded))
}

fn has_permits(run: &IndexedHistory<'_>) -> bool {
    let mut permits = run.budgets.iter().filter(|(_, budget)| budget.spec.unit == Unit::Permits);
    permits.any(|(name, _)| run.limited_by(name).next().is_some())
}

/// An upper bound on the reserved and spent amount of a budget over time.
struct MaxUsage<'c> {
    budget: &'c BudgetHistory,
    /// The ledger's charges beyond the bills, such as for crashes and for responses without usage.
    assumed: u64,
    /// A step function: each level applies from its time until the next entry.
    levels: Vec<(u64, i128)>,
}

impl<'c> MaxUsage<'c> {
    fn of(run: &'c IndexedHistory<'_>, budget: &'c BudgetHistory) -> Self {
        // Starts sort before ends at the same instant, so that both requests count then.
        let mut steps: Vec<(u64, bool, i128)> = Vec::new();
        let mut billed = 0;
        // With a final balance, `assumed` already covers the charges beyond the bills.
        let has_balance = budget.final_balance().is_some();
        for (request, need) in run.limited_by(&budget.spec.budget) {
            let known = request.billed(budget.spec.unit, need);
            billed += known;
            // An aborted run never read the bill. A node that does not see the end of an attempt charges it
            // in full.
            let is_unread = request.bills.is_empty() && request.op.done().is_some();
            let is_unknown = request.op.outcome == Outcome::Unknown;
            let spent = if (is_unread || is_unknown) && !has_balance { need.max(known) } else { known };
            // The request's earlier attempts may already have been charged.
            let latest = request.bills.last().filter(|_| request.op.done().is_some());
            let earlier = known - latest.map_or(0, |bill| bill.amount(budget.spec.unit).min(need));
            let held = if reserved_nothing(run, budget, request) { earlier } else { need + earlier };
            steps.push((request.op.began, false, i128::from(held)));
            let ended = run.settled(request);
            if ended < u64::MAX {
                steps.push((ended, true, i128::from(spent) - i128::from(held)));
                steps.push((freed_at(run, budget, request, ended), true, -i128::from(spent)));
            }
        }
        steps.sort_unstable();
        let mut level = 0;
        let levels = steps.into_iter().map(|(time, _, step)| {
            level += step;
            (time, level)
        });
        let levels = levels.collect();
        let assumed = budget.last_balance().map_or(0, |(_, balance)| {
            let unproven = if budget.is_lifetime() {
                balance.used.saturating_sub(billed)
            } else {
                balance.crash_charged
            };
            unproven + balance.overrun + run.in_doubt_by(balance)
        });
        Self { budget, assumed, levels }
    }

    /// Returns whether this budget can justify a denial.
    fn explains(
        &self,
        run: &IndexedHistory<'_>,
        request: &ClientRequest,
        response: &Response,
        need: u64,
    ) -> bool {
        let in_doubt = run.in_doubt(self.budget, request, response);
        // A node that is down may hold any number of permits.
        let may_be_held = self.budget.spec.unit == Unit::Permits && run.may_have_cost(self.budget, request);
        may_be_held || self.least_left(run, request, need) - i128::from(in_doubt) < i128::from(need)
    }

    /// Returns a lower bound on the amount that was left while a request waited.
    fn least_left(&self, run: &IndexedHistory<'_>, request: &ClientRequest, need: u64) -> i128 {
        let (from, to) = (request.op.began, request.op.ended());
        let limit = i128::from(self.budget.limits.lowest(from, to));
        // This error claims that the request exceeds the whole limit, so other requests are irrelevant.
        if request.denied().is_some_and(|response| response.code.as_deref() == Some("request_exceeds_budget"))
        {
            return limit;
        }
        let first = self.levels.partition_point(|(time, _)| *time < from).saturating_sub(1);
        let met = self.levels[first..].iter().take_while(|(time, _)| *time <= to);
        let highest = met.map(|(_, level)| *level).max().unwrap_or_default();
        // The level includes the request's own reservation while it waits.
        let own = if reserved_nothing(run, self.budget, request) { 0 } else { need };
        let others = highest - i128::from(own);
        limit - i128::from(self.assumed) - others
    }
}

/// Returns whether a denied request certainly took nothing from other requests.
///
/// A request that its only budget denied never held any of that budget. If every request needs one unit, it
/// also cannot have blocked a smaller request in the queue.
fn reserved_nothing(run: &IndexedHistory<'_>, budget: &BudgetHistory, request: &ClientRequest) -> bool {
    let is_alone =
        request.op.input.needs.len() == 1 && matches!(budget.spec.unit, Unit::Requests | Unit::Permits);
    is_alone && request.denied().is_some() && !run.met_fault(request, request.op.ended())
}

/// Returns the latest time at which an amount that was spent at time `spent` is available again.
fn freed_at(run: &IndexedHistory<'_>, budget: &BudgetHistory, request: &ClientRequest, spent: u64) -> u64 {
    let error = run.expectations.clock_error_ms * MILLISECOND;
    match (budget.spec.unit, budget.spec.span) {
        (Unit::Permits, _) => spent,
        (Unit::Tokens | Unit::Requests | Unit::Usd, Span::Lifetime) => u64::MAX,
        (Unit::Tokens | Unit::Requests | Unit::Usd, Span::WindowMs(length)) => run.window_ends(length, spent),
        (Unit::Tokens | Unit::Requests | Unit::Usd, Span::BucketMs(refill)) => run
            .reported(request, spent)
            .saturating_add(refill.saturating_mul(MILLISECOND))
            .saturating_add(error),
    }
}

#[cfg(test)]
mod tests;
