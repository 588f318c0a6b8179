//! Prints the report of a learned route.

use crate::output::{Column, Output, cell, tell};
use crate::support::readable_values::dollars;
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

pub(super) fn print(report: &Value, output: &Output) {
    output.sentence(&sentences(report).join("\n"), report);
    let row = |version: &Value| {
        let mut row = version.clone();
        for (name, share) in version["expected"].as_object().into_iter().flatten() {
            row[name] = json!(share.as_f64().map(|share| format!("{:.1}%", share * 100.0)));
        }
        if version["version"] == report["version"] {
            row["version"] = format!("{} (in use)", version["version"]).into();
        }
        row
    };
    output.rows(&report["versions"].as_array().into_iter().flatten().map(row).collect(), VERSIONS);
    for warning in report["warnings"].as_array().into_iter().flatten() {
        tell(&format!("warning: {}", cell(warning)));
    }
}

fn sentences(report: &Value) -> Vec<String> {
    let totals = &report["totals"];
    let [cost, saved, shadow, learning, net] =
        ["cost_usd", "saved_usd", "shadow_saved_usd", "learning_cost_usd", "net_saved_usd"]
            .map(|it| dollars(&totals[it]));
    let mut lines = vec![cell(&report["summary"])];
    if totals["requests"] != 0 {
        let (requests, samples) = (&totals["requests"], &totals["samples"]);
        lines.push(format!("{requests} requests have cost {cost}, and {samples} samples {learning}."));
        lines.push(if report["shadow"] == true {
            format!("Routing would have saved {shadow}, before the cost of samples.")
        } else {
            format!("Routing has saved {saved}, or {net} after the cost of samples.")
        });
    }
    if totals["failed_samples"] != 0 {
        let cause = cell(&totals["last_failure"]);
        lines.push(format!("{} samples have failed, the last because {cause}.", totals["failed_samples"]));
    }
    lines
}
