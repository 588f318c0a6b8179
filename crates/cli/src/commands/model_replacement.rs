//! `quorate model replace`, beside the verbs that all objects have.

use super::model::ModelFields;
use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Output, printable, tell};
use crate::support::confirm_plan::PlanOptions;
use crate::support::crud_subcommands::Verb;
use clap::Subcommand;
use quorate_gateway_admin::internal::{CostComparison, Replacement};
use serde_json::json;

#[derive(Subcommand)]
pub(crate) enum ModelVerb {
    #[command(flatten)]
    Shared(Box<Verb<ModelFields>>),
    /// Replace a model in all routes, after comparing costs and limits.
    ///
    /// `quorate audit undo` restores all the routes. See `docs/routing.md#retired-models`.
    Replace {
        /// The model to replace.
        old: String,
        /// The model that takes its place: a model's name, or PROVIDER/MODEL.
        new: String,
        #[command(flatten)]
        options: PlanOptions,
    },
}

impl ModelVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let (old, new, options) = match self {
            Self::Shared(verb) => return verb.run(client, output).await,
            Self::Replace { old, new, options } => (old, new, options),
        };
        let preview =
            client.post("/replace-model", &json!({ "old": old, "new": new, "dry_run": true })).await?;
        let plan: Replacement = decode(&preview)?;
        if options.is_dry_run() {
            output.sentence(&describe(&plan), &preview);
            return Ok(());
        }
        tell(&describe(&plan));
        options.confirm()?;
        let response = client.post("/replace-model", &json!({ "old": plan.old, "new": plan.new })).await?;
        let Replacement { old, new, routes, audit_entry, .. } = decode(&response)?;
        let undo = audit_entry.map(|entry| format!("; to go back, run `quorate audit undo {entry}`"));
        let sentence =
            format!("{new} has replaced {old} in {}{}", routes.join(", "), undo.unwrap_or_default());
        output.sentence(&printable(&sentence), &response);
        Ok(())
    }
}

fn describe(Replacement { old, new, routes, traffic, warnings, .. }: &Replacement) -> String {
    let mut lines =
        vec![format!("PLAN replace {old} with {new}"), format!("  routes: {}", routes.join(", "))];
    match traffic {
        None => lines.push("  records are off, so the costs cannot be compared".to_owned()),
        Some(CostComparison { days, requests, input_tokens, output_tokens, cost_usd, new_cost_usd }) => {
            let estimate = new_cost_usd.as_ref().map(|cost| format!("would have cost ${cost}"));
            lines.extend([
                format!("  last {days} days: {requests} requests, {input_tokens} input and {output_tokens} output tokens"),
                format!("    {old} cost ${cost_usd}"),
                format!("    {new} {}", estimate.as_deref().unwrap_or("cannot be compared by tokens")),
            ]);
        }
    }
    lines.extend(warnings.iter().map(|warning| format!("warning: {warning}")));
    lines.iter().map(|line| printable(line)).collect::<Vec<_>>().join("\n")
}
