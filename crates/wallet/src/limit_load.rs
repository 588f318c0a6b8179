//! Measures how much of a rate limit or concurrency limit is in use, as far as one node can tell.

use crate::Wallet;
use quorate_domain::{Amount, BudgetId, Span, Unit};
use quorate_ledger::Ledger;

/// The use of a rate limit or concurrency limit by requests of all classes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitLoad {
    /// The limit's unit.
    pub unit: Unit,
    /// The number of permits, or the capacity of the bucket.
    pub limit: Amount,
    /// The time in which a rate limit refills. `None` for a concurrency limit.
    pub period: Option<Span>,
    /// The reported spending that has not refilled yet.
    pub spent: Amount,
    /// The amount that this node has reserved, or spent and not reported yet.
    pub here: Amount,
    /// The amount that other nodes have reserved. It is zero while they hold grants, which may be unused. The
    /// ledger recalls those before the limit runs out.
    pub elsewhere: Amount,
    /// The number of nodes with a live session.
    pub nodes: u64,
}

impl LimitLoad {
    /// Returns a budget's load, or `None` unless it is a rate limit or a concurrency limit.
    #[must_use]
    pub fn of(id: BudgetId, ledger: &Ledger, wallet: &Wallet) -> Option<Self> {
        let budget = ledger.budget(id)?;
        let (spec, account) = (budget.spec(), budget.current());
        let period = spec.kind.refill().map(|refill| refill.span());
        if period.is_none() && spec.unit != Unit::Permits {
            return None;
        }
        let refilled = budget.limit_at(ledger.time()).saturating_sub(spec.limit);
        let (reported, held) =
            account.holding(wallet.session()).map(|own| (own.used, own.outstanding())).unwrap_or_default();
        let taken = wallet.account(id).map(|own| own.in_flight().saturating_add(own.statement().used));
        let reserved = if account.is_central() { account.outstanding() } else { Amount::ZERO };
        Some(Self {
            unit: spec.unit,
            limit: spec.limit,
            period,
            spent: account.used().saturating_add(account.beyond_grants()).saturating_sub(refilled),
            here: taken.unwrap_or_default().saturating_sub(reported),
            elsewhere: reserved.saturating_sub(held),
            nodes: ledger.sessions().filter(|(session, _)| ledger.is_live(*session)).count() as u64,
        })
    }
}
