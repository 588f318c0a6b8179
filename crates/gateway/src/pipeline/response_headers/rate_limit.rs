//! OpenAI's `x-ratelimit-*` headers, for the tightest of a request's rate limits and calendar budgets.
//!
//! The remainder is what this node could spend now: the pool as its replica shows it, plus its own grant.
//! Other nodes may hold more, so the figure never exceeds the true remainder.

use crate::node_context::NodeContext;
use http::{HeaderMap, HeaderName, HeaderValue};
use quorate_domain::{Amount, LogTime, Span, Unit};
use quorate_ledger::{Budget, Kind, Ledger};
use quorate_wallet::{Charge, Wallet};

/// The figures of one budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct BudgetStatus {
    remaining: Amount,
    limit: Amount,
    resets_in: Span,
}

const TOKENS: [HeaderName; 3] = [
    HeaderName::from_static("x-ratelimit-limit-tokens"),
    HeaderName::from_static("x-ratelimit-remaining-tokens"),
    HeaderName::from_static("x-ratelimit-reset-tokens"),
];
const REQUESTS: [HeaderName; 3] = [
    HeaderName::from_static("x-ratelimit-limit-requests"),
    HeaderName::from_static("x-ratelimit-remaining-requests"),
    HeaderName::from_static("x-ratelimit-reset-requests"),
];

/// Adds the headers for the tightest budgets that refill or reset, if there are any.
pub(crate) fn add(headers: &mut HeaderMap, node: &NodeContext, budgets: &[Charge]) {
    let Some(wallet) = node.funds.wallet() else { return };
    let ledger = node.ledger();
    for (unit, names) in [(Unit::Tokens, TOKENS), (Unit::Requests, REQUESTS)] {
        let of_unit = budgets.iter().filter(|charge| charge.unit == unit);
        let tightest =
            of_unit.filter_map(|charge| status(*charge, &ledger, &wallet)).min_by_key(|s| s.remaining);
        if let Some(status) = tightest {
            write(headers, names, status);
        }
    }
}

fn status(charge: Charge, ledger: &Ledger, wallet: &Wallet) -> Option<BudgetStatus> {
    let budget = ledger.budget(charge.budget)?;
    let reported = resets_in(budget, ledger.time())?;
    let remaining = remaining(charge, ledger, wallet)?;
    let resets_in = reported.max(refill_time(budget, remaining).unwrap_or(reported));
    Some(BudgetStatus { remaining, limit: budget.spec().limit, resets_in })
}

/// Returns what this node could spend of a budget now. Returns `None` if the budget was deleted, and for the
/// cluster's, which would show what other tenants spend.
pub(crate) fn remaining(charge: Charge, ledger: &Ledger, wallet: &Wallet) -> Option<Amount> {
    let budget =
        ledger.budget(charge.budget).filter(|it| it.spec().subject != quorate_domain::Subject::Cluster)?;
    let window = budget.current().window();
    let own = wallet.account(charge.budget).filter(|account| account.window() == window);
    let (free_here, granted) = own.map(|account| (account.free(), account.granted())).unwrap_or_default();
    // The wallet hears of a grant before the replica has taken it out of the pool.
    let in_replica = budget.current().holding(wallet.session()).map(|held| held.granted).unwrap_or_default();
    let counted_twice = granted.saturating_sub(in_replica);
    Some(budget.free_at(ledger.time()).saturating_add(free_here).saturating_sub(counted_twice))
}

/// Returns the time until the whole limit is available again: the end of the window, or of the refill.
fn resets_in(budget: &Budget, now: LogTime) -> Option<Span> {
    match budget.spec().kind {
        Kind::Lifetime => None,
        Kind::Fixed(_) | Kind::Local(_) => budget.current().window().end.map(|end| end.since(now)),
        Kind::Bucket(_) => budget.is_full_in(now),
    }
}

/// Returns how long a rate limit takes to refill from `remaining`, which includes usage that is not yet reported.
fn refill_time(budget: &Budget, remaining: Amount) -> Option<Span> {
    let (limit, refill) = (budget.spec().limit, budget.spec().kind.refill()?);
    let missing = u128::from(limit.saturating_sub(remaining).get()) * u128::from(refill.span().millis());
    u64::try_from(missing.div_ceil(limit.get().max(1).into())).ok().map(Span::from_millis)
}

fn write(headers: &mut HeaderMap, [limit, remaining, reset]: [HeaderName; 3], status: BudgetStatus) {
    headers.insert(limit, HeaderValue::from(status.limit.get()));
    headers.insert(remaining, HeaderValue::from(status.remaining.get()));
    if let Ok(value) = HeaderValue::from_bytes(format_duration(status.resets_in).as_bytes()) {
        headers.insert(reset, value);
    }
}

/// Formats a duration as OpenAI does: `120ms`, `7s`, `6m0s`. It rounds up, so that waiting that long is
/// enough.
fn format_duration(span: Span) -> String {
    let millis = span.millis();
    if millis < 1_000 {
        return format!("{millis}ms");
    }
    let seconds = millis.div_ceil(1_000);
    match (seconds / 3_600, seconds / 60 % 60, seconds % 60) {
        (0, 0, s) => format!("{s}s"),
        (0, m, s) => format!("{m}m{s}s"),
        (h, m, s) => format!("{h}h{m}m{s}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_written_as_openai_writes_them() {
        let written = |millis| format_duration(Span::from_millis(millis));
        assert_eq!([0, 120, 1_000, 6_001].map(written), ["0ms", "120ms", "1s", "7s"]);
        assert_eq!([360_000, 3_605_000].map(written), ["6m0s", "1h0m5s"]);
    }
}
