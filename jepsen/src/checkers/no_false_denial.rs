//! G2: nobody was denied for whom enough was left.
//!
//! Of each budget the most is added up that can have been reserved or spent at every instant: a request has all it needs from its beginning to its end,
//! what it was billed from then on, and all it needed if its end is unclear. Who was denied must have met an instant at which less than its need was left.

use super::client_request::ClientRequest;
use super::indexed_history::{BudgetHistory, IndexedHistory};
use super::{Check, Finding, MILLISECOND};
use crate::history::event_values::{Response, Span, Unit};
use crate::history::operations::Outcome;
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
        // A node has a tenth of a second to answer: on a busy machine it can miss that without any fault.
        let may_be_late = response.in_doubt > 0 && !response.blames_dead_sessions();
        !may_be_late && !of_path(request).iter().any(|(usage, _)| run.may_have_cost(usage.budget, request))
    };
    let worst =
        unfounded.iter().find(|(request, response)| is_proven(request, response)).or(unfounded.first());
    let finding = match worst {
        // Requests wait for permits, which come back: as a rule all are served.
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

/// The most that can have been reserved or spent of a budget.
struct MaxUsage<'c> {
    budget: &'c BudgetHistory,
    /// What the ledger charged beyond the bills, for crashes and for answers that did not say their usage.
    assumed: u64,
    /// From each instant on.
    levels: Vec<(u64, i128)>,
}

impl<'c> MaxUsage<'c> {
    fn of(run: &'c IndexedHistory<'_>, budget: &'c BudgetHistory) -> Self {
        // Beginnings come before ends of the same instant: both count then.
        let mut steps: Vec<(u64, bool, i128)> = Vec::new();
        let mut billed = 0;
        // What was charged beyond the bills is in `assumed`.
        let has_balance = budget.final_balance().is_some();
        for (request, need) in run.limited_by(&budget.spec.budget) {
            let known = request.billed(budget.spec.unit, need);
            billed += known;
            // Of a run that broke off nobody read the bill; and whoever does not see the end of an attempt charges all of it.
            let is_unread = request.bills.is_empty() && request.op.done().is_some();
            let is_unknown = request.op.outcome == Outcome::Unknown;
            let spent = if (is_unread || is_unknown) && !has_balance { need.max(known) } else { known };
            // Earlier attempts of its own may have been charged already.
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

    /// Whether a denial can be because of this budget.
    fn explains(
        &self,
        run: &IndexedHistory<'_>,
        request: &ClientRequest,
        response: &Response,
        need: u64,
    ) -> bool {
        let in_doubt = run.in_doubt(self.budget, request, response);
        // Any number of them may be with a node that is down.
        let may_be_held = self.budget.spec.unit == Unit::Permits && run.may_have_cost(self.budget, request);
        may_be_held || self.least_left(run, request, need) - i128::from(in_doubt) < i128::from(need)
    }

    /// What was left, at worst, at some instant while a request waited.
    fn least_left(&self, run: &IndexedHistory<'_>, request: &ClientRequest, need: u64) -> i128 {
        let (from, to) = (request.op.began, request.op.ended());
        let limit = i128::from(self.budget.limits.lowest(from, to));
        // It never fits, as it was told, whatever others have.
        if request.denied().is_some_and(|response| response.code.as_deref() == Some("request_exceeds_budget"))
        {
            return limit;
        }
        let first = self.levels.partition_point(|(time, _)| *time < from).saturating_sub(1);
        let met = self.levels[first..].iter().take_while(|(time, _)| *time <= to);
        let highest = met.map(|(_, level)| *level).max().unwrap_or_default();
        // Its own need is among what is taken, as long as it waits.
        let own = if reserved_nothing(run, self.budget, request) { 0 } else { need };
        let others = highest - i128::from(own);
        limit - i128::from(self.assumed) - others
    }
}

/// Who is turned away by the only budget of its path never had anything of it. Nor did it keep others waiting for more than they need themselves: all need one.
fn reserved_nothing(run: &IndexedHistory<'_>, budget: &BudgetHistory, request: &ClientRequest) -> bool {
    let is_alone = request.op.input.needs.len() == 1 && budget.spec.unit != Unit::Tokens;
    is_alone && request.denied().is_some() && !run.met_fault(request, request.op.ended())
}

/// When what was spent until an instant is free again at the latest.
fn freed_at(run: &IndexedHistory<'_>, budget: &BudgetHistory, request: &ClientRequest, spent: u64) -> u64 {
    let error = run.expectations.clock_error_ms * MILLISECOND;
    match (budget.spec.unit, budget.spec.span) {
        (Unit::Permits, _) => spent,
        (Unit::Tokens | Unit::Requests, Span::Lifetime) => u64::MAX,
        (Unit::Tokens | Unit::Requests, Span::WindowMs(length)) => run.window_ends(length, spent),
        (Unit::Tokens | Unit::Requests, Span::BucketMs(refill)) => run
            .reported(request, spent)
            .saturating_add(refill.saturating_mul(MILLISECOND))
            .saturating_add(error),
    }
}

#[cfg(test)]
mod tests;
