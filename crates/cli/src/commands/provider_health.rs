//! `quorate health`: shows how the recent calls of all nodes to each model or provider went.

use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Column, Output, printable, tell};
use crate::support::request_record_filter_flags::warn_of_missing;
use clap::Args;
use quorate_gateway_admin::internal::{HealthList, LastError, ModelHealth};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const COLUMNS: &[Column] = &[
    ("MODEL", "/model"),
    ("PROVIDER", "/provider"),
    ("STATE", "/state"),
    ("CALLS", "/requests"),
    ("ERRORS", "/errors"),
    ("P50 MS", "/latency_p50_ms"),
    ("P95 MS", "/latency_p95_ms"),
    ("P99 MS", "/latency_p99_ms"),
    ("LAST ERROR", "/last_error"),
];

#[derive(Args)]
pub(crate) struct Health {
    /// Show one line for each model, or for each provider.
    #[arg(long, default_value = "model", value_parser = ["model", "provider"])]
    by: String,
}

impl Health {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let (path, columns) =
            if self.by == "provider" { ("/health?by=provider", &COLUMNS[1..]) } else { ("/health", COLUMNS) };
        let mut response = client.get(path).await?;
        let HealthList { page, completeness, .. } = decode(&response)?;
        if output.is_table() {
            let rows = response["items"].as_array_mut().into_iter().flatten();
            rows.zip(&page.items).for_each(|(row, health)| describe_errors(row, health));
        }
        output.list(&response, columns);
        let rejected = page.items.iter().filter(|it| it.credentials_rejected);
        for provider in rejected.map(|it| printable(&it.provider)).collect::<BTreeSet<_>>() {
            tell(&format!(
                "warning: provider {provider} rejects a credential: check the account, or run `quorate provider set {provider} --credential ...`"
            ));
        }
        warn_of_missing(&completeness);
        Ok(())
    }
}

fn describe_errors(row: &mut Value, health: &ModelHealth) {
    if health.error_rate > 0.0 {
        row["errors"] = json!(format!("{} ({:.1}%)", health.errors, health.error_rate * 100.0));
    }
    if let Some(LastError { at, code, status }) = &health.last_error {
        let status = status.map(|status| format!("{status} ")).unwrap_or_default();
        row["last_error"] = json!(format!("{status}{code} at {at}"));
    }
}
