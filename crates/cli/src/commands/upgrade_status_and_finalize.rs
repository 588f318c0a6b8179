//! `quorate upgrade`: shows the progress of an upgrade, and finalizes it.

use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Column, Output, tell};
use crate::support::affected_keys;
use clap::Subcommand;
use quorate_gateway_admin::internal::Upgrade;
use serde_json::{Value, json};

#[derive(Subcommand)]
pub(crate) enum UpgradeVerb {
    /// Show the cluster's format level, each node's release, and whether the level can be raised.
    Status,
    /// Raise the format level, irreversibly.
    ///
    /// Do this once all nodes run the new release and the cluster is healthy. Afterwards you cannot roll back
    /// to the previous release. Give a reason with -m.
    Finalize {
        /// Show the upgrade's status and change nothing.
        #[arg(long)]
        dry_run: bool,
        /// Finalize although the new level refuses calls of the keys that `upgrade status` names.
        #[arg(long)]
        accept_refusals: bool,
        /// Declare a service's region, as in `mcp:search=eu`. Repeatable.
        #[arg(long, value_name = "SERVICE=REGION")]
        region: Vec<String>,
        /// Declare that a service stores nothing, as in `guardrail:names`. Repeatable.
        #[arg(long, value_name = "SERVICE")]
        zero_retention: Vec<String>,
    },
}

const NODES: &[Column] = &[
    ("NODE", "/node"),
    ("NAME", "/name"),
    ("RELEASE", "/release"),
    ("MIN LEVEL", "/levels/min"),
    ("MAX LEVEL", "/levels/max"),
];

impl UpgradeVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let response = client.get("/upgrade").await?;
        let seen: Upgrade = decode(&response)?;
        match self {
            Self::Status => show(&seen, &response, output),
            Self::Finalize { dry_run: true, .. } => {
                show(&seen, &response, output);
                tell("nothing was changed");
            }
            Self::Finalize { dry_run: false, accept_refusals, region, zero_retention } => {
                let mut body = declarations(&region, &zero_retention)?;
                if body.is_null() {
                    warn_of_refusals(&seen);
                }
                body["from"] = seen.level.into();
                // An older release does not know the field.
                if accept_refusals && seen.affected_keys.is_some() {
                    body["accept_refusals"] = json!(true);
                }
                let response = client.post("/upgrade/finalize", &body).await?;
                let done: Upgrade = decode(&response)?;
                if done.level == seen.level {
                    show(&done, &response, output);
                } else {
                    output.sentence(&format!("finalized: the cluster is at level {}", done.level), &response);
                    output.rows(&response["nodes"], NODES);
                }
            }
        }
        Ok(())
    }
}

/// Returns a body with the `services` that the flags declare, or null without any.
fn declarations(regions: &[String], zero_retention: &[String]) -> Result<Value, CliError> {
    let mut body = Value::Null;
    for flag in regions {
        let usage =
            || CliError::Usage(format!("--region {flag}: give each service one region, as in mcp:search=eu"));
        let (service, region) = flag.split_once('=').ok_or_else(usage)?;
        let earlier = std::mem::replace(&mut body["services"][service]["region"], region.into());
        if !earlier.is_null() && earlier != region {
            return Err(usage());
        }
    }
    for service in zero_retention {
        body["services"][service]["zero_retention"] = true.into();
    }
    Ok(body)
}

fn show(upgrade: &Upgrade, response: &Value, output: &Output) {
    output.sentence(&format!("the cluster is at level {}: {}", upgrade.level, meaning(upgrade)), response);
    output.rows(&response["nodes"], NODES);
    warn_of_refusals(upgrade);
    match upgrade.state.as_str() {
        "can_finalize" => tell("next: quorate upgrade finalize -m REASON, once the cluster is healthy"),
        "mixed" => tell("next: upgrade the other nodes, one at a time"),
        _ => {}
    }
}

fn warn_of_refusals(upgrade: &Upgrade) {
    for (message, next) in affected_keys::describe(upgrade, "pending") {
        tell(&format!("warning: {message}\n  → {next}"));
    }
}

fn meaning(upgrade: &Upgrade) -> String {
    let next = upgrade.level + 1;
    match upgrade.state.as_str() {
        "can_finalize" => format!(
            "all nodes support level {next}; you can roll back to the previous release only until you finalize"
        ),
        "mixed" => format!("only some nodes support level {next}; you can still roll back"),
        _ => "no node supports a higher level, so there is nothing to finalize".to_owned(),
    }
}
