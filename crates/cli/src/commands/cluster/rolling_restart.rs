//! `quorate cluster rolling-restart`: drains each node, runs the restart hook, and waits until the node is
//! back.
//!
//! It stops at the first problem, and prints how to resume.

use crate::admin_client::{Client, decode};
use crate::commands::cluster::status;
use crate::commands::manage_cluster_members::Drain;
use crate::error::CliError;
use crate::output::{Output, tell};
use crate::support::confirm_plan::PlanOptions;
use crate::support::poll_drain_and_removal::Stopwatch;
use clap::Args;
use quorate_gateway_admin::internal::Node;
use quorate_input::duration;
use std::time::Duration;

/// How long a node may take to be back, caught up and serving.
const RESTART_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Args)]
pub(crate) struct RollingRestart {
    /// The command that restarts a drained node.
    ///
    /// It runs in `sh -c` with `QUORATE_NODE`, `QUORATE_NODE_ID` and `QUORATE_ADMIN_ADDRESS` in its
    /// environment.
    #[arg(long, value_name = "COMMAND")]
    hook: String,
    /// Start at this node, to resume an interrupted restart.
    #[arg(long, value_name = "NODE")]
    from: Option<String>,
    /// How long each node's running requests may take before they are cut off.
    ///
    /// The default is 10m.
    #[arg(long, value_parser = duration::millis)]
    deadline: Option<u64>,
    #[command(flatten)]
    options: PlanOptions,
}

impl RollingRestart {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let nodes = self.nodes(&status::fetch_view(client).await?.names())?;
        tell(&format!("PLAN restart one after the other: {}", nodes.join(", ")));
        if !self.options.confirm()? {
            return Ok(());
        }
        for (number, node) in nodes.iter().enumerate() {
            tell(&format!("[{}/{}] {node}", number + 1, nodes.len()));
            self.restart(client, output, node)
                .await
                .map_err(|cause| CliError::Stopped { node: node.clone(), cause: Box::new(cause) })?;
        }
        tell("all nodes were restarted");
        Ok(())
    }

    fn nodes(&self, all: &[String]) -> Result<Vec<String>, CliError> {
        let Some(from) = &self.from else { return Ok(all.to_vec()) };
        let index = all.iter().position(|node| node == from);
        index
            .map(|index| all[index..].to_vec())
            .ok_or_else(|| CliError::Usage(format!("there is no node {from}")))
    }

    async fn restart(&self, client: &Client, output: &Output, node: &str) -> Result<(), CliError> {
        if let Some(problem) = status::fetch_view(client).await?.restart_blocker() {
            return Err(CliError::Unsafe(problem));
        }
        let before: Node = decode(&client.get(&format!("/nodes/{node}")).await?)?;
        Drain::unprompted(client, output, node, self.deadline).await?;
        self.run_hook(&before).await?;
        wait_until_back(client, &before).await
    }

    async fn run_hook(&self, node: &Node) -> Result<(), CliError> {
        let mut hook = tokio::process::Command::new("sh");
        hook.arg("-c").arg(&self.hook);
        hook.env("QUORATE_NODE", &node.name).env("QUORATE_NODE_ID", node.id.to_string());
        hook.env("QUORATE_ADMIN_ADDRESS", &node.admin_address);
        let ended =
            hook.status().await.map_err(|cause| CliError::Io { what: "run the hook".to_owned(), cause })?;
        if ended.success() { Ok(()) } else { Err(CliError::Unsafe(format!("the hook failed with {ended}"))) }
    }
}

/// Waits until the node has restarted, caught up and become ready, and the cluster is healthy.
async fn wait_until_back(client: &Client, before: &Node) -> Result<(), CliError> {
    let started = Stopwatch::start();
    let mut problem = "it has not restarted".to_owned();
    while started.elapsed() < RESTART_TIMEOUT {
        match reason_not_back(client, before).await {
            Ok(None) => {
                tell("✓ back, caught up, serving");
                return Ok(());
            }
            Ok(Some(still)) => problem = still,
            Err(error) => problem = error.to_string(),
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Err(CliError::Unsafe(problem))
}

/// Returns the reason that the node is not back yet, or `None` if it is.
async fn reason_not_back(client: &Client, before: &Node) -> Result<Option<String>, CliError> {
    let now: Node = decode(&client.get(&format!("/nodes/{}", before.id)).await?)?;
    if now.starts <= before.starts {
        return Ok(Some("it has not restarted".to_owned()));
    }
    if now.role != "leader" && now.caught_up_ms.is_none() {
        return Ok(Some("it is not caught up".to_owned()));
    }
    if !client.is_ready_at(&now.admin_address).await {
        return Ok(Some("it is not ready".to_owned()));
    }
    Ok(status::fetch_view(client).await?.restart_blocker())
}
