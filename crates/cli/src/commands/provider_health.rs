//! `quorate health`: shows how the recent calls of all nodes to each model or provider went.

use crate::admin_client::Client;
use crate::error::CliError;
use crate::output::{Column, Output, cell, tell};
use crate::support::request_record_filter_flags::warn_of_missing;
use clap::Args;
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
        if output.is_table() {
            response["items"].as_array_mut().into_iter().flatten().for_each(describe_errors);
        }
        output.list(&response, columns);
        let rejected = response["items"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|item| item["credentials_rejected"] == true);
        for provider in rejected.map(|item| cell(&item["provider"])).collect::<BTreeSet<_>>() {
            tell(&format!(
                "warning: provider {provider} rejects a credential: check the account, or run `quorate provider set {provider} --credential ...`"
            ));
        }
        warn_of_missing(&response);
        Ok(())
    }
}

fn describe_errors(item: &mut Value) {
    if let Some(rate) = item["error_rate"].as_f64().filter(|rate| *rate > 0.0) {
        item["errors"] = json!(format!("{} ({:.1}%)", item["errors"], rate * 100.0));
    }
    let error = &item["last_error"];
    if !error.is_null() {
        let status = error["status"].as_u64().map(|status| format!("{status} ")).unwrap_or_default();
        item["last_error"] = json!(format!("{status}{} at {}", cell(&error["code"]), cell(&error["at"])));
    }
}
