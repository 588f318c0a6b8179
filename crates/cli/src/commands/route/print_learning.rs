//! Prints the report of a learned route.

use crate::admin_client::decode;
use crate::error::CliError;
use crate::output::{Column, Output, printable, tell};
use crate::support::readable_values::dollars;
use quorate_gateway_admin::internal::LearningReport;
use serde_json::{Value, json};

const VERSIONS: &[Column] = &[
    ("VERSION", "/version"),
    ("CREATED", "/created_at"),
    ("EXAMPLES", "/examples"),
    ("TO BEST", "/best_share"),
    ("COST", "/cost"),
    ("QUALITY", "/quality"),
    ("AT LEAST", "/quality_low"),
];

pub(super) fn print(response: &Value, output: &Output) -> Result<(), CliError> {
    let report: LearningReport = decode(response)?;
    output.sentence(&sentences(&report).join("\n"), response);
    let row = |version: &Value| {
        let mut row = version.clone();
        for (name, share) in version["expected"].as_object().into_iter().flatten() {
            row[name] = json!(share.as_f64().map(|share| format!("{:.1}%", share * 100.0)));
        }
        if version["version"] == response["version"] {
            row["version"] = format!("{} (in use)", version["version"]).into();
        }
        row
    };
    output.rows(&response["versions"].as_array().into_iter().flatten().map(row).collect(), VERSIONS);
    for warning in &report.warnings {
        tell(&format!("warning: {}", printable(warning)));
    }
    Ok(())
}

fn sentences(report: &LearningReport) -> Vec<String> {
    let totals = &report.totals;
    let [cost, saved, shadow, learning, net] = [
        &totals.cost_usd,
        &totals.saved_usd,
        &totals.shadow_saved_usd,
        &totals.learning_cost_usd,
        &totals.net_saved_usd,
    ]
    .map(|it| dollars(&json!(it)));
    let mut lines = vec![printable(&report.summary)];
    if totals.requests != 0 {
        let (requests, samples) = (totals.requests, totals.samples);
        lines.push(format!("{requests} requests have cost {cost}, and {samples} samples {learning}."));
        lines.push(if report.shadow {
            format!("Routing would have saved {shadow}, before the cost of samples.")
        } else {
            format!("Routing has saved {saved}, or {net} after the cost of samples.")
        });
    }
    if totals.failed_samples != 0 {
        let cause = printable(totals.last_failure.as_deref().unwrap_or("-"));
        lines.push(format!("{} samples have failed, the last because {cause}.", totals.failed_samples));
    }
    lines
}
