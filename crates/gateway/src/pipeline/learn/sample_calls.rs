//! The calls to providers that one sample makes. The budget `learning:ROUTE` pays for them, and no client does.

use crate::billing::by_class;
use crate::error::ErrorCode;
use crate::learner::RouteEpoch;
use crate::pipeline::dispatch::run_child;
use crate::pipeline::run_input_guardrails::Screened;
use crate::pipeline::services::Services;
use crate::request::{Admitted, Exchange, Outcome, StreamCopy};
use axum::body::to_bytes;
use bytes::Bytes;
use quorate_catalog::BillableUsage;
use quorate_catalog::learning::LearningTotals;
use quorate_rules::internal::Purpose;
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

/// A whole response in the internal format.
#[derive(Clone)]
pub(super) struct Reply {
    pub(super) body: Bytes,
    pub(super) usage: Option<BillableUsage>,
}

impl SampleCalls {
    /// Replaces the client's budgets by the route's.
    pub(super) fn charge_to_learning(&self, request: &mut Admitted) {
        request.payer = request.payer.for_purpose(Purpose::Sample);
        request.payer.learning_route = Some(self.route.0.clone());
    }

    /// Says why a call to a model has failed. The gateway's own refusal must not read like the provider's.
    pub(super) fn failure(&self, model: &str, code: &str) -> String {
        if [ErrorCode::BudgetExhausted, ErrorCode::RequestExceedsBudget].iter().any(|it| it.as_str() == code)
        {
            return format!(
                "{}: see that of learning:{} and the cluster's",
                LearningTotals::NO_BUDGET,
                self.route.0
            );
        }
        format!("{model} failed: {code}")
    }

    /// Returns the response, or an error code.
    pub(super) async fn send(&self, mut request: Screened) -> Result<Reply, &'static str> {
        self.charge_to_learning(&mut request);
        let timeout = self.services.limits.request_time.or(Some(TIMEOUT));
        let (response, end) =
            run_child(&self.services, &self.parent, request, timeout, |_, exchange, outcome| {
                let usage = check_complete(exchange, outcome).map(|()| exchange.usage.as_ref().map(by_class));
                (exchange.charged.total().money.get(), usage)
            });
        let body =
            async { to_bytes(response.await.ok()?.into_body(), StreamCopy::BYTES_MAX).await.ok() }.await;
        let (learning_nano_usd, usage) = end.await.map_err(|_| "the node is stopping")?;
        let totals = LearningTotals { learning_nano_usd, ..LearningTotals::default() };
        self.services.learner.reports.add(&self.route, totals, |_| ());
        Ok(Reply { usage: usage?, body: body.ok_or("its response is too long")? })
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
