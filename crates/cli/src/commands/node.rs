//! `quorate node`: lists the cluster's members, and drains, removes, replaces, promotes and demotes them.

use crate::admin_client::Client;
use crate::error::CliError;
use crate::output::{Column, Output, tell};
use crate::support::confirm_plan::{Done, How};
use crate::support::node_progress::{self, Until};
use clap::{Args, Subcommand};
use quorate_input::duration;
use quorate_membership::DRAIN_WITHIN;
use serde_json::{Value, json};
use std::time::Duration;

/// How long to wait for a removed node to leave Raft's membership.
const REMOVAL: Duration = Duration::from_secs(30);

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
        how: How,
    },
    /// Remove a drained or dead node permanently.
    ///
    /// If it was a voter, a learner that is caught up takes its place. The command prints its plan and asks
    /// before it acts.
    Remove {
        /// The node's name or id.
        node: String,
        #[command(flatten)]
        how: How,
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
        how: How,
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
        how: How,
    },
    /// Make a node a learner until it is promoted.
    ///
    /// The command prints its plan and asks before it acts.
    Demote {
        /// The node's name or id.
        node: String,
        #[command(flatten)]
        how: How,
    },
    /// Confirm that a node which was removed without a drain is not running.
    ///
    /// `key revoke` then no longer waits for that node's confirmation. The command prints its plan and asks
    /// before it acts.
    ConfirmOff {
        /// The node's id.
        node: String,
        #[command(flatten)]
        how: How,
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
    how: How,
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
            Self::Show { node } => output.show(&client.get(&format!("/nodes/{node}")).await?),
            Self::Watch { node } => node_progress::follow(client, &node, Until::Rest, None).await?,
            Self::Drain(drain) => drain.run(client, output).await?,
            Self::Undrain { node, how } => {
                if change(client, output, (how, "undrain", &node), json!({})).await? != Done::Planned {
                    tell(&format!("{node} is back in service"));
                }
            }
            Self::Remove { node, how } => remove(client, output, how, &node).await?,
            Self::Replace { node, undo: true, how, by_anyone: _ } => {
                match change(client, output, (how, "replace", &node), json!({ "undo": true })).await? {
                    Done::Planned => {}
                    Done::Applied => tell(&format!("the replacement of {node} is cancelled")),
                    Done::Unchanged => tell(&format!(
                        "{node} has no pending replacement; if a new node has taken its name, use the old node's id from quorate node list"
                    )),
                }
            }
            Self::Replace { node, by_anyone, how, undo: false } => {
                let body = json!({ "by_anyone": by_anyone });
                if change(client, output, (how, "replace", &node), body).await? != Done::Planned {
                    tell(
                        "next: quorate token create, and start the new node with the token and an empty data directory",
                    );
                }
            }
            Self::Promote { node, instead_of, how } => {
                let body = json!({ "instead_of": instead_of });
                if change(client, output, (how, "promote", &node), body).await? == Done::Applied {
                    tell(&format!("{node} is now a voter"));
                }
            }
            Self::Demote { node, how } => {
                if change(client, output, (how, "demote", &node), json!({})).await? == Done::Applied {
                    tell(&format!("{node} is now a learner; to undo: quorate node promote {node}"));
                }
            }
            Self::ConfirmOff { node, how } => {
                match change(client, output, (how, "confirm_off", &node), json!({})).await? {
                    Done::Planned => {}
                    Done::Applied => tell(&format!("node {node} is confirmed off")),
                    Done::Unchanged => tell(&format!("node {node} was already confirmed off")),
                }
            }
        }
        Ok(())
    }
}

async fn change(
    client: &Client,
    output: &Output,
    (how, verb, node): (How, &str, &str),
    body: Value,
) -> Result<Done, CliError> {
    let path = format!("/nodes/{node}/{verb}");
    how.change(client, output, (&format!("{verb} {node}"), &path), &body).await
}

async fn remove(client: &Client, output: &Output, how: How, node: &str) -> Result<(), CliError> {
    // Wait for the node by its id, because its name can be reused once it is gone.
    let id = client.get(&format!("/nodes/{node}")).await?["id"].as_u64().unwrap_or_default();
    if change(client, output, (how, "remove", node), json!({})).await? == Done::Planned {
        return Ok(());
    }
    node_progress::until_gone(client, id, REMOVAL).await?;
    tell(&format!("REMOVED {node} (node {id}). Its data directory can never be used again"));
    Ok(())
}

impl Drain {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let node = match (self.node, self.itself) {
            (Some(node), _) => node,
            (None, true) => {
                let itself = client.only_first().get("/nodes/self").await?;
                itself["name"].as_str().unwrap_or("self").to_owned()
            }
            (None, false) => return Err(CliError::Usage("name a node, or pass --self".to_owned())),
        };
        let deadline = self.deadline.unwrap_or(DRAIN_WITHIN.millis());
        let done =
            change(client, output, (self.how, "drain", &node), json!({ "deadline_ms": deadline })).await?;
        if done == Done::Planned || self.detach {
            return Ok(());
        }
        node_progress::follow(client, &node, Until::Drained, Some(Duration::from_millis(deadline))).await?;
        tell(&format!("Undo: quorate node undrain {node}"));
        Ok(())
    }

    /// Drains a node without asking for confirmation and waits for it, as `rolling-restart` needs.
    pub(crate) async fn surely(
        client: &Client,
        output: &Output,
        node: &str,
        deadline: Option<u64>,
    ) -> Result<(), CliError> {
        let node = Some(node.to_owned());
        let drain = Self { node, itself: false, deadline, detach: false, how: How::surely() };
        drain.run(client, output).await
    }
}
