//! The semantic cache's own requests to models. The caller's budgets pay for them, and no request limit counts them.

use crate::drain::detach;
use crate::pipeline::dispatch::dispatch;
use crate::pipeline::finish::{ExchangeGuard, finish};
use crate::pipeline::relay::relay;
use crate::pipeline::run_input_guardrails::Screened;
use crate::pipeline::services::Services;
use crate::request::{Client, Exchange, Kind};
use axum::body::to_bytes;
use quorate_dialect::{ClientApi, Operation};
use quorate_domain::Name;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// A request that has not been sent yet.
pub(super) struct ChildRequest<'a> {
    pub(super) route: &'a Name,
    pub(super) operation: Operation,
    /// In OpenAI's format, without the model.
    pub(super) body: Value,
    pub(super) timeout: Duration,
}

impl ChildRequest<'_> {
    /// Sends it on behalf of a client's request, and reads the result from its response. A failure is counted.
    /// Also returns its cost in billionths of a dollar, which even a failure may have.
    pub(super) async fn send<T>(
        self,
        services: &Arc<Services>,
        parent: (&Exchange, &Screened),
        read: impl FnOnce(&Value) -> Option<T>,
    ) -> (Option<T>, u64) {
        let (route, (cost_to, mut cost)) = (self.route, oneshot::channel());
        let result = self.response(services, parent, cost_to).await.as_ref().and_then(read);
        if result.is_none() {
            services.node.metrics.content.semantic_failure();
            tracing::info!(request = parent.0.label.request(), %route, "a request of the semantic cache failed");
        }
        (result, cost.try_recv().unwrap_or(0))
    }

    async fn response(
        self,
        services: &Arc<Services>,
        (exchange, parent): (&Exchange, &Screened),
        cost_to: oneshot::Sender<u64>,
    ) -> Option<Value> {
        let route = services.node.catalog().route(self.route.as_str())?;
        let request = parent.child().asking(route, self.operation, self.body)?;
        let request = parent.derive(|_| request);
        let mut exchange = ExchangeGuard::new(&services.node, exchange.child(&services.node));
        (exchange.kind, exchange.api, exchange.is_stream) =
            (Kind::Inference(self.operation), ClientApi::OpenAi, false);
        exchange.label.route = Some(self.route.clone());
        exchange.notes().is_for_cache = true;
        exchange.restart(Some(self.timeout));
        let (services, (mut client, response)) = (Arc::clone(services), Client::new());
        detach(async move {
            let response = dispatch(&services, &mut exchange, request, &mut client).await;
            let outcome = relay(&services.relay(), &mut exchange, response, None, &mut client).await;
            let cost = exchange.charged.total().money.get();
            services.node.metrics.content.cache_cost(cost);
            // The client's request may have been cancelled.
            let _ = cost_to.send(cost);
            client.respond(finish(exchange, outcome));
        });
        let response = response.await.ok().filter(|response| response.status().is_success())?;
        serde_json::from_slice(&to_bytes(response.into_body(), usize::MAX).await.ok()?).ok()
    }
}
