//! Tells a client that a budget has refused how much is left, and what made its request so large.

use crate::error::{Denial, DenialDetails, RequestError};
use crate::node_context::NodeContext;
use axum::response::Response;
use quorate_dialect::wire::ErrorBody;
use quorate_domain::{Amount, Unit};
use quorate_gateway_funds::Cause;
use quorate_ledger::WaitLimit;

/// Completes the message of a response that is a denial.
#[cold]
pub(super) fn add_details(node: &NodeContext, response: &mut Response) {
    let Some(error @ RequestError::Denied(denial)) = response.extensions().get() else { return };
    let details =
        DenialDetails { left: left(node, denial), largest_part: response.extensions().get().copied() };
    let body = ErrorBody { message: denial.message(details).into(), ..error.body() };
    *response.body_mut() = body.to_bytes().into();
}

/// Returns what is left of the budget, unless it has grown past the request's need since the denial.
fn left(node: &NodeContext, denial: &Denial) -> Option<u64> {
    let (_, now) =
        node.ledger().availability(denial.budget, Amount::new(denial.need), WaitLimit::default(), None)?;
    let left = now.free.saturating_add(now.held).saturating_sub(now.owed).get();
    (denial.unit != Unit::Permits && (left < denial.need || denial.cause == Cause::Held)).then_some(left)
}
