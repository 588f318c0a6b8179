//! A client's chat request, joined with the entries that the provider billed for it.

use crate::history::event_payload_types::{BillEntry, Request, Response, Unit};
use crate::history::pair_invocations_with_completions::Operation;

/// A chat request and its bill entries, one for each attempt that the provider billed.
#[derive(Debug)]
pub(crate) struct ClientRequest {
    pub(crate) op: Operation<Request, Response>,
    pub(crate) bills: Vec<BillEntry>,
}

impl ClientRequest {
    /// Returns the billed amount in `unit`, counting at most `need` for each attempt. Anything more is
    /// overrun, which no limit can prevent.
    pub(crate) fn billed(&self, unit: Unit, need: u64) -> u64 {
        self.bills.iter().map(|bill| bill.amount(unit).min(need)).sum()
    }

    /// Returns the response if a budget denied the request.
    pub(crate) fn denied(&self) -> Option<&Response> {
        self.op.failure().filter(|response| response.is_denial())
    }

    /// Returns whether the node rejected the API key as unknown.
    pub(crate) fn got_unknown_key(&self) -> bool {
        self.op.failure().is_some_and(Response::is_unknown_key)
    }

    /// Returns whether the node served the request, or rejected it as a healthy node may.
    pub(crate) fn is_answered(&self) -> bool {
        self.op.done().is_some() || self.op.failure().is_some_and(Response::is_expected_rejection)
    }
}

impl BillEntry {
    /// Returns the billed amount in `unit`. Permits are held but never spent, so they count as 0.
    pub(crate) const fn amount(&self, unit: Unit) -> u64 {
        match unit {
            Unit::Tokens => self.tokens,
            Unit::Requests => 1,
            Unit::Usd => self.nano_usd,
            Unit::Permits => 0,
        }
    }
}
