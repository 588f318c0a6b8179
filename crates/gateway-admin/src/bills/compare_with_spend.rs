//! Reads the gateway's side of a bill from the spend totals, and compares the two.

use crate::error::AdminError;
use crate::node_traits::bill_source::BillSource;
use crate::state::Admin;
use quorate_bills::{Bill, BillReport, BillTokens, Charge, Day, Days, Spend, Statement};
use quorate_catalog::{Catalog, ModelSpec};
use quorate_domain::{Name, NanoUsd};
use quorate_prices::internal::PriceList;
use quorate_records::{ClusterResult, Field, Filter, Interval, ReportRow, SpendQuery, Text, TimeRange};
use std::time::Duration;

const SPEND_TIMEOUT: Duration = Duration::from_secs(10);

/// Fetches a bill and compares it. If the vendor fails, so does the report.
pub(super) async fn fetch_and_compare(
    admin: &Admin,
    (bill, source): (Bill, &dyn BillSource),
    days: Days,
) -> Result<BillReport, AdminError> {
    admin.records()?;
    let read = Bill::days_to_read(days, Day::containing(admin.clock.wall()));
    match source.fetch(read, !bill.projects.is_empty()).await {
        Ok(statement) => compare(admin, bill, days, statement).await,
        Err(error) => {
            tracing::warn!(bill = bill.name, error, "cannot fetch a bill");
            Ok(BillReport::failed(&bill, days, error))
        }
    }
}

pub(super) async fn compare(
    admin: &Admin,
    bill: Bill,
    days: Days,
    statement: Statement,
) -> Result<BillReport, AdminError> {
    let query = spend_query(&bill, Bill::days_to_read(days, Day::containing(admin.clock.wall())));
    let ClusterResult { value: report, missing } = admin.records()?.report(&query, SPEND_TIMEOUT).await;
    if report.is_too_large {
        return Ok(BillReport::failed(
            &bill,
            days,
            "the spend has too many rows: take fewer days".to_owned(),
        ));
    }
    let rows = report.into_rows();
    let upstream_models = {
        let catalog = admin.replica()?.catalog().read();
        // A deleted provider can have spend, but a misspelt one must not look as if all traffic had bypassed
        // it.
        let has_spend = |name: &Name| rows.iter().any(|row| row.values[0].as_deref() == Some(name.as_str()));
        let unknown =
            bill.providers.iter().find(|it| !catalog.providers().contains_key(*it) && !has_spend(it));
        if let Some(provider) = unknown.filter(|_| missing.is_empty()) {
            return Ok(BillReport::failed(&bill, days, format!("provider {provider} does not exist")));
        }
        let specs = catalog.models().values().map(|model| &model.spec);
        let specs = specs.filter(|spec| bill.providers.contains(&spec.provider));
        specs.map(|spec| (spec.name.to_string(), billed_name(&catalog, spec))).collect()
    };
    let spend = Spend {
        charges: rows.iter().filter(|row| row.amounts.usage.is_charged()).map(charge).collect(),
        upstream_models,
        missing: missing.iter().map(|it| format!("node {}: {}", it.node, it.reason)).collect(),
    };
    let compared =
        tokio::task::spawn_blocking(move || quorate_bills::compare(&bill, days, &statement, &spend));
    compared.await.map_err(|error| AdminError::Failed(error.to_string()))
}

/// Returns the vendor's name for a model, which a deployment with a local name has from its `base_model`.
fn billed_name(catalog: &Catalog, spec: &ModelSpec) -> String {
    match catalog.providers().get(&spec.provider) {
        _ if spec.is_wildcard() => "*".to_owned(),
        Some(provider) => PriceList::for_model(catalog, &spec.name).identity(spec, &provider.spec).to_owned(),
        None => spec.upstream_model.as_str().to_owned(),
    }
}

fn spend_query(bill: &Bill, days: Days) -> SpendQuery {
    SpendQuery {
        filter: Filter(vec![(Field::Provider, bill.providers.iter().map(Text::from).collect())]),
        range: TimeRange { from: days.first.start(), to: days.last.end() },
        group_by: vec![Field::Provider, Field::Model],
        interval: Some(Interval::Day),
        starts: Vec::new(),
    }
}

fn charge(row: &ReportRow) -> Charge {
    let (usage, tokens) = (row.amounts.usage, row.amounts.usage.tokens);
    Charge {
        day: Day::containing(row.start.unwrap_or_default()),
        model: row.values[1].as_deref().map(str::to_owned),
        usd: NanoUsd::new(usage.cost_nano_usd).into(),
        assumed_usd: NanoUsd::new(usage.assumed_nano_usd).into(),
        tokens: BillTokens::new(tokens.input_tokens, tokens.cached_input_tokens, tokens.output_tokens),
        assumed_tokens: usage.assumed_tokens,
    }
}
