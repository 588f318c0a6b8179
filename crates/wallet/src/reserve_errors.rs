//! The reasons why a reservation fails or a queued request is rejected.

use quorate_domain::{Amount, BudgetId};
use quorate_ledger::Shortage;

/// The reason why a reservation could not be made without waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReserveError {
    /// This budget has too little headroom on this node, or other requests are queued for it. Nothing was
    /// reserved.
    Short(BudgetId),
    /// The session is draining or fenced.
    Fenced,
}

/// The reason why a queued request is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Too little of a budget was unreserved at some instant while the request waited (G2).
    #[error("budget {budget} has too little left: {need} needed, limit {}", shortage.limit)]
    Denied {
        /// The budget.
        budget: BudgetId,
        /// The least that the request needed.
        need: Amount,
        /// The budget's balances.
        shortage: Shortage,
        /// The cause of the shortage.
        cause: Cause,
        /// The grants of dead or silent nodes, which may or may not be spent.
        doubtful: Amount,
    },
    /// The ledger is unreachable, or the queue is full. This says nothing about the budget.
    #[error("the budget could not be reserved: the ledger is unavailable")]
    Unavailable,
}

/// The cause of a denial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The request is larger than the whole budget: it can never be served.
    TooBig,
    /// The budget is spent.
    Spent,
    /// The remainder is held by dead nodes. Their spending is unknown until they restart or the doubt is
    /// resolved.
    InDoubt,
    /// Other requests hold the amount. Some of it may be released when they end.
    Held,
}
