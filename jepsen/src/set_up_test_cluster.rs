//! Builds the environment of a run: the network, the provider, the nodes and their cluster.

use crate::admin_client::Admin;
use crate::history_recorder::Recorder;
use crate::hosts::Unsupported;
use crate::hosts::fake_provider_control::Provider;
use crate::hosts::isolate_run_in_namespaces::FOLDER;
use crate::hosts::ld_preload_fsync_and_clock_faults::{self, FaultInjector};
use crate::hosts::quorate_node::Node;
use crate::hosts::virtual_switch::{self, Network};
use crate::http_client::Http;
use crate::run_options::{Nemesis, Programs, RunOptions};
use anyhow::{Context, Result};
use futures_util::future::join_all;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::watch;

/// The phase of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    /// Nemeses are injecting faults.
    Injecting,
    /// All faults are healed, and clients continue.
    Healed,
    /// Clients stop.
    Over,
}

/// The name of the provider's host.
pub(crate) const PROVIDER: &str = "provider";
/// The fault number of a planted bug. No scheduled fault has it, so the bug is never healed.
const PLANTED: u64 = u64::MAX;

/// Writes a wrapper that limits `program` to the first release's format level (docs/adr/0025-levels.md). It
/// lets the `upgrade` nemesis mix versions without a second binary.
///
/// # Errors
/// Fails if the script cannot be written.
fn first_release(program: &Path) -> Result<PathBuf> {
    let script = PathBuf::from(format!("{FOLDER}/first-release"));
    fs::write(&script, format!("#!/bin/sh\nQUORATE_LEVELS=1-1 exec '{}' \"$@\"\n", program.display()))?;
    fs::set_permissions(&script, Permissions::from_mode(0o755))?;
    Ok(script)
}

/// The state that clients and nemeses share.
#[derive(Debug)]
pub(crate) struct Environment {
    pub(crate) seed: u64,
    pub(crate) programs: Programs,
    pub(crate) http: Http,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) network: Network,
    /// The nodes. Each one's index is also its switch port.
    pub(crate) nodes: Vec<Node>,
    pub(crate) provider: Provider,
    pub(crate) admin: Admin,
    pub(crate) phase: watch::Sender<Phase>,
}

impl Environment {
    /// Builds the hosts and bootstraps a cluster on them.
    ///
    /// # Errors
    /// Fails if this machine lacks a feature, or the cluster does not form.
    pub(crate) async fn build(options: &RunOptions, recorder: Arc<Recorder>) -> Result<Self> {
        let RunOptions { seed, n_nodes, programs, out, planted, .. } = options;
        let logs = (out.as_path(), &recorder);
        let (seed, n_nodes, mut programs) = (*seed, *n_nodes, programs.clone());
        if options.nemeses.contains(&Nemesis::Upgrade) && programs.next == programs.quorate {
            programs.quorate = first_release(&programs.quorate)?;
        }
        let names = options.nodes();
        let hosts: Vec<&str> = names.iter().map(String::as_str).chain([PROVIDER]).collect();
        let http = Http::new();
        let network =
            Network::build(recorder.clock(), seed, &hosts).await.context(Unsupported("virtual network"))?;
        ld_preload_fsync_and_clock_faults::build().await.context(Unsupported("C++ compiler"))?;
        let provider = Provider::start(
            PROVIDER,
            virtual_switch::address(n_nodes),
            &programs.provider,
            logs,
            http.clone(),
        )
        .await?;
        let mut nodes = Vec::new();
        for (index, name) in names.iter().enumerate() {
            nodes.push(Node::start(name, index, FaultInjector::new(name), &programs.quorate, logs).await?);
        }
        let admin = Admin::bootstrap(http.clone(), &nodes).await.context("no cluster")?;
        for node in &mut nodes {
            node.injector.detect_library(&node.process.maps()?);
            node.injector.inject(PLANTED, planted.clone())?;
        }
        let phase = watch::Sender::new(Phase::Injecting);
        Ok(Self { seed, programs, http, recorder, network, nodes, provider, admin, phase })
    }

    /// Returns the index of the node that most responding nodes name as leader, or 0 if none is named.
    pub(crate) async fn leader(&self) -> usize {
        let statuses = join_all((0..self.nodes.len()).map(|index| self.admin.status(index))).await;
        let statuses: Vec<_> = statuses.into_iter().map(Result::unwrap_or_default).collect();
        let votes = |index: &usize| {
            let id = &statuses[*index]["node"];
            statuses.iter().filter(|status| !id.is_null() && status["leader"] == *id).count()
        };
        (0..statuses.len()).rev().max_by_key(votes).unwrap_or_default()
    }
}
