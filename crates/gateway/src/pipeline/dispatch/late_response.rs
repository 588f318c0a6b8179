//! Awaits a buffered response after its timeout, because its vendor finishes it and bills it anyway.
//!
//! The request fails or moves to its next target at once. The attempt is charged its usage later, and is
//! reported as a child of the request, like the losing leg of a hedge.

use super::classify_failure::is_proxy_timeout;
use super::settle_failure;
use super::state::DispatchState;
use crate::billing::WithoutUsage;
use crate::drain::detach;
use crate::error::attempt_error;
use crate::pipeline::finish::{ExchangeGuard, finish};
use crate::pipeline::provider_response::SentAttempt;
use crate::request::{Admitted, Charged, FailedAttempt};
use crate::targets::Target;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::StatusCode;
use quorate_catalog::WhenClientLeaves;
use quorate_dialect::internal::{UnknownCounters, check_response_noting};
use quorate_domain::Span;
use quorate_upstream::AttemptError;
use quorate_wallet::Cost;
use std::sync::Arc;

/// The longest wait. The vendors' own SDKs give up on a buffered response after this time.
const WAIT_MAX: Span = Span::from_millis(600_000);
/// Stands for a charge that is still to come, so that the request does not count as free.
const PENDING: Charged = Charged { assumed: Some(Cost::NOTHING), ..Charged::NOTHING };

/// Returns whether the response of this attempt is still awaited after a timeout.
pub(super) fn is_awaited(request: &Admitted, target: &Target) -> bool {
    target.vendor().is_some()
        && !request.inference.is_stream()
        && !request.is_background()
        && !target.is_free_own_model()
        && target.config.spec.when_client_leaves != WhenClientLeaves::Cancel
}

/// Fails an attempt with its timeout, and settles it once `body` has arrived.
pub(super) async fn settle_later(
    state: &mut DispatchState<'_>,
    sent: SentAttempt,
    timeout: AttemptError,
    body: BoxFuture<'static, Result<(StatusCode, Bytes), AttemptError>>,
) -> FailedAttempt {
    let SentAttempt { target, sent_to, guard, reserved, mut disconnect } = sent;
    let timeout = if guard.try_cancel() { timeout.unsent() } else { timeout };
    // The next attempt runs on the same permits, so this connection must close first (I11).
    let needs_permits = !reserved.permits.is_empty() && !matches!(timeout, AttemptError::OutOfTime { .. });
    if needs_permits || !timeout.may_have_been_charged() {
        drop(body);
        return settle_failure::no_response(state.services, &target, reserved, &timeout).await;
    }
    disconnect.limit(target.config.spec.when_client_leaves);
    disconnect.limit(WhenClientLeaves::ReadOn(WAIT_MAX));
    let (services, operation) = (Arc::clone(state.services), state.request.inference.operation());
    let failed = settle_failure::failed_with(&target, &timeout, PENDING);
    let mut exchange = ExchangeGuard::new(&services.node, state.exchange.child(&services.node));
    exchange.credential_number = state.exchange.credential_number;
    exchange.start_attempt(&target.config, Some(&target.model), sent_to.at);
    let reserved = reserved.with_receipt(exchange.receipt.as_ref());
    detach(async move {
        let body = tokio::select! {
            biased;
            body = body => body.ok(),
            () = disconnect.grace_over(&services.node) => None,
        };
        exchange.end_attempt(None, Some(attempt_error(&timeout).classify().2.as_str()));
        let charged = if let Some((status, mut body)) = body {
            let mut unknown = UnknownCounters::NONE;
            let (summary, _) = check_response_noting(&mut body, exchange.api, operation, &mut unknown);
            services.node.metrics.unknown_usage.record(&target.config.spec, &unknown, &*services.node.clock);
            let did_work = match status.as_u16() {
                400.. => is_proxy_timeout(status),
                _ => summary.error.is_none() || summary.is_broken_off,
            };
            let without_usage = if did_work { WithoutUsage::Assumed } else { WithoutUsage::Nothing };
            exchange.usage = summary.usage.found();
            services.settler.settle(reserved, summary.usage, &target, without_usage).await
        } else {
            services.settler.charge_assumed(reserved).await
        };
        exchange.add_charge(charged);
        drop(finish(exchange, attempt_error(&timeout).into()));
    });
    failed
}
