//! Serves a cached response. It costs no tokens or money, counts against request limits, and needs a valid key.

use crate::admission::Coverage;
use crate::error::RequestError;
use crate::pipeline::request_limits;
use crate::pipeline::response_headers::{rate_limit, serving_details};
use crate::pipeline::services::Services;
use crate::request::{Admitted, CacheStatus, Exchange, response_from};
use crate::telemetry::Phase;
use axum::response::Response;
use bytes::Bytes;
use http::header::AGE;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use quorate_cache::Entry;
use quorate_domain::{MonoTime, Span, Unit};

/// A response from the cache.
pub(super) struct Hit {
    pub(super) status: CacheStatus,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
    pub(super) age: Span,
    pub(super) saved_nano_usd: u64,
}

impl Hit {
    /// Returns `None` if the entry is damaged.
    pub(super) fn of(entry: &Entry, status: CacheStatus, now: MonoTime) -> Option<Self> {
        let mut headers = HeaderMap::with_capacity(16);
        for (name, value) in &entry.head().headers {
            headers.insert(HeaderName::try_from(name).ok()?, HeaderValue::from_bytes(value.as_bytes()).ok()?);
        }
        Some(Self {
            status,
            headers,
            body: entry.body()?,
            age: entry.age(now),
            saved_nano_usd: entry.head().cost_nano_usd,
        })
    }

    /// Admits the request as a hit, and returns its response.
    ///
    /// # Errors
    /// The key is no longer valid, or a request limit is exhausted.
    pub(super) async fn serve(
        mut self,
        services: &Services,
        exchange: &mut Exchange,
        request: &mut Admitted,
    ) -> Result<Response, RequestError> {
        let (node, keys) = (&services.node, &services.admission.keys);
        exchange.end_phase(Phase::Parse);
        request_limits::count(services, exchange, request).await?;
        let limits: Vec<_> =
            request.payer.budgets.iter().filter(|it| it.unit == Unit::Requests).copied().collect();
        let coverage = Coverage::of(&limits);
        // Last, because everything before it may have waited.
        let key = keys.admit(&request.payer.key, request.payer.headers.expose(), coverage).await?;
        if key.revision != request.payer.key.revision {
            keys.route(&key, request.model())?;
        }
        exchange.end_phase(Phase::Settle);
        let notes = exchange.notes();
        (notes.cache, notes.saved_nano_usd) = (Some(self.status), Some(self.saved_nano_usd));
        self.headers.insert(AGE, (self.age.millis() / 1_000).into());
        rate_limit::add(&mut self.headers, node, &request.payer.budgets);
        if services.shows_details {
            serving_details::add_remaining(&mut self.headers, node, &request.payer.budgets);
            serving_details::add_progress(&mut self.headers, exchange);
            serving_details::add_usage(&mut self.headers, exchange);
        }
        Ok(response_from(StatusCode::OK, self.headers, self.body.into()))
    }
}
