//! `quorate erase`.

use super::offboard_tenant::STEPS;
use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Column, Output, printable, tell};
use crate::support::confirm_plan::PlanOptions;
use crate::support::key_labels::with_labels;
use crate::support::revocation_output::describe;
use clap::Args;
use quorate_gateway_admin::internal::{Erasure, ErasurePlan};
use serde_json::{Value, json};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const POLLS_MAX: usize = 120;
const NOTES: [(&str, &str); 3] = [
    ("deleted_budgets", "budgets to delete"),
    ("warnings", "warnings"),
    ("out_of_reach", "this cannot reach"),
];
const NODE_COLUMNS: &[Column] = &[("NODE", "/node"), ("STATE", "/state"), ("PROBLEM", "/problem")];
const COLUMNS: &[Column] = &[
    ("LABEL", "/label"),
    ("KIND", "/kind"),
    ("ORGANISATION", "/organisation"),
    ("AT", "/at"),
    ("WAITS FOR", "/nodes"),
];

#[derive(Args)]
pub(crate) struct Erase {
    /// The person: user:NAME, end-user:ID or end-user:ORG/ID.
    #[arg(required_unless_present = "list")]
    subject: Option<String>,
    /// Erase only this organisation's data.
    ///
    /// It is needed if several organisations have the name. Give '*' for all, or - for the data outside all of them.
    #[arg(long, visible_alias = "org", alias = "organization", allow_hyphen_values = true)]
    organisation: Option<String>,
    /// Also delete an end user's budgets and child keys, which renews their allowance.
    #[arg(long)]
    delete_budgets: bool,
    /// List the erasures, and the nodes that each one waits for.
    #[arg(long, conflicts_with_all = ["subject", "organisation", "delete_budgets"])]
    list: bool,
    #[command(flatten)]
    options: PlanOptions,
}

impl Erase {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let Self { subject, organisation, delete_budgets, list, options } = self;
        if list {
            output.list_with(&client.get("/erasures").await?, COLUMNS, keep_pending_nodes);
            return Ok(());
        }
        let mut body = json!({ "subject": subject, "organisation": organisation, "dry_run": true });
        body["delete_budgets"] = delete_budgets.into();
        let plan = client.post_slow("/erasures", &body).await?;
        let ErasurePlan { subject, organisation, requests, erasure, .. } = decode(&plan)?;
        if erasure.is_some() {
            tell("this person is already erased: nothing was changed");
            return finish(client, output, plan).await;
        }
        let offboarding = with_labels(plan["offboarding"].clone(), client, output).await;
        let text = format!(
            "PLAN erase {}, permanently\n  requests that lose the name and their content: {requests}{}{}",
            printable(&subject),
            describe(&offboarding, &STEPS),
            describe(&plan, &NOTES)
        );
        if options.is_dry_run() {
            output.sentence(&text, &plan);
            return Ok(());
        }
        tell(&text);
        options.confirm()?;
        let body =
            json!({ "subject": subject, "organisation": organisation, "delete_budgets": delete_budgets });
        let done = client.post_slow("/erasures", &body).await.inspect_err(|_| {
            tell("a part may have been done: run the same command again to complete it");
        })?;
        finish(client, output, done).await
    }
}

/// Waits for the nodes that are at work, and fails unless all are done.
async fn finish(client: &Client, output: &Output, mut result: Value) -> Result<(), CliError> {
    for _ in 0..POLLS_MAX {
        let Erasure { label, nodes, .. } = decode(&result["erasure"])?;
        if nodes.iter().all(|node| node.state != "erasing") {
            break;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        let mut list = client.get(&format!("/erasures?search={label}")).await?;
        if let Some(latest) = list.pointer_mut("/items/0") {
            result["erasure"] = latest.take();
        }
    }
    let Erasure { label, complete, .. } = decode(&result["erasure"])?;
    output.sentence(&format!("the person is now {label} in records and totals"), &result);
    output.rows(&result["erasure"]["nodes"], NODE_COLUMNS);
    complete.ok_or_else(|| CliError::Unhealthy {
        word: "pending",
        sentence: "some nodes still have the data, and erase it as soon as they can".to_owned(),
        next: "follow them with quorate erase --list".to_owned(),
        exit: 6,
    })
}

fn keep_pending_nodes(erasure: &mut Value) {
    let nodes = erasure["nodes"].as_array().into_iter().flatten().filter(|node| node["state"] != "done");
    let pending: Vec<_> = nodes.map(|node| format!("node {}", node["node"])).collect();
    erasure["nodes"] = if pending.is_empty() { "no node".to_owned() } else { pending.join(", ") }.into();
}
