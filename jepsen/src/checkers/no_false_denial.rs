//! G2: nobody was denied for whom enough was left.
//!
//! Of each budget the most is added up that can have been reserved or spent at every instant: a request has all it needs from its beginning to its end,
//! what it was billed from then on, and all it needed if its end is unclear. Who was denied must have met an instant at which less than its need was left.

use super::client_request::Sent;
use super::indexed_history::{Case, Limited};
use super::{Check, Finding, MILLISECOND};
use crate::history::event_values::{Answer, Span, Unit};
use crate::history::operations::Outcome;
use std::collections::BTreeMap;

pub(super) fn check(case: &Case<'_>) -> Option<Finding> {
    let taken: BTreeMap<&str, Taken<'_>> =
        case.budgets.iter().map(|(name, budget)| (name.as_str(), Taken::of(case, budget))).collect();
    let denials: Vec<_> = case.requests.iter().filter_map(|sent| Some((sent, sent.denied()?))).collect();
    let of_path = |sent: &Sent| {
        let budgets = sent.call.asked.needs.iter();
        budgets.filter_map(|(name, need)| Some((taken.get(name.as_str())?, *need))).collect::<Vec<_>>()
    };
    let is_unfounded = |(sent, answer): &&(&Sent, &Answer)| {
        !of_path(sent).iter().any(|(taken, need)| taken.explains(case, sent, answer, *need))
    };
    let unfounded: Vec<_> = denials.iter().filter(is_unfounded).collect();
    let is_proven = |sent: &Sent, answer: &Answer| {
        // A node has a tenth of a second to answer: on a busy machine it can miss that without any fault.
        let may_be_late = answer.in_doubt > 0 && !answer.names_the_dead();
        !may_be_late && !of_path(sent).iter().any(|(taken, _)| case.may_have_cost(taken.budget, sent))
    };
    let worst = unfounded.iter().find(|(sent, answer)| is_proven(sent, answer)).or(unfounded.first());
    let finding = match worst {
        // Requests wait for permits, which come back: as a rule all are served.
        None if denials.is_empty() && has_permits(case) => {
            Finding::valid(Check::NoFalseDenial, "nobody was denied a permit".to_owned())
        }
        None if denials.is_empty() => return None,
        None => {
            let what =
                format!("{} requests were denied, and each met an instant with too little", denials.len());
            Finding::valid(Check::NoFalseDenial, what)
        }
        Some((sent, answer)) => {
            let left = of_path(sent).into_iter().map(|(taken, need)| {
                format!(
                    "{}: {need} needed, {} left",
                    taken.budget.spec.budget,
                    taken.least_left(case, sent, need)
                )
            });
            let (id, left) = (&sent.call.asked.id, left.collect::<Vec<_>>().join("; "));
            let code = answer.code.as_deref().unwrap_or_default();
            if is_proven(sent, answer) {
                let what = format!("G2: {id} was told {code} while there was enough ({left})");
                Finding::invalid(Check::NoFalseDenial, what, vec![sent.call.place])
            } else {
                let what = format!(
                    "{id} was told {code}, which only what faults had cost or silenced can explain ({left})"
                );
                Finding::suspicion(Check::NoFalseDenial, what, sent.call.place)
            }
        }
    };
    let (denials, unfounded) = (denials.len() as f64, unfounded.len() as f64);
    Some(finding.measured("denials", denials).measured("denials_unexplained", unfounded))
}

fn has_permits(case: &Case<'_>) -> bool {
    let mut permits = case.budgets.iter().filter(|(_, budget)| budget.spec.unit == Unit::Permits);
    permits.any(|(name, _)| case.limited_by(name).next().is_some())
}

/// The most that can have been reserved or spent of a budget.
struct Taken<'c> {
    budget: &'c Limited,
    /// What the ledger charged beyond the bills, for crashes and for answers that did not say their usage.
    assumed: u64,
    /// From each instant on.
    levels: Vec<(u64, i128)>,
}

impl<'c> Taken<'c> {
    fn of(case: &'c Case<'_>, budget: &'c Limited) -> Self {
        // Beginnings come before ends of the same instant: both count then.
        let mut steps: Vec<(u64, bool, i128)> = Vec::new();
        let mut billed = 0;
        // What was charged beyond the bills is in `assumed`.
        let is_told = budget.final_books().is_some();
        for (sent, need) in case.limited_by(&budget.spec.budget) {
            let known = sent.billed(budget.spec.unit, need);
            billed += known;
            // Of a run that broke off nobody read the bill; and whoever does not see the end of an attempt charges all of it.
            let is_unread = sent.bills.is_empty() && sent.call.done().is_some();
            let is_unclear = sent.call.outcome == Outcome::Unclear;
            let spent = if (is_unread || is_unclear) && !is_told { need.max(known) } else { known };
            // Earlier attempts of its own may have been charged already.
            let latest = sent.bills.last().filter(|_| sent.call.done().is_some());
            let earlier = known - latest.map_or(0, |bill| bill.amount(budget.spec.unit).min(need));
            let held = if is_empty_handed(case, budget, sent) { earlier } else { need + earlier };
            steps.push((sent.call.began, false, i128::from(held)));
            let ended = case.settled(sent);
            if ended < u64::MAX {
                steps.push((ended, true, i128::from(spent) - i128::from(held)));
                steps.push((forgotten(case, budget, sent, ended), true, -i128::from(spent)));
            }
        }
        steps.sort_unstable();
        let mut level = 0;
        let levels = steps.into_iter().map(|(time, _, step)| {
            level += step;
            (time, level)
        });
        let levels = levels.collect();
        let assumed = budget.last_books().map_or(0, |(_, books)| {
            let unproven = if budget.counts_for_ever() {
                books.used.saturating_sub(billed)
            } else {
                books.crash_charged
            };
            unproven + books.overrun + case.in_doubt_by(books)
        });
        Self { budget, assumed, levels }
    }

    /// Whether a denial can be because of this budget.
    fn explains(&self, case: &Case<'_>, sent: &Sent, answer: &Answer, need: u64) -> bool {
        let in_doubt = case.in_doubt(self.budget, sent, answer);
        // Any number of them may be with a node that is down.
        let are_away = self.budget.spec.unit == Unit::Permits && case.may_have_cost(self.budget, sent);
        are_away || self.least_left(case, sent, need) - i128::from(in_doubt) < i128::from(need)
    }

    /// What was left, at worst, at some instant while a request waited.
    fn least_left(&self, case: &Case<'_>, sent: &Sent, need: u64) -> i128 {
        let (from, to) = (sent.call.began, sent.call.ended());
        let limit = i128::from(self.budget.limits.lowest(from, to));
        // It never fits, as it was told, whatever others have.
        if sent.denied().is_some_and(|answer| answer.code.as_deref() == Some("request_exceeds_budget")) {
            return limit;
        }
        let first = self.levels.partition_point(|(time, _)| *time < from).saturating_sub(1);
        let met = self.levels[first..].iter().take_while(|(time, _)| *time <= to);
        let highest = met.map(|(_, level)| *level).max().unwrap_or_default();
        // Its own need is among what is taken, as long as it waits.
        let own = if is_empty_handed(case, self.budget, sent) { 0 } else { need };
        let others = highest - i128::from(own);
        limit - i128::from(self.assumed) - others
    }
}

/// Who is turned away by the only budget of its path never had anything of it. Nor did it keep others waiting for more than they need themselves: all need one.
fn is_empty_handed(case: &Case<'_>, budget: &Limited, sent: &Sent) -> bool {
    let is_alone = sent.call.asked.needs.len() == 1 && budget.spec.unit != Unit::Tokens;
    is_alone && sent.denied().is_some() && !case.is_troubled(sent, sent.call.ended())
}

/// When what was spent until an instant is free again at the latest.
fn forgotten(case: &Case<'_>, budget: &Limited, sent: &Sent, spent: u64) -> u64 {
    let error = case.expectations.clock_error_ms * MILLISECOND;
    match (budget.spec.unit, budget.spec.span) {
        (Unit::Permits, _) => spent,
        (Unit::Tokens | Unit::Requests, Span::Lifetime) => u64::MAX,
        (Unit::Tokens | Unit::Requests, Span::WindowMs(length)) => case.window_ends(length, spent),
        (Unit::Tokens | Unit::Requests, Span::BucketMs(refill)) => case
            .reported(sent, spent)
            .saturating_add(refill.saturating_mul(MILLISECOND))
            .saturating_add(error),
    }
}

#[cfg(test)]
mod tests;
