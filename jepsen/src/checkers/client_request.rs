//! A client's chat request, joined with the entries that the provider billed for it.

use crate::history::event_values::{BillEntry, Request, Response, Unit};
use crate::history::operations::Operation;

/// A request, and what providers billed for it.
#[derive(Debug)]
pub(crate) struct ClientRequest {
    pub(crate) op: Operation<Request, Response>,
    pub(crate) bills: Vec<BillEntry>,
}

impl ClientRequest {
    /// What providers billed of one budget's unit, and no more than was reserved for each attempt: the rest is overrun, which no limit can hold.
    pub(crate) fn billed(&self, unit: Unit, need: u64) -> u64 {
        self.bills.iter().map(|bill| bill.amount(unit).min(need)).sum()
    }

    /// Whether it was denied for a budget.
    pub(crate) fn denied(&self) -> Option<&Response> {
        self.op.failure().filter(|response| response.is_denial())
    }

    /// Whether it was told that nobody knows its key.
    pub(crate) fn got_unknown_key(&self) -> bool {
        self.op.failure().is_some_and(Response::is_unknown_key)
    }

    /// Whether its node did what it is there for: served it, or refused it for a reason that it may have.
    pub(crate) fn is_answered(&self) -> bool {
        self.op.done().is_some() || self.op.failure().is_some_and(Response::is_expected_rejection)
    }
}

impl BillEntry {
    /// How much it is of a unit. Permits are held, and never spent.
    pub(crate) const fn amount(&self, unit: Unit) -> u64 {
        match unit {
            Unit::Tokens => self.tokens,
            Unit::Requests => 1,
            Unit::Permits => 0,
        }
    }
}
