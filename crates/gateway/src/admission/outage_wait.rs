//! Lets a request wait while its node lacks a lease, a session or a leader (L4).
//!
//! Waiting admits nothing. The step that failed is repeated from its start, with the check of the key (G3).

use crate::error::RequestError;
use crate::node_context::NodeContext;
use crate::request::RequestOptions;
use crate::request_caps_and_timeouts::Limits;
use http::HeaderMap;
use quorate_domain::{MonoTime, Span};

/// Returns until when a request with these headers waits for an outage to end.
///
/// The node's limit counts from the start of the outage, so no request waits during a long one.
pub(crate) fn outage_deadline(node: &NodeContext, headers: &HeaderMap) -> MonoTime {
    let limit = node.outage_wait.get().copied().unwrap_or(Limits::OUTAGE_WAIT);
    let wait = RequestOptions::shorten_wait(headers, limit.saturating_sub(node.funds.outage()));
    node.now().plus(Span::of(RequestOptions::client_timeout(headers).map_or(wait, |it| it.min(wait))))
}

/// Repeats a step for as long as [`OutageWait::before_retry`] allows.
pub(crate) async fn through_outage<T, F: Future<Output = Result<T, RequestError>>>(
    node: &NodeContext,
    headers: &HeaderMap,
    step: impl Fn() -> F,
) -> Result<T, RequestError> {
    let mut wait = OutageWait::default();
    loop {
        let error = match step().await {
            Ok(done) => return Ok(done),
            Err(error) => error,
        };
        Box::pin(wait.before_retry(node, headers, error)).await?;
    }
}

/// Waits until `check` passes, for a call that holds its reservation and so cannot repeat admission.
///
/// # Errors
/// That of the check. If the configuration changed during the wait, the call may no longer be allowed, and
/// the first error stands.
pub(crate) async fn wait_with_reservation(
    node: &NodeContext,
    headers: &HeaderMap,
    check: impl Fn() -> Result<(), RequestError>,
) -> Result<(), RequestError> {
    let revision = node.catalog().revision();
    let Err(error) = check() else { return Ok(()) };
    through_outage(node, headers, || std::future::ready(check())).await?;
    if node.catalog().revision() == revision { Ok(()) } else { Err(error) }
}

/// The wait of one step of a request. Its deadline is set when the step first fails.
#[derive(Default)]
pub(super) struct OutageWait {
    deadline: Option<MonoTime>,
}

impl OutageWait {
    /// Waits until a step that failed with `error` is worth repeating.
    ///
    /// # Errors
    /// That error, if no outage causes it, the deadline has passed, or the node is draining.
    pub(super) async fn before_retry(
        &mut self,
        node: &NodeContext,
        headers: &HeaderMap,
        error: RequestError,
    ) -> Result<(), RequestError> {
        if !error.may_be_outage() {
            return Err(error);
        }
        let is_first = !self.has_begun();
        let left = self.deadline.get_or_insert_with(|| outage_deadline(node, headers)).since(node.now());
        if left.is_zero() {
            return Err(error);
        }
        if is_first {
            node.metrics.outage_wait();
        }
        let check = tokio::time::timeout(left, node.funds.next_outage_check());
        node.drain.stop_waiting().run_until_cancelled(check).await.map(drop).ok_or(error)
    }

    pub(super) const fn has_begun(&self) -> bool {
        self.deadline.is_some()
    }
}

impl RequestError {
    pub(crate) const fn may_be_outage(&self) -> bool {
        matches!(self, Self::NotFresh | Self::NotReady | Self::QuotaUnavailable)
    }
}
