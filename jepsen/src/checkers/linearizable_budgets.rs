//! Budgets of requests behave as if there were one counter, which lets in who fits and turns away who does not: both at once, in one order.
//!
//! Judged are budgets that stand alone on the path of their requests and never change; of the others [`super::never_over`] and [`super::no_false_denial`]
//! know enough.

use super::client_request::Sent;
use super::indexed_history::{Case, Limited};
use super::linearizability_search::{self, Deed, Order, Timed};
use super::{Check, Finding};
use crate::history::event_values::Unit;

/// What a request learnt of a counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Spending {
    /// It was let in, with so much.
    Let(u64),
    /// It was turned away, though so much was enough.
    Denied(u64),
}

impl Deed for Spending {
    fn only_looks(&self) -> bool {
        matches!(self, Self::Denied(_))
    }
}

/// What is spent afterwards of a limit, if the counter would have said so. `lost` may be spent or not: nobody knows.
pub(super) fn step(spent: u64, spending: Spending, limit: u64, lost: u64) -> Option<u64> {
    match spending {
        Spending::Let(amount) => (spent + amount <= limit).then_some(spent + amount),
        Spending::Denied(amount) => (spent + amount + lost > limit).then_some(spent),
    }
}

pub(super) fn check(case: &Case<'_>) -> Option<Finding> {
    let mut n_budgets = 0_u64;
    let mut too_long = Vec::new();
    for (name, budget) in case.budgets.iter().filter(|(name, budget)| stands_alone(case, name, budget)) {
        let spendings: Vec<_> = case
            .limited_by(name)
            .flat_map(|(sent, need)| {
                spendings(case, budget, sent, need).into_iter().map(move |timed| (timed, sent))
            })
            .collect();
        let timed: Vec<_> = spendings.iter().map(|(timed, _)| timed.clone()).collect();
        let limit = budget.spec.limit;
        let billed = case.limited_by(name).map(|(sent, need)| sent.billed(budget.spec.unit, need)).sum();
        let charged =
            budget.final_books().map_or(0, |books| books.used + books.overrun + case.in_doubt_by(books));
        let lost = charged.saturating_sub(billed);
        let step = |spent: &u64, spending: &Spending| step(*spent, *spending, limit, lost);
        match linearizability_search::order(&timed, &0, step, case.expectations.search_steps_max) {
            Order::Found => n_budgets += u64::from(!timed.is_empty()),
            Order::TooLong => too_long.push(name.as_str()),
            Order::Impossible { stuck } => {
                let (Timed { operation, .. }, sent) = &spendings[stuck];
                let was = match operation {
                    Spending::Let(_) => "let in",
                    Spending::Denied(_) => "turned away",
                };
                let what = format!("no order explains what {name} said: {} was {was}", sent.call.asked.id);
                return Some(Finding::invalid(Check::Budgets, what, vec![sent.call.place]));
            }
        }
    }
    if !too_long.is_empty() {
        let what = format!("too much overlapped to find an order for {}", too_long.join(", "));
        return Some(Finding::unknown(Check::Budgets, what));
    }
    (n_budgets > 0)
        .then(|| Finding::valid(Check::Budgets, format!("{n_budgets} budgets behaved like one counter each")))
}

fn stands_alone(case: &Case<'_>, name: &str, budget: &Limited) -> bool {
    // What a crash cost is known from the books alone.
    let is_known = case.faults.is_empty() || budget.final_books().is_some();
    let is_simple =
        budget.counts_for_ever() && budget.spec.unit == Unit::Requests && budget.limits.is_constant();
    is_simple && is_known && case.limited_by(name).all(|(sent, _)| sent.call.asked.needs.len() == 1)
}

fn spendings(case: &Case<'_>, budget: &Limited, sent: &Sent, need: u64) -> Vec<Timed<Spending>> {
    let timed = |operation, ended| Timed { operation, began: sent.call.began, ended };
    // Who is on the bill was let in before, whatever its client heard; each attempt by itself.
    let mut spendings: Vec<_> = sent.bills.iter().map(|bill| timed(Spending::Let(need), bill.from)).collect();
    match sent.denied() {
        // What others hold may come back.
        Some(answer) if answer.code.as_deref() == Some("budget_held") => {}
        Some(answer) => {
            let in_doubt = case.in_doubt(budget, sent, answer);
            spendings.push(timed(Spending::Denied(need + in_doubt), sent.call.ended()));
        }
        // The ledger tells in the end what was charged of those: it is in `lost`.
        None if sent.call.may_be_done() && sent.bills.is_empty() && budget.final_books().is_none() => {
            spendings.push(timed(Spending::Let(need), u64::MAX));
        }
        None => {}
    }
    spendings
}

#[cfg(test)]
mod tests {
    use super::super::test_history::Script;
    use super::*;
    use crate::history::event_values::Span;
    use expect_test::{Expect, expect};

    fn check(limit: u64, denied: std::ops::Range<u64>, expected: &Expect) {
        let mut script = Script::new();
        script.budget("a", Unit::Requests, Span::Lifetime, limit);
        script.served("r1", 0..10, &[("a", 1)], 5);
        script.served("r2", 20..40, &[("a", 1)], 5);
        script.refused("r3", denied, &[("a", 1)], "credit_balance_exhausted");
        expected.assert_eq(&script.judged(Check::Budgets));
    }

    #[test]
    fn who_is_turned_away_comes_after_the_last_who_was_let_in() {
        check(2, 15..21, &expect!["Valid: 1 budgets behaved like one counter each"]);
        check(2, 15..19, &expect!["Invalid: no order explains what a said: r3 was turned away"]);
        check(1, 15..21, &expect!["Invalid: no order explains what a said: r2 was let in"]);
    }
}
