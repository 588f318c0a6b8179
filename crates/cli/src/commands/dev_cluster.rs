//! `quorate dev`: a cluster of real processes on this machine, with a fake provider or with your own.

mod cluster_directory;
mod fake_provider_models;
mod node_process;

use crate::admin_client::{Client, decode, exposed};
use crate::error::CliError;
use crate::output::{example_request, tell};
use clap::Args;
use cluster_directory::ClusterDirectory;
use node_process::{NodeProcess, POLL_INTERVAL, START_TIMEOUT};
use quorate_fake_provider::{Behaviour, FakeProvider};
use quorate_gateway_admin::internal::{Autopilot, Cluster, Founded, JoinToken, List, Node};
use serde_json::{Value, json};
use std::future::pending;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use toml::Table;

/// How long the fake provider runs a batch or a background response.
const FAKE_JOB_MS: u64 = 5_000;

#[derive(Args)]
pub(crate) struct Dev {
    /// The number of nodes, from 1 to 9.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=9))]
    nodes: u64,
    /// The directory for the nodes' data and logs.
    ///
    /// Reusing it restarts the same cluster.
    #[arg(long, default_value = "quorate-dev")]
    data_dir: PathBuf,
    /// A file that receives the admin key and the addresses as JSON, once the cluster is ready.
    #[arg(long)]
    ready_file: Option<PathBuf>,
    /// A configuration file to serve instead of the fake provider.
    ///
    /// It lists your own providers, models, routes, keys and budgets, and is applied at each start. Keys and
    /// budgets are only added, never changed.
    #[arg(long)]
    config: Option<PathBuf>,
}

/// The tables of a configuration file that the admin API applies.
const OBJECTS: [&str; 10] = [
    "providers",
    "models",
    "routes",
    "guardrails",
    "prompts",
    "mcp_servers",
    "organisations",
    "teams",
    "users",
    "receivers",
];
/// The delay before a learner is promoted. The usual ten seconds would slow the start of a development
/// cluster.
const STABLE_MS: u64 = 1_000;

impl Dev {
    pub(crate) async fn run(self) -> Result<(), CliError> {
        let user_config = self.config.as_deref().map(cluster_directory::read_config).transpose()?;
        let dir = ClusterDirectory::prepare(&self.data_dir, user_config.as_ref(), self.nodes)?;
        let mut members = Vec::new();
        if let Some(user_config) = user_config {
            let cluster = self.run_cluster(&dir, &mut members, ProviderSource::UserConfig(user_config));
            let ended = run_until_signal(cluster, pending()).await;
            stop_all(members).await;
            return ended;
        }
        let anywhere = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let behaviour = Behaviour { job_finish_after_ms: Some(FAKE_JOB_MS), ..Behaviour::default() };
        let bound = FakeProvider::bind(anywhere, behaviour).await;
        let (address, provider) =
            bound.map_err(|cause| CliError::Io { what: "start the fake provider".to_owned(), cause })?;
        let cluster = self.run_cluster(&dir, &mut members, ProviderSource::Fake(format!("http://{address}")));
        let provider = async {
            provider.await;
            Ok(())
        };
        tokio::pin!(provider);
        let ended = run_until_signal(cluster, provider.as_mut()).await;
        // The provider outlives the nodes, because requests that finish during the drain still need it.
        tokio::select! {
            () = stop_all(members) => ended,
            _ = provider => ended,
        }
    }

    /// Starts the nodes, prints their addresses, and then reports each node that exits.
    async fn run_cluster(
        &self,
        dir: &ClusterDirectory,
        members: &mut Vec<NodeProcess>,
        source: ProviderSource,
    ) -> Result<(), CliError> {
        members.push(NodeProcess::start(dir, 1)?);
        let token = found(dir, &mut members[0]).await?;
        for id in 2..=self.nodes {
            // New nodes join one at a time, so that their ids match their folders. Nodes that already have an
            // id start together, because they need each other to become ready.
            if !dir.has_started(id) {
                all_ready(members).await?;
                let made = members[0].client(Some(token.clone()))?.post("/tokens", &json!({})).await?;
                dir.write_join_token(exposed(decode::<JoinToken>(&made)?.token.as_ref()))?;
            }
            members.push(NodeProcess::start(dir, id)?);
        }
        all_ready(members).await?;
        let first = members[0].client(Some(token.clone()))?;
        first.put("/autopilot", &json!({ "stable_ms": STABLE_MS })).await?;
        members[0].wait_until(async || has_all_voters(&first).await == Some(true)).await?;
        first.post("/apply", &source.objects()).await?;
        self.announce(dir, members, &token, source.fake_url().as_deref())?;
        node_process::report_exits(members).await;
        Ok(())
    }

    fn announce(
        &self,
        dir: &ClusterDirectory,
        members: &[NodeProcess],
        token: &str,
        fake: Option<&str>,
    ) -> Result<(), CliError> {
        let nodes: Vec<Value> = members.iter().map(NodeProcess::ready).collect();
        let ready = json!({ "admin_token": token, "fake_provider_url": fake, "nodes": nodes });
        if let Some(file) = &self.ready_file {
            cluster_directory::write_atomically(file, &format!("{ready:#}\n"))?;
        }
        tell(&format!(
            "{} {} ready; logs and data are in {}",
            members.len(),
            if members.len() == 1 { "node is" } else { "nodes are" },
            dir.folder().display()
        ));
        for member in members {
            tell(&format!("  node {}: client {}  admin {}", member.id, member.client_url, member.admin_url));
        }
        if let Some(url) = fake {
            tell(&format!(
                "  fake provider {url} serves the routes gpt-4o, gpt-4o-mini and text-embedding-3-small"
            ));
        }
        if let Some(first) = members.first() {
            let token_file = dir.token_file();
            tell("in another shell:");
            tell(&format!(
                "  export QUORATE_SERVER={} QUORATE_TOKEN_FILE={}",
                first.admin_url,
                token_file.display()
            ));
            tell("  KEY=$(quorate key create --budget 100k | tail -n 1)");
            let model = if fake.is_some() { "gpt-4o-mini" } else { "ROUTE" };
            tell(&format!("  {}", example_request(&format!("{}/v1", first.client_url), "$KEY", model)));
        }
        tell("Ctrl-C stops the cluster");
        Ok(())
    }
}

/// The source of a development cluster's providers.
enum ProviderSource {
    /// The fake provider at this address.
    Fake(String),
    /// The providers of a configuration file.
    UserConfig(Table),
}

impl ProviderSource {
    /// Returns the objects to apply at each start. Keys and budgets are left out, because the first node's
    /// file adds them.
    fn objects(&self) -> Value {
        match self {
            Self::Fake(url) => fake_provider_models::objects(url),
            Self::UserConfig(config) => {
                OBJECTS.iter().filter_map(|name| Some((*name, json!(config.get(*name)?)))).collect()
            }
        }
    }

    fn fake_url(self) -> Option<String> {
        match self {
            Self::Fake(url) => Some(url),
            Self::UserConfig(_) => None,
        }
    }
}

/// Founds the cluster on its first start, and returns the first admin key.
async fn found(dir: &ClusterDirectory, first: &mut NodeProcess) -> Result<String, CliError> {
    let client = first.client(None)?;
    let mut response = client.post("/cluster/init", &json!({})).await;
    let mut waited = Duration::ZERO;
    while matches!(response, Err(CliError::NoNode { .. })) && waited < START_TIMEOUT {
        first.check_alive()?;
        tokio::time::sleep(POLL_INTERVAL).await;
        waited += POLL_INTERVAL;
        response = client.post("/cluster/init", &json!({})).await;
    }
    match response {
        Ok(done) => dir.save_token(exposed(decode::<Founded>(&done)?.admin_token.as_ref())),
        Err(CliError::Refused { code, .. }) if code == "already_initialised" => dir.saved_token(),
        Err(error) => Err(error),
    }
}

async fn all_ready(members: &mut [NodeProcess]) -> Result<(), CliError> {
    for member in members {
        tell(&format!("waiting for node {}", member.id));
        let client = member.client(None)?;
        member.wait_until(async || client.is_ready().await).await?;
    }
    Ok(())
}

/// Returns whether the autopilot has promoted as many voters as it will, which is an odd number.
async fn has_all_voters(client: &Client) -> Option<bool> {
    let autopilot: Autopilot = decode(&client.get("/autopilot").await.ok()?).ok()?;
    let nodes: List<Node> = decode(&client.get("/nodes").await.ok()?).ok()?;
    let status: Cluster = decode(&client.get("/cluster").await.ok()?).ok()?;
    let wanted = autopilot.target.min(nodes.items.iter().filter(|node| node.may_vote).count() as u64);
    let voters = status.members.iter().filter(|member| member.is_voter).count() as u64;
    Some(voters > 0 && voters + u64::from(wanted.is_multiple_of(2)) >= wanted)
}

async fn run_until_signal(
    cluster: impl Future<Output = Result<(), CliError>>,
    provider: impl Future<Output = Result<(), CliError>>,
) -> Result<(), CliError> {
    let no_signals = |cause| CliError::Io { what: "listen for signals".to_owned(), cause };
    let mut terminate = signal(SignalKind::terminate()).map_err(no_signals)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(no_signals)?;
    tokio::select! {
        ended = cluster => ended,
        ended = provider => ended,
        _ = terminate.recv() => Ok(()),
        _ = interrupt.recv() => Ok(()),
    }
}

async fn stop_all(members: Vec<NodeProcess>) {
    tell("stopping");
    members.iter().for_each(NodeProcess::terminate_process);
    for member in members {
        member.wait_for_exit().await;
    }
}
