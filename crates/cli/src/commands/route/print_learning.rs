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
    let usd = |amount: &String| dollars(&json!(amount));
    let mut lines = vec![printable(&report.summary)];
    if totals.requests != 0 {
        let (requests, samples) = (totals.requests, totals.samples);
        let [cost, learning] = [&totals.cost_usd, &totals.learning_cost_usd].map(usd);
        lines.push(format!("{requests} requests have cost {cost}, and {samples} samples {learning}."));
        if report.shadow {
            lines.push(format!(
                "Routing would have {}, before the cost of samples.",
                outcome(&totals.shadow_saved_usd)
            ));
        } else {
            let [saved, net] = [&totals.saved_usd, &totals.net_saved_usd].map(|it| outcome(it));
            lines.push(format!("Routing has {saved}. With the cost of samples, it has {net}."));
        }
    }
    let (routed, control) = (totals.routed_conversations, totals.control_conversations);
    match (&totals.saved_low_usd, &totals.saved_high_usd) {
        (Some(low), Some(high)) => lines.push(format!(
            "Comparing {routed} routed conversations with {control} at {}, the saving is between {} and {}.",
            printable(&report.best_target),
            usd(low),
            usd(high)
        )),
        _ if routed != 0 => {
            lines.push("The saving is an estimate, until the control group has 20 conversations.".to_owned());
        }
        _ => {}
    }
    if totals.paced_requests != 0 {
        lines.push(format!(
            "Pacing has moved {} requests, which has {}.",
            totals.paced_requests,
            outcome(&totals.paced_saved_usd)
        ));
    }
    if totals.failed_samples != 0 {
        let cause = printable(totals.last_failure.as_deref().unwrap_or("-"));
        lines.push(format!("{} samples have failed, the last because {cause}.", totals.failed_samples));
    }
    lines
}

/// Names a saving, or a loss if the amount is negative.
fn outcome(usd: &str) -> String {
    let (verb, amount) = usd.strip_prefix('-').map_or(("saved", usd), |amount| ("lost", amount));
    format!("{verb} {}", dollars(&json!(amount)))
}
