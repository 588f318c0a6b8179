//! `GET /prices`: the model catalogue's age, its latest loads, and what waits for approval.

use crate::auth::extractors::ConsistentReader;
use crate::blocking::blocking;
use crate::error::AdminError;
use crate::json_response;
use crate::responses::{PendingPrice, PriceChange, PriceLoad, PriceStatus};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_alerts::{Alert, AlertState, Alerts};
use quorate_catalog::internal::PriceSource;
use quorate_catalog::{Catalog, Date};
use quorate_domain::{LogTime, Subject};
use quorate_prices::internal::{PendingEntry, outdated_models, pending_entries};
use std::sync::Arc;

/// The most waiting entries in a response.
const PENDING_MAX: usize = 1_000;
const HOUR_MS: u64 = 60 * 60 * 1_000;

pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
) -> Result<Json<PriceStatus>, AdminError> {
    let (catalog, now) = (admin.replica()?.catalog().read().without_keys(), admin.clock.wall());
    let failing = |alerts: &Alerts| {
        let firing = |it: &&Arc<Alert>| alerts.conditions().state(it.number) == AlertState::Firing;
        alerts
            .fired()
            .rev()
            .filter(firing)
            .find(|it| it.finding.kind == "price_source_failed")
            .map(|it| it.finding.message.clone())
    };
    let source_failure = admin.read_alerts(failing).ok().flatten();
    blocking(move || Ok(Json(PriceStatus { source_failure, ..status(&catalog, now) }))).await
}

fn status(catalog: &Catalog, now: LogTime) -> PriceStatus {
    let (table, builtin) = (catalog.prices(), quorate_prices::embedded_date());
    let since = |time: Option<LogTime>| now.millis().saturating_sub(time.map_or(0, LogTime::millis));
    let source = catalog.options_of(&Subject::Cluster).price_source;
    // A load that changes nothing is noted once an hour.
    let is_overdue = |source: &PriceSource| {
        since(table.refreshed_at) > source.interval().millis().saturating_mul(2).saturating_add(2 * HOUR_MS)
    };
    let loads = table.loads.iter().rev().map(|load| PriceLoad {
        revision: load.revision.get(),
        at: json_response::time(load.at),
        source: load.source.clone(),
        entries: load.replaced.len(),
    });
    PriceStatus {
        version: table.version,
        builtin_date: builtin.map(|date| date.to_string()).unwrap_or_default(),
        refreshed_at: table.refreshed_at.map(json_response::time),
        age_days: since(table.refreshed_at.max(builtin.map(Date::start))) / (24 * HOUR_MS),
        entries: table.entries.len(),
        source_failure: None,
        is_in_use: catalog
            .models()
            .values()
            .flat_map(|it| &it.spec.completion)
            .any(|it| !it.left_out.is_empty()),
        is_overdue: source.as_ref().is_some_and(is_overdue),
        source_urls: source.iter().flat_map(|it| &it.urls).map(|url| url.as_str().to_owned()).collect(),
        source_interval_ms: source.map(|it| it.interval().millis()),
        outdated_models: outdated_models(catalog, now).map(ToString::to_string).collect(),
        loads: loads.collect(),
        pending_count: table.pending.len(),
        pending: pending_entries(catalog, Date::containing(now)).take(PENDING_MAX).map(render).collect(),
    }
}

fn render(PendingEntry { key, models, changes }: PendingEntry) -> PendingPrice {
    PendingPrice {
        entry: key.to_string(),
        models: models.iter().map(ToString::to_string).collect(),
        changes: changes.into_iter().map(|(field, old, new)| PriceChange { field, old, new }).collect(),
    }
}
