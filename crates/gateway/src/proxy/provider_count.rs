//! Asks a provider's free counting endpoint for the size of a prompt, before the request is cut or refused.

use super::Proxy;
use super::admit::Admitted;
use super::attempt::{Target, told_along};
use super::counting::Until;
use super::request::X_REQUEST_ID;
use http::Method;
use quorate_dialect::{CountRequest, Operation, Vendor, counted_tokens};
use quorate_domain::{Span, Tokens};
use quorate_upstream::{Attempt, Reply};
use std::sync::Arc;
use std::time::Duration;

/// The longest wait for a count. The rest of the request's wait timeout is left for the queue.
const TIMEOUT: Duration = Duration::from_secs(1);
const RESPONSE_BYTES_MAX: usize = 64 << 10;
/// Anthropic calls its count an estimate that may differ slightly from the bill. One part in this many is added.
const MARGIN_ONE_IN: u64 = 50;

impl Proxy {
    /// Returns a bound of the prompt by the provider's count.
    ///
    /// Returns `None` if the provider has no counting endpoint, or that fails or is slow.
    pub(super) async fn count_at_provider(
        self: &Arc<Self>,
        admitted: &Admitted,
        target: &Target,
        until: &Until<'_>,
    ) -> Option<Tokens> {
        let request = admitted
            .inference
            .as_chat()
            .filter(|request| request.is_countable() && !until.patience.is_zero())?;
        let (model, dialect) = (&target.model.spec, target.provider.dialect());
        let wording =
            admitted.inference.wording_for(admitted.foreign.as_deref(), model, None, dialect).ok()?;
        let vendor = target.rules.spec.vendor.as_ref().and_then(|name| Vendor::named(name.as_str()));
        let CountRequest { upstream, omitted_bytes } = wording.count_request(dialect, vendor)?;
        let mut headers = admitted.headers.clone();
        headers.insert(X_REQUEST_ID, target.label.id.header());
        let timeout = TIMEOUT.min(until.patience);
        let attempt = Attempt {
            method: Method::POST,
            operation: Operation::Chat,
            credential: target.by.place,
            headers: told_along(admitted, target, &wording, headers),
            wording: upstream,
            deadline: self.parts.clock.mono().plus(Span::of(timeout)),
            permit: self.pass(admitted),
            seal: None,
        };
        let ask = async {
            let response =
                target.provider.send(attempt).await.ok().filter(|it| it.reply() == Reply::Answer)?;
            counted_tokens(&response.body.whole(RESPONSE_BYTES_MAX).await.ok()?)
        };
        let counted = Until { patience: timeout, ..*until }.wait_for(ask).await;
        self.parts.metrics.provider_counted(counted.is_some());
        let counted = counted?;
        let margin = Tokens::new(counted.get().div_ceil(MARGIN_ONE_IN) + omitted_bytes)
            .saturating_add(model.prompt_overhead.per_request);
        Some(counted.saturating_add(margin).saturating_add(request.terms().learned_overhead))
    }
}
