//! `quorate cluster`.

mod rolling_restart;
pub(crate) mod status;

use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Column, Output, tell};
use crate::read_input_file;
use crate::support::confirm_plan::{PlanOptions, PlanOutcome};
use crate::support::crud_subcommands::overlay;
use crate::support::key_labels::with_labels;
use crate::support::option_flags::TenantOptionFlags;
use crate::support::readable_values::show_settings;
use clap::{Args, Subcommand};
use quorate_domain::Secret;
use quorate_gateway_admin::internal::PlanResult;
use rolling_restart::RollingRestart;
use serde_json::json;
use std::path::PathBuf;

#[derive(Subcommand)]
pub(crate) enum ClusterVerb {
    /// Found a cluster on the node at --server, and print the first admin key once.
    Init(BootstrapSecret),
    /// Make the waiting node at --server join a cluster.
    Join {
        /// The file that holds a join token of the cluster.
        #[arg(long, value_name = "FILE")]
        join_token_file: PathBuf,
        #[command(flatten)]
        secret: BootstrapSecret,
    },
    /// Show the cluster's health.
    ///
    /// Exits with 0 if it is healthy, 10 if it is degraded, 11 if it has no quorum, and 12 if one more voter
    /// failure would lose the quorum.
    Status {
        /// Refresh every two seconds.
        #[arg(long, short)]
        watch: bool,
    },
    /// Show or change the settings that organisations, teams and keys inherit.
    ///
    /// Only the options that you give are changed.
    #[command(alias = "set")]
    Settings(TenantOptionFlags),
    /// List recent membership changes, newest first.
    Events,
    /// Hand leadership to another voter, and wait until it leads.
    ///
    /// The command prints its plan and asks before it acts.
    TransferLeader {
        /// The new leader's name or id.
        ///
        /// The default is the most suitable voter.
        #[arg(long, value_name = "NODE")]
        to: Option<String>,
        #[command(flatten)]
        options: PlanOptions,
    },
    /// Drain and restart each node in turn.
    ///
    /// For each node, the command drains it, runs the hook, and waits until the node is back. The command
    /// prints its plan and asks before it acts.
    RollingRestart(RollingRestart),
    /// Declare a lost node's session dead, so that its grants can be resolved.
    ///
    /// Give a reason with -m.
    Expire {
        /// The session, as `budget explain` shows it.
        session: u64,
    },
}

#[derive(Args)]
pub(crate) struct BootstrapSecret {
    /// A file with the node's bootstrap secret, if it has one.
    #[arg(long, env = "QUORATE_BOOTSTRAP_SECRET_FILE", value_name = "FILE")]
    bootstrap_secret_file: Option<PathBuf>,
}

impl BootstrapSecret {
    fn added_to(&self, client: &Client) -> Result<Client, CliError> {
        let text = self.bootstrap_secret_file.as_deref().map(read_input_file::read).transpose()?;
        Ok(client.with_bootstrap_secret(text.map(|text| Secret::new(text.trim().to_owned()))))
    }
}

const EVENTS: &[Column] =
    &[("NO", "/number"), ("AT", "/at"), ("BY", "/by"), ("EVENT", "/what"), ("REASON", "/reason")];

impl ClusterVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        match self {
            Self::Init(secret) => {
                let mut founded = secret.added_to(client)?.post("/cluster/init", &json!({})).await?;
                if output.is_table()
                    && let Some(in_hex) =
                        founded.as_object_mut().and_then(|fields| fields.remove("cluster_id"))
                {
                    founded["cluster"] = in_hex;
                }
                output.show_with_secret(&founded, "admin_token");
                tell("this is the only time the admin key is shown; store it, and set QUORATE_TOKEN");
                tell("next: quorate token create to add nodes, or quorate provider create");
            }
            Self::Join { join_token_file, secret } => {
                let what = || format!("read the join token file {}", join_token_file.display());
                let text = quorate_input::text::read(&join_token_file)
                    .map_err(|cause| CliError::Io { what: what(), cause })?;
                output.show(&secret.added_to(client)?.join(text.trim()).await?);
            }
            Self::Status { watch } => status::show(client, output, watch).await?,
            Self::Settings(flags) => settings(client, output, &flags).await?,
            Self::Events => {
                output.list(&with_labels(client.get("/cluster/events").await?, client, output).await, EVENTS);
            }
            Self::TransferLeader { to, options } => transfer_leader(client, output, to, options).await?,
            Self::RollingRestart(restart) => restart.run(client, output).await?,
            Self::Expire { session } => {
                client.post(&format!("/sessions/{session}/expire"), &json!({})).await?;
                tell(&format!(
                    "session {session} is dead; its grants are in doubt: see quorate budget explain"
                ));
            }
        }
        Ok(())
    }
}

async fn settings(client: &Client, output: &Output, flags: &TenantOptionFlags) -> Result<(), CliError> {
    let (path, given) = ("/cluster/settings", flags.given().into_map());
    let mut settings = client.get(path).await?;
    if let Some(fields) = settings.as_object_mut().filter(|_| !given.is_empty()) {
        overlay(fields, given);
        settings = client.put(path, &settings).await?;
    }
    if output.is_table() && settings == json!({}) {
        tell("all settings of the cluster have their defaults");
    } else {
        show_settings(&settings, output);
    }
    Ok(())
}

/// Transfers leadership. The request names the plan's current and next leader, so only the transfer that was
/// shown can happen.
async fn transfer_leader(
    client: &Client,
    output: &Output,
    to: Option<String>,
    options: PlanOptions,
) -> Result<(), CliError> {
    let path = "/cluster/transfer-leader";
    let planned: PlanResult = decode(&client.preview(path, &json!({ "to": to })).await?)?;
    // If the plan names no node, the transfer is unnecessary or impossible. The second plan then reports the
    // same.
    let (from, next) = planned.plan.hand_over.map(|it| (it.from.to_string(), it.to.to_string())).unzip();
    let body = json!({ "from": from, "to": next.clone().or(to) });
    let done = options.change(client, output, ("transfer leadership", path), &body).await?;
    if let (PlanOutcome::Applied, Some(new_leader)) = (done, next) {
        tell(&format!("node {new_leader} is the leader"));
    }
    Ok(())
}
