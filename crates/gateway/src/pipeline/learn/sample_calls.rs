//! The calls to providers that one sample makes. The budget `learning:ROUTE` pays for them, and no client does.

use crate::learner::RouteEpoch;
use crate::pipeline::dispatch::dispatch;
use crate::pipeline::finish::{ExchangeGuard, finish};
use crate::pipeline::relay::relay;
use crate::pipeline::run_input_guardrails::Screened;
use crate::pipeline::services::Services;
use crate::request::{Admitted, Client, Exchange, Kind, Outcome, StreamCopy};
use axum::body::to_bytes;
use bytes::Bytes;
use quorate_catalog::learning::LearningTotals;
use quorate_dialect::ClientApi;
use std::sync::Arc;
use std::time::Duration;

/// The timeout of a call, unless the operator has set one for all requests.
const TIMEOUT: Duration = Duration::from_secs(600);

pub(super) struct SampleCalls {
    pub(super) services: Arc<Services>,
    /// The sampled request, whose id the calls' records share.
    pub(super) parent: Exchange,
    pub(super) route: RouteEpoch,
}

impl SampleCalls {
    /// Replaces the client's budgets. The first attempt repeats admission, which finds the route's.
    pub(super) fn charge_to_learning(&self, request: &mut Admitted) {
        request.payer = request.payer.for_learning(self.route.0.clone());
        request.was_sent = true;
    }

    /// Returns the whole response in the internal format, or an error code.
    pub(super) async fn send(&self, mut request: Screened, api: ClientApi) -> Result<Bytes, &'static str> {
        let services = &self.services;
        self.charge_to_learning(&mut request);
        let mut exchange = ExchangeGuard::new(&services.node, self.parent.child(&services.node));
        (exchange.kind, exchange.api) = (Kind::Inference(request.inference.operation()), api);
        (exchange.is_shadow, exchange.is_stream) = (true, request.inference.is_stream());
        exchange.label.route = Some(request.route.spec.name.clone());
        exchange.restart(services.limits.request_time.or(Some(TIMEOUT)));
        let (mut client, response) = Client::new();
        let serve = async move {
            let response = dispatch(services, &mut exchange, request, &mut client).await;
            let outcome = relay(&services.relay(), &mut exchange, response, None, &mut client).await;
            let (learning_nano_usd, result) =
                (exchange.charged.total().money.get(), check_complete(&exchange, &outcome));
            services
                .learner
                .reports
                .add_totals(&self.route, LearningTotals { learning_nano_usd, ..LearningTotals::default() });
            client.respond(finish(exchange, outcome));
            result
        };
        let read = async { to_bytes(response.await.ok()?.into_body(), StreamCopy::BYTES_MAX).await.ok() };
        let (result, body) = tokio::join!(Box::pin(serve), read);
        result.and(body.ok_or("its response is too long"))
    }
}

/// Checks that a response shows what its model can do. One that reached the client's own output limit does.
pub(super) fn check_complete(exchange: &Exchange, outcome: &Outcome) -> Result<(), &'static str> {
    match outcome.error_code().or(exchange.stream_error) {
        Some(code) => Err(code),
        None if exchange.is_cut_by_budget() => Err("a budget has shortened its response"),
        None => Ok(()),
    }
}
