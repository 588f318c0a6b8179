//! What a run has: hosts, the cluster on them, and the history.

use crate::admin_client::Admin;
use crate::history_recorder::Recorder;
use crate::hosts::Unsupported;
use crate::hosts::fake_provider::Provider;
use crate::hosts::namespaces::FOLDER;
use crate::hosts::preload_faults::{self, FaultInjector};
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

/// How far a run is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    /// Nemeses are at work.
    Injecting,
    /// Everything is healed, and clients go on.
    Healed,
    /// Clients stop.
    Over,
}

/// What the provider's machine is called.
pub(crate) const PROVIDER: &str = "provider";
/// No fault of a plan has this number, so none heals it.
const PLANTED: u64 = u64::MAX;

/// A program that knows what the first release knew, and nothing since (docs/adr/0025-levels.md).
///
/// # Errors
/// No memory is left for a script.
fn first_release(program: &Path) -> Result<PathBuf> {
    let script = PathBuf::from(format!("{FOLDER}/first-release"));
    fs::write(&script, format!("#!/bin/sh\nQUORATE_LEVELS=1-1 exec '{}' \"$@\"\n", program.display()))?;
    fs::set_permissions(&script, Permissions::from_mode(0o755))?;
    Ok(script)
}

/// Everything that clients and nemeses use.
#[derive(Debug)]
pub(crate) struct Environment {
    pub(crate) seed: u64,
    pub(crate) programs: Programs,
    pub(crate) http: Http,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) network: Network,
    /// Their places at the switch are the first ones.
    pub(crate) nodes: Vec<Node>,
    pub(crate) provider: Provider,
    pub(crate) admin: Admin,
    pub(crate) phase: watch::Sender<Phase>,
}

impl Environment {
    /// Builds machines, and founds a cluster on them.
    ///
    /// # Errors
    /// This machine lacks something, or the cluster does not come to be.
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
        preload_faults::build().await.context(Unsupported("C++ compiler"))?;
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
        let admin = Admin::bootstrap(http.clone(), &nodes, &programs.quorate).await.context("no cluster")?;
        for node in &mut nodes {
            node.injector.detect_library(&node.process.maps()?);
            node.injector.inject(PLANTED, planted.clone())?;
        }
        let phase = watch::Sender::new(Phase::Injecting);
        Ok(Self { seed, programs, http, recorder, network, nodes, provider, admin, phase })
    }

    /// The place of whoever leads, as most of those nodes see it that answer; the first if nobody does.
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
