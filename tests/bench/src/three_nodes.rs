//! Three voters on all cores. Unlike those of `quorate dev`, they can reach each other through relays.

use crate::arguments::Plan;
use crate::process::{self, Running};
use crate::quorate::{self, Administrator, Cluster, Launch};
use crate::target::{self, Target, free_address};
use anyhow::{Context, Result};
use serde_json::Value;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;

/// The profile of docs/configuration.md. It continues the `[cluster]` table.
const WIDE_AREA: &str = "heartbeat_ms = 150\nelection_ms = 500\n[limits]\nrevocation_bound_ms = 4000\n";
const VOTERS_WITHIN: Duration = Duration::from_secs(60);

/// The network between the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Network {
    Local,
    WideArea,
}

/// A running cluster, whose first node is its founder.
#[derive(Debug)]
pub(crate) struct ThreeNodes {
    pub(crate) nodes: [Target; 3],
    founder: Administrator,
    _relays: Vec<Running>,
    _runtime_folder: TempDir,
    folder: TempDir,
}

/// The work that a cluster has done.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Work {
    /// The sum of all nodes.
    pub(crate) cpu_micros: f64,
    pub(crate) entries: f64,
    /// The mean of the nodes.
    pub(crate) written_kb: f64,
}

impl Work {
    pub(crate) fn per_request_since(self, before: Self, n_requests: u32) -> Self {
        let count = f64::from(n_requests);
        Self {
            cpu_micros: (self.cpu_micros - before.cpu_micros) / count,
            entries: (self.entries - before.entries) / count,
            written_kb: (self.written_kb - before.written_kb) / count,
        }
    }
}

impl ThreeNodes {
    /// Starts the nodes with more configuration `tables`, and creates what requests need.
    pub(crate) async fn start(
        plan: &Plan,
        binary: &Path,
        upstream: SocketAddr,
        network: Network,
        tables: &str,
    ) -> Result<Self> {
        let (folder, runtime_folder) = (tempfile::tempdir()?, tempfile::tempdir_in("/dev/shm")?);
        let (cores, mut relays) = (plan.all_cores(), Vec::new());
        let mut configure = async |role: &str| {
            let (peer, runtime) = (free_address()?, runtime_folder.path().display());
            let mut config = format!("runtime_dir = '{runtime}'\n[cluster]\npeer_listen = '{peer}'\n{role}");
            if network == Network::WideArea {
                let (address, relay) = target::relay(folder.path(), peer).await?;
                relays.push(relay);
                config += &format!("peer_address = '{address}'\n{WIDE_AREA}");
            }
            anyhow::Ok(format!("name = 'node-{}'\n{config}{tables}", peer.port()))
        };
        let folders = ["0", "1", "2"].map(|name| folder.path().join(name));
        let launch = |node: usize| Launch { cores: &cores, ..Launch::new(binary, &folders[node]) };
        let Cluster { target, leader: mut founder } =
            launch(0).serve("founder", &configure("found = true\n").await?).await?;
        let key = quorate::set_up(&mut founder, upstream).await?;
        let mut join = async |node| {
            let config = configure(&founder.invite(folder.path()).await?).await?;
            anyhow::Ok(launch(node).start("member", &config).await?.0)
        };
        let nodes = [target, join(1).await?, join(2).await?].map(|node| Target { key: key.clone(), ..node });
        tokio::time::timeout(VOTERS_WITHIN, wait_for_voters(&mut founder))
            .await
            .context("a node has no vote")??;
        Ok(Self { nodes, founder, _relays: relays, _runtime_folder: runtime_folder, folder })
    }

    /// Connects to the founder's admin API.
    pub(crate) async fn admin(&self) -> Result<Administrator> {
        self.founder.connect_again().await
    }

    pub(crate) fn data_dir(&self, node: usize) -> PathBuf {
        self.folder.path().join(format!("{node}/data"))
    }

    /// Returns the work since the start.
    pub(crate) async fn work(&self) -> Result<Work> {
        let ids = || self.nodes.iter().map(|node| node.process.id());
        Ok(Work {
            cpu_micros: ids().map(process::cpu_seconds).sum::<f64>() * 1e6,
            written_kb: ids().map(process::written_bytes).sum::<Result<f64>>()? / 3e3,
            entries: self.admin().await?.metric("quorate_raft_applied_index").await?,
        })
    }
}

impl Drop for ThreeNodes {
    fn drop(&mut self) {
        // The last node to drain would wait for a quorum.
        self.nodes.iter_mut().for_each(|node| node.process.kill());
    }
}

async fn wait_for_voters(founder: &mut Administrator) -> Result<()> {
    loop {
        let status = founder.call("GET", "/cluster", &Value::Null).await?;
        if (0..3).all(|node| status["members"][node]["is_voter"] == true) {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
