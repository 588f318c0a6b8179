//! Checks G1 and I12 against the provider's bill: no budget was billed more than its limit.
//!
//! A request is admitted between its invocation and its arrival at the provider. All requests that lie
//! entirely within an interval were admitted in it, so they must fit the budget's allowance for that
//! interval. If this holds for every interval, the bill is explained.

use super::indexed_history::{BudgetHistory, IndexedHistory};
use super::{Check, Finding, MILLISECOND};
use crate::history::event_payload_types::{Span, Unit};
use std::ops::RangeInclusive;

/// The longest time before a window starts at which nodes receive grants for it.
const GRANTED_AHEAD: u64 = 30_000 * MILLISECOND;
/// The share of its allowance that some budget must reach for the check to be conclusive.
const EXERCISED_PERCENT: f64 = 90.0;

/// The billed amount of one attempt, and the interval in which it was admitted.
#[derive(Clone, Copy, Debug)]
struct Charge {
    earliest: u64,
    latest: u64,
    amount: u64,
    index: usize,
}

/// The point at which a budget first exceeded its allowance, or else came closest to it.
#[derive(Clone, Copy, Debug, Default)]
struct Peak {
    billed: u64,
    allowed: u64,
    at: u64,
    index: usize,
}

impl Peak {
    fn percent(&self) -> f64 {
        if self.billed == 0 { 0.0 } else { self.billed as f64 * 100.0 / self.allowed as f64 }
    }

    const fn is_over(&self) -> bool {
        self.billed > self.allowed
    }
}

pub(super) fn check(run: &IndexedHistory<'_>) -> Option<Finding> {
    let spent = run.budgets.iter().filter(|(_, budget)| budget.spec.unit != Unit::Permits);
    let peaks: Vec<_> = spent.map(|(name, budget)| (name, peak(run, budget))).collect();
    let (name, worst) = peaks.iter().max_by(|one, other| one.1.percent().total_cmp(&other.1.percent()))?;
    let first_over = peaks.iter().filter(|(_, peak)| peak.is_over()).min_by_key(|(_, peak)| peak.at);
    let finding = if let Some((name, Peak { billed, allowed, at, index })) = first_over {
        let seconds = *at as f64 / 1e9;
        let text = format!("G1: {billed} of {name} billed by {seconds:.3} s, but only {allowed} allowed");
        Finding::invalid(Check::NeverOver, text, vec![*index])
    } else if worst.percent() < EXERCISED_PERCENT {
        let text = format!("no budget neared its limit; {name} reached {:.0} %", worst.percent());
        Finding::unknown(Check::NeverOver, text)
    } else {
        let text = format!("{} budgets held; {name} reached {:.2} %", peaks.len(), worst.percent());
        Finding::valid(Check::NeverOver, text)
    };
    Some(finding.measured("budgets", peaks.len() as f64).measured("spent_percent", worst.percent()))
}

fn peak(run: &IndexedHistory<'_>, budget: &BudgetHistory) -> Peak {
    let mut charges = charges(run, budget);
    charges.sort_by_key(|charge| charge.latest);
    let mut beginnings: Vec<u64> = charges.iter().map(|charge| charge.earliest).collect();
    beginnings.sort_unstable();
    beginnings.dedup();
    let peaks = beginnings.into_iter().filter_map(|from| peak_from(run, budget, &charges, from));
    let peaks: Vec<Peak> = peaks.collect();
    // Report the first violation, because it explains the later ones.
    let first_over = peaks.iter().filter(|peak| peak.is_over()).min_by_key(|peak| peak.at);
    let highest = || peaks.iter().max_by(|one, other| one.percent().total_cmp(&other.percent()));
    first_over.or_else(highest).copied().unwrap_or_default()
}

/// Returns the peak among the charges that were certainly admitted at or after `from`.
fn peak_from(
    run: &IndexedHistory<'_>,
    budget: &BudgetHistory,
    charges: &[Charge],
    from: u64,
) -> Option<Peak> {
    let mut billed = 0;
    let mut highest: Option<Peak> = None;
    for charge in charges.iter().filter(|charge| charge.earliest >= from) {
        billed += charge.amount;
        let allowed = allowed(run, budget, from, charge.latest);
        let peak = Peak { billed, allowed, at: charge.latest, index: charge.index };
        if peak.is_over() {
            return Some(peak);
        }
        if highest.is_none_or(|highest| peak.percent() > highest.percent()) {
            highest = Some(peak);
        }
    }
    highest
}

fn charges(run: &IndexedHistory<'_>, budget: &BudgetHistory) -> Vec<Charge> {
    let name = &budget.spec.budget;
    let attempts = run.limited_by(name).flat_map(|(request, need)| {
        let charge = move |(from, amount): (u64, u64)| {
            let (earliest, latest) = admitted(run, budget.spec.span, request.op.began, from);
            Charge { earliest, latest, amount: amount.min(need), index: request.op.index }
        };
        request.bills.iter().map(|bill| (bill.from, bill.amount(budget.spec.unit))).map(charge)
    });
    attempts.collect()
}

/// Returns the interval in which a charge counts as admitted, for a budget with this span.
fn admitted(run: &IndexedHistory<'_>, span: Span, began: u64, arrived: u64) -> (u64, u64) {
    match span {
        // A lifetime budget counts every charge from the start.
        Span::Lifetime => (0, arrived),
        Span::BucketMs(_) => (began, arrived),
        Span::WindowMs(length) => {
            let windows = run.windows(length, began, arrived);
            (run.window_begins(length, *windows.start()), run.window_begins(length, *windows.end() + 1) - 1)
        }
    }
}

/// Returns the most that a budget may admit between `from` and `to`.
fn allowed(run: &IndexedHistory<'_>, budget: &BudgetHistory, from: u64, to: u64) -> u64 {
    match budget.spec.span {
        Span::Lifetime => allowed_lifetime(budget, to),
        Span::WindowMs(length) => {
            let windows = run.window_at(length, from)..=run.window_at(length, to);
            let limit = |window| {
                let begins = run.window_begins(length, window);
                budget
                    .limits
                    .highest(begins.saturating_sub(GRANTED_AHEAD), run.window_begins(length, window + 1))
            };
            windows.map(limit).fold(0, u64::saturating_add)
        }
        // I12: the bucket's capacity, plus the amount that leaks out during the interval.
        Span::BucketMs(refill) => {
            let limit = budget.limits.highest(0, to);
            let passed = u128::from(to.saturating_sub(from))
                + u128::from(run.expectations.clock_error_ms * MILLISECOND);
            let leaked = u128::from(limit) * passed / u128::from(refill.max(1) * MILLISECOND);
            limit.saturating_add(u64::try_from(leaked).unwrap_or(u64::MAX))
        }
    }
}

/// Returns the most that a lifetime budget may admit by `until`.
///
/// Lowering a limit does not revoke earlier grants. The lower limit therefore applies only once a read shows
/// `spent_at_most`. Spend cannot exceed both that amount and every later limit.
fn allowed_lifetime(budget: &BudgetHistory, until: u64) -> u64 {
    let by_ledger =
        budget.reads.iter().filter(|read| read.ended() <= until).filter_map(|read| {
            Some(read.done()?.spent_at_most.max(budget.limits.highest(read.began, until)))
        });
    by_ledger.chain([budget.limits.highest(0, until)]).min().unwrap_or(u64::MAX)
}

impl IndexedHistory<'_> {
    /// Returns the windows that any clock in the cluster may show between `from` and `to`.
    pub(super) fn windows(&self, length_ms: u64, from: u64, to: u64) -> RangeInclusive<u64> {
        let error = self.expectations.clock_error_ms * MILLISECOND;
        self.window_at(length_ms, from.saturating_sub(error))
            ..=self.window_at(length_ms, to.saturating_add(error))
    }

    /// Returns the number of the window that contains `time`.
    pub(super) fn window_at(&self, length_ms: u64, time: u64) -> u64 {
        (self.plan.began_at_ms + time / MILLISECOND) / length_ms.max(1)
    }

    /// Returns the start of a window, or 0 if it started before the run.
    pub(super) fn window_begins(&self, length_ms: u64, window: u64) -> u64 {
        (window * length_ms.max(1)).saturating_sub(self.plan.began_at_ms) * MILLISECOND
    }
}

#[cfg(test)]
mod tests {
    use super::super::history_builder_for_tests::TestHistory;
    use super::*;
    use expect_test::{Expect, expect};

    fn check(history: &TestHistory, expected: &Expect) {
        expected.assert_eq(&history.result(Check::NeverOver));
    }

    fn spent(span: Span, unit: Unit, requests: &[(u64, u64)]) -> TestHistory {
        let mut history = TestHistory::with_budget("a", unit, span, 100);
        for (number, (began, tokens)) in requests.iter().enumerate() {
            history.served(&format!("r{number}"), *began..began + 10, &[("a", 60)], *tokens);
        }
        history
    }

    #[test]
    fn a_lifetime_budget_never_refills() {
        let fine = spent(Span::Lifetime, Unit::Tokens, &[(0, 50), (1_000, 50)]);
        check(&fine, &expect!["Valid: 1 budgets held; a reached 100.00 %"]);
        let over = spent(Span::Lifetime, Unit::Tokens, &[(0, 50), (90_000, 51)]);
        check(&over, &expect!["Invalid: G1: 101 of a billed by 90.001 s, but only 100 allowed"]);
    }

    #[test]
    fn a_budget_far_from_its_limit_is_unknown() {
        let idle = spent(Span::Lifetime, Unit::Tokens, &[(0, 50)]);
        check(&idle, &expect!["Unknown: no budget neared its limit; a reached 50 %"]);
    }

    #[test]
    fn usage_beyond_a_reservation_is_overrun() {
        let lied = spent(Span::Lifetime, Unit::Tokens, &[(0, 999), (20, 35)]);
        check(&lied, &expect!["Valid: 1 budgets held; a reached 95.00 %"]);
    }

    #[test]
    fn each_budget_of_the_path_is_charged() {
        let mut history = TestHistory::with_budget("org", Unit::Requests, Span::Lifetime, 2);
        history.budget("team", Unit::Tokens, Span::Lifetime, 100);
        for id in ["r1", "r2", "r3"] {
            history.served(id, 0..10, &[("org", 1), ("team", 30)], 30);
        }
        check(&history, &expect!["Invalid: G1: 3 of org billed by 0.001 s, but only 2 allowed"]);
    }

    #[test]
    fn tool_calls_and_chat_requests_share_a_dollar_budget() {
        let mut history = TestHistory::with_budget("a", Unit::Usd, Span::Lifetime, 1_000_000);
        history.served("chat", 0..10, &[("a", 600_000)], 450);
        history.calls_tool = true;
        history.served("first", 20..30, &[("a", 500_000)], 0);
        check(&history, &expect!["Valid: 1 budgets held; a reached 95.00 %"]);
        history.served("second", 40..50, &[("a", 500_000)], 0);
        check(&history, &expect!["Invalid: G1: 1450000 of a billed by 0.041 s, but only 1000000 allowed"]);
    }

    #[test]
    fn a_raise_counts_from_its_invocation() {
        let raised = |when| {
            let mut history = spent(Span::Lifetime, Unit::Tokens, &[(0, 60), (50, 60)]);
            history.limit("a", when, 130);
            history
        };
        check(&raised(51..99), &expect!["Valid: 1 budgets held; a reached 92.31 %"]);
        check(&raised(52..99), &expect!["Invalid: G1: 120 of a billed by 0.051 s, but only 100 allowed"]);
    }

    #[test]
    fn a_lowered_limit_counts_once_the_ledger_reports_its_grants() {
        let cut = |granted: u64| {
            let mut history = spent(Span::Lifetime, Unit::Tokens, &[(0, 60), (50, 35)]);
            history.limit("a", 20..21, 70);
            history.explain("a", 30..31, 60, |balance| balance.spent_at_most = 60 + granted);
            history
        };
        check(&cut(35), &expect!["Valid: 1 budgets held; a reached 100.00 %"]);
        check(&cut(34), &expect!["Invalid: G1: 95 of a billed by 0.051 s, but only 94 allowed"]);
    }

    #[test]
    fn a_request_across_two_windows_counts_in_either() {
        let window = Span::WindowMs(1_000);
        let fine = spent(window, Unit::Tokens, &[(0, 50), (500, 50), (999, 60), (1_500, 40)]);
        check(&fine, &expect!["Valid: 1 budgets held; a reached 100.00 %"]);
        // The request at 999 ms may count in either window, but the total exceeds both limits together.
        let over = spent(window, Unit::Tokens, &[(0, 50), (500, 50), (999, 60), (1_500, 41)]);
        check(&over, &expect!["Invalid: G1: 201 of a billed by 2.000 s, but only 200 allowed"]);
    }

    #[test]
    fn a_bucket_allows_its_limit_plus_its_refill() {
        let bucket = Span::BucketMs(1_000);
        let fine = spent(bucket, Unit::Tokens, &[(0, 60), (0, 40), (500, 50), (990, 45)]);
        check(&fine, &expect!["Valid: 1 budgets held; a reached 100.00 %"]);
        let over = spent(bucket, Unit::Tokens, &[(0, 60), (0, 41)]);
        check(&over, &expect!["Invalid: G1: 101 of a billed by 0.001 s, but only 100 allowed"]);
        let over = spent(bucket, Unit::Tokens, &[(0, 60), (5_000, 60), (5_100, 60)]);
        check(&over, &expect!["Invalid: G1: 120 of a billed by 5.101 s, but only 110 allowed"]);
    }
}
