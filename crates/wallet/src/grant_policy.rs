//! The rules that size a grant by observed demand (docs/adr/0064-grants-by-demand.md).

use quorate_domain::{Amount, Refill, Span, Unit};
use quorate_ledger::{Budget, Ledger};
use std::time::Duration;

/// The time for which a grant of a rate limit should last.
const RATE_HORIZON: Span = Span::from_millis(2_000);
/// A busy node may hold one part in this many of a limit without showing demand for it.
const SLACK_PARTS: u64 = 64;
/// The standing reserves of all nodes are at least one part in this many of the limit.
const FLOOR_PARTS: u64 = 20;
/// They are at most one part in this many of what is left of a budget.
const BUDGET_CAP_PARTS: u64 = 4;
/// The same for rate limits and concurrency limits, which are small beside their traffic.
const LIMIT_CAP_PARTS: u64 = 2;

/// The rules for one account. A budget without a standing reserve has none, and its grants are sized to save
/// log entries.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GrantPolicy {
    /// The time for which the unused grant should last at the observed rate of spending.
    pub(crate) horizon: Span,
    /// The most that a busy node holds for bursts that it has not seen yet.
    pub(crate) slack: Amount,
    /// The refill period, if the grant lapses.
    pub(crate) period: Option<Duration>,
    pub(crate) reserve: Option<ReserveBounds>,
}

/// The bounds of one node's standing reserve. The floor is above zero, and not above the cap.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReserveBounds {
    pub(crate) floor: Amount,
    pub(crate) cap: Amount,
}

impl GrantPolicy {
    /// Returns a budget's policy. `lasts` is the span of its standing reserve.
    pub(crate) fn of(budget: &Budget, lasts: Option<Span>, ledger: &Ledger) -> Option<Self> {
        let refill = budget.spec().kind.refill();
        // A grant that lapses in half a second outlasts no outage.
        let lasts = lasts.filter(|span| span.millis() > 0 && refill != Some(Refill::Second));
        let reserve = lasts.and_then(|_| ReserveBounds::of(budget, ledger));
        let horizon = reserve.and(lasts).unwrap_or(RATE_HORIZON);
        (reserve.is_some() || is_limit(budget)).then(|| Self {
            horizon: horizon.min(refill.map_or(Span::FOREVER, Refill::half)),
            slack: budget.spec().limit.split(SLACK_PARTS),
            period: refill.map(|refill| refill.span().into()),
            reserve,
        })
    }
}

impl ReserveBounds {
    /// Returns `None` if too little is left for each node to have a reserve.
    fn of(budget: &Budget, ledger: &Ledger) -> Option<Self> {
        let (limit, open, nodes) = (budget.spec().limit, budget.current(), live_nodes(ledger));
        let spent = open.used().saturating_add(open.beyond_grants());
        let cap = if is_limit(budget) {
            limit.split(LIMIT_CAP_PARTS * nodes)
        } else if open.window().has_ended_at(ledger.time()) {
            limit.split(BUDGET_CAP_PARTS * nodes)
        } else {
            limit.saturating_sub(spent).split(BUDGET_CAP_PARTS * nodes)
        };
        (!cap.is_zero())
            .then(|| Self { floor: limit.split(FLOOR_PARTS * nodes).clamp(Amount::new(1), cap), cap })
    }
}

/// Returns the least that the ledger would grant in advance, if a node asked for that much.
pub(crate) fn fair_share(budget: &Budget, ledger: &Ledger) -> Amount {
    let is_new = budget.current().window().has_ended_at(ledger.time());
    let pool = if is_new { budget.spec().limit } else { budget.free_at(ledger.time()) };
    pool.split(2 * live_nodes(ledger))
}

fn live_nodes(ledger: &Ledger) -> u64 {
    ledger.sessions().filter(|(session, _)| ledger.is_live(*session)).count().max(1) as u64
}

fn is_limit(budget: &Budget) -> bool {
    budget.spec().unit == Unit::Permits || budget.spec().kind.refill().is_some()
}
