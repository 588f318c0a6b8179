//! `quorate node`: lists the cluster's members, and drains, removes, replaces, promotes and demotes them.

use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Column, Output, tell};
use crate::support::confirm_plan::{PlanOptions, PlanOutcome};
use crate::support::poll_drain_and_removal::{self, Until};
use crate::support::readable_values::show_settings;
use clap::{Args, Subcommand};
use quorate_gateway_admin::internal::Node;
use quorate_input::duration;
use quorate_membership::DRAIN_WITHIN;
use serde_json::{Value, json};
use std::time::Duration;

/// How long to wait for a removed node to leave Raft's membership.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Subcommand)]
pub(crate) enum NodeVerb {
    /// List the nodes.
    List,
    /// Show one node in detail.
    Show {
        /// The node's name or id.
        node: String,
    },
    /// Follow a node until it serves or has drained.
    Watch {
        /// The node's name or id.
        node: String,
    },
    /// Take a node out of service.
    ///
    /// The node fails its readiness probe, hands over leadership, finishes its requests and returns its
    /// grants. Its process keeps running. The command prints its plan and asks before it acts.
    Drain(Drain),
    /// Put a node back into service.
    ///
    /// The command prints its plan and asks before it acts.
    Undrain {
        /// The node's name or id.
        node: String,
        #[command(flatten)]
        options: PlanOptions,
    },
    /// Remove a drained or dead node permanently.
    ///
    /// If it was a voter, a learner that is caught up takes its place. The command prints its plan and asks
    /// before it acts.
    Remove {
        /// The node's name or id.
        node: String,
        #[command(flatten)]
        options: PlanOptions,
    },
    /// Let a new node take this node's place.
    ///
    /// The command prints its plan and asks before it acts.
    Replace {
        /// The node's name or id.
        node: String,
        /// Accept the next node that joins, regardless of its name and address.
        #[arg(long)]
        by_anyone: bool,
        /// Cancel the replacement.
        #[arg(long, conflicts_with = "by_anyone")]
        undo: bool,
        #[command(flatten)]
        options: PlanOptions,
    },
    /// Make a node a voter.
    ///
    /// The command prints its plan and asks before it acts.
    Promote {
        /// The node's name or id.
        node: String,
        /// The voter that becomes a learner in exchange.
        #[arg(long, value_name = "NODE")]
        instead_of: Option<String>,
        #[command(flatten)]
        options: PlanOptions,
    },
    /// Make a node a learner until it is promoted.
    ///
    /// The command prints its plan and asks before it acts.
    Demote {
        /// The node's name or id.
        node: String,
        #[command(flatten)]
        options: PlanOptions,
    },
    /// Confirm that a node which was removed without a drain is not running.
    ///
    /// `key revoke` then no longer waits for that node's confirmation. The command prints its plan and asks
    /// before it acts.
    ConfirmOff {
        /// The node's id.
        node: String,
        #[command(flatten)]
        options: PlanOptions,
    },
}

#[derive(Args)]
pub(crate) struct Drain {
    /// The node's name or id.
    #[arg(required_unless_present = "itself", conflicts_with = "itself")]
    node: Option<String>,
    /// Drain the node at --server, for example in a preStop hook.
    #[arg(long = "self", id = "itself")]
    itself: bool,
    /// How long running requests may take before they are cut off.
    ///
    /// The default is 10m.
    #[arg(long, value_parser = duration::millis)]
    deadline: Option<u64>,
    /// Return without waiting for the drain to finish.
    #[arg(long)]
    detach: bool,
    #[command(flatten)]
    options: PlanOptions,
}

const COLUMNS: &[Column] = &[
    ("NODE", "/name"),
    ("ID", "/id"),
    ("ROLE", "/role"),
    ("STATE", "/standing/state"),
    ("ZONE", "/zone"),
    ("LAG", "/lag"),
    ("REACHABLE", "/is_reachable"),
    ("PEER ADDRESS", "/peer_address"),
    ("RELEASE", "/release"),
];

impl NodeVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        match self {
            Self::List => output.list(&client.get("/nodes").await?, COLUMNS),
            Self::Show { node } => show_settings(&client.get(&format!("/nodes/{node}")).await?, output),
            Self::Watch { node } => {
                poll_drain_and_removal::follow(client, &node, Until::Settled, None).await?;
            }
            Self::Drain(drain) => drain.run(client, output).await?,
            Self::Undrain { node, options } => {
                if change(client, output, (options, "undrain", &node), json!({})).await?
                    != PlanOutcome::Planned
                {
                    tell(&format!("{node} is back in service"));
                }
            }
            Self::Remove { node, options } => remove(client, output, options, &node).await?,
            Self::Replace { node, undo: true, options, by_anyone: _ } => {
                match change(client, output, (options, "replace", &node), json!({ "undo": true })).await? {
                    PlanOutcome::Planned => {}
                    PlanOutcome::Applied => tell(&format!("the replacement of {node} is cancelled")),
                    PlanOutcome::Unchanged => tell(&format!(
                        "{node} has no pending replacement; if a new node has taken its name, use the old node's id from quorate node list"
                    )),
                }
            }
            Self::Replace { node, by_anyone, options, undo: false } => {
                let body = json!({ "by_anyone": by_anyone });
                if change(client, output, (options, "replace", &node), body).await? != PlanOutcome::Planned {
                    tell(
                        "next: quorate token create, and start the new node with the token and an empty data directory",
                    );
                }
            }
            Self::Promote { node, instead_of, options } => {
                let body = json!({ "instead_of": instead_of });
                if change(client, output, (options, "promote", &node), body).await? == PlanOutcome::Applied {
                    tell(&format!("{node} is now a voter"));
                }
            }
            Self::Demote { node, options } => {
                if change(client, output, (options, "demote", &node), json!({})).await?
                    == PlanOutcome::Applied
                {
                    tell(&format!("{node} is now a learner; to undo: quorate node promote {node}"));
                }
            }
            Self::ConfirmOff { node, options } => {
                match change(client, output, (options, "confirm_off", &node), json!({})).await? {
                    PlanOutcome::Planned => {}
                    PlanOutcome::Applied => tell(&format!("node {node} is confirmed off")),
                    PlanOutcome::Unchanged => tell(&format!("node {node} was already confirmed off")),
                }
            }
        }
        Ok(())
    }
}

async fn change(
    client: &Client,
    output: &Output,
    (options, verb, node): (PlanOptions, &str, &str),
    body: Value,
) -> Result<PlanOutcome, CliError> {
    let path = format!("/nodes/{node}/{verb}");
    options.change(client, output, (&format!("{verb} {node}"), &path), &body).await
}

async fn remove(client: &Client, output: &Output, options: PlanOptions, node: &str) -> Result<(), CliError> {
    // Wait for the node by its id, because its name can be reused once it is gone.
    let id = decode::<Node>(&client.get(&format!("/nodes/{node}")).await?)?.id;
    if change(client, output, (options, "remove", node), json!({})).await? == PlanOutcome::Planned {
        return Ok(());
    }
    poll_drain_and_removal::until_gone(client, id, REMOVAL_TIMEOUT).await?;
    tell(&format!("REMOVED {node} (node {id}). Its data can never be used again"));
    Ok(())
}

impl Drain {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let node = match (self.node, self.itself) {
            (Some(node), _) => node,
            (None, true) => decode::<Node>(&client.only_first().get("/nodes/self").await?)?.name,
            (None, false) => return Err(CliError::Usage("name a node, or pass --self".to_owned())),
        };
        let deadline = self.deadline.unwrap_or(DRAIN_WITHIN.millis());
        let done = change(client, output, (self.options, "drain", &node), json!({ "deadline_ms": deadline }))
            .await?;
        if done == PlanOutcome::Planned || self.detach {
            return Ok(());
        }
        poll_drain_and_removal::follow(client, &node, Until::Drained, Some(Duration::from_millis(deadline)))
            .await?;
        tell(&format!("Undo: quorate node undrain {node}"));
        Ok(())
    }

    /// Drains a node without asking for confirmation and waits for it, as `rolling-restart` needs.
    pub(crate) async fn unprompted(
        client: &Client,
        output: &Output,
        node: &str,
        deadline: Option<u64>,
    ) -> Result<(), CliError> {
        let node = Some(node.to_owned());
        let drain = Self { node, itself: false, deadline, detach: false, options: PlanOptions::unprompted() };
        drain.run(client, output).await
    }
}
