//! `quorate alerts` and `quorate soft-budget`.

use crate::admin_client::{Client, decode};
use crate::commands::alert_receiver::send_test;
use crate::error::CliError;
use crate::output::{Column, Output, tell};
use crate::support::convert_and_describe_budget_limit;
use crate::support::find_budget::BudgetChoice;
use crate::support::find_key::NamedSubject;
use crate::support::key_labels::with_labels;
use crate::support::readable_values::dollars;
use clap::Subcommand;
use quorate_domain::Name;
use quorate_gateway_admin::internal::SoftBudgetList;
use quorate_input::Limit;
use serde_json::{Value, json};

const ALERTS: &[Column] =
    &[("NUMBER", "/number"), ("AT", "/at"), ("STATE", "/state"), ("KIND", "/kind"), ("MESSAGE", "/message")];
const SOFT_BUDGETS: &[Column] = &[
    ("ID", "/id"),
    ("SUBJECT", "/subject"),
    ("UNIT", "/unit"),
    ("WINDOW", "/window"),
    ("ZONE", "/time_zone"),
    ("LIMIT", "/limit"),
    ("USED", "/used"),
    ("WINDOW ENDS", "/window_end"),
];

#[derive(Subcommand)]
pub(crate) enum AlertsVerb {
    /// List the alerts that have fired, newest first.
    List {
        /// The most alerts to list, up to 1000.
        #[arg(long, short = 'n', default_value_t = 20)]
        limit: usize,
        /// List only the alerts of this team.
        #[arg(long)]
        team: Option<Name>,
    },
    /// Send a test alert to the cluster's receivers, and show what was delivered.
    ///
    /// The command fails if a delivery fails. `receiver test` tests a team's receiver.
    Test,
}

#[derive(Subcommand)]
pub(crate) enum SoftBudgetVerb {
    /// Create a soft budget, or change its limit.
    ///
    /// An existing soft budget is changed if it has the same subject, unit and window. See
    /// `docs/alerts.md#soft-budgets`.
    #[command(alias = "create")]
    Set {
        /// The subject whose spending is watched.
        ///
        /// Write cluster, key:LABEL, key:LABEL/model:ROUTE, user:NAME, team:NAME, org:NAME, tag:NAME, provider:NAME,
        /// model:NAME, mcp:SERVER or mcp:SERVER/TOOL.
        subject: NamedSubject,
        /// The limit and its window.
        ///
        /// Write 5M (tokens), '$400' or '100 requests', followed by /hour, /day, /week or /month.
        #[arg(value_parser = Limit::parse)]
        limit: Limit,
        /// The time zone of the window, such as Europe/Berlin.
        ///
        /// Without it, a new soft budget uses UTC and an existing one keeps its zone.
        #[arg(long)]
        time_zone: Option<String>,
    },
    /// List soft budgets and their usage.
    List,
    /// Delete a soft budget.
    Delete(BudgetChoice),
}

impl AlertsVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        match self {
            Self::List { limit, team } => {
                let team = team
                    .map(|name| format!("&team={}", name.as_str().replace('+', "%2B")))
                    .unwrap_or_default();
                output.list(&client.get(&format!("/alerts?limit={limit}{team}")).await?, ALERTS);
            }
            Self::Test => send_test("/alerts/test", client, output).await?,
        }
        Ok(())
    }
}

impl SoftBudgetVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        match self {
            Self::Set { subject, limit, time_zone } => {
                let mut body = convert_and_describe_budget_limit::new_budget(&limit, None)?;
                if !body["bucket"].is_null() {
                    return Err(CliError::Usage(
                        "a soft budget cannot be a rate: write a window, as in '$400/month'".to_owned(),
                    ));
                }
                if let Some(zone) = time_zone {
                    body["time_zone"] = json!(zone);
                }
                convert_and_describe_budget_limit::echo(&body, &limit);
                body["subject"] = json!(subject.resolve(client).await?);
                let budget = with_labels(client.put("/soft-budgets", &body).await?, client, output).await;
                output.show(&output.for_people(&budget, round_dollars));
            }
            Self::List => {
                let list = with_labels(client.get("/soft-budgets").await?, client, output).await;
                output.list_with(&list, SOFT_BUDGETS, round_dollars);
                if decode::<SoftBudgetList>(&list)?.partial {
                    tell("warning: a node's latest spend is missing: `quorate spend` says which");
                }
            }
            Self::Delete(choice) => {
                let id = choice.soft_budget_id(client).await?;
                client.delete(&format!("/soft-budgets/{id}")).await?;
                tell(&format!("soft budget {id} is deleted"));
            }
        }
        Ok(())
    }
}

fn round_dollars(budget: &mut Value) {
    for name in ["limit", "used"] {
        if budget[name].is_string() {
            budget[name] = json!(dollars(&budget[name]));
        }
    }
}
