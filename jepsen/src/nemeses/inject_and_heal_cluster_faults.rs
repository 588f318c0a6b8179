//! Injects and heals the faults of a cluster: on its links, its nodes, its provider and its leadership.

use super::inject_and_heal_node_faults::{Injection, NodeFault};
use super::partition_shapes::{self, Shape};
use crate::history::event_payload_types::Effect;
use crate::hosts::frame_drop_delay_duplicate::{Link, LinkConditions};
use crate::set_up_test_cluster::Environment;
use anyhow::Result;
use futures_util::future::try_join_all;
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::future::pending;
use std::time::Duration;

/// The time for which a flapping link stays down, and then up.
const FLAP: Duration = Duration::from_millis(400);
/// The pause between two leadership transfers.
const NEXT_LEADER: Duration = Duration::from_millis(700);
/// The pause before asking the next node to transfer leadership.
const NEXT_NODE: Duration = Duration::from_millis(100);
/// The deadline for the first leadership transfer. It allows for two elections.
const FIRST_LEADER: Duration = Duration::from_secs(2);
const CUT: LinkConditions =
    LinkConditions { cut: true, delay_ms: 0, lost: 0.0, doubled: 0.0, overtaken: 0.0, bytes_per_s: None };

/// One fault, as `plan.json` and the history describe it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ClusterFault {
    /// Cuts these links.
    Cut { shape: Shape, links: Vec<Link> },
    /// Cuts and restores these links in turn.
    Flap { shape: Shape, links: Vec<Link> },
    /// Cuts the current leader off from all other nodes.
    CutLeader,
    /// Cuts these nodes off from the provider.
    CutProvider(Vec<usize>),
    /// Degrades all links between nodes.
    Weather(LinkConditions),
    /// Injects a fault into each target node.
    Harm(FaultTarget, NodeFault),
    /// Changes the provider's behaviour.
    Misbehave { kind: String, changes: Value },
    /// Transfers leadership repeatedly.
    MoveLead,
}

/// The nodes that a [`NodeFault`] targets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FaultTarget {
    /// The nodes with these indices.
    Nodes(Vec<usize>),
    /// The node that leads when the fault starts.
    Leader,
}

impl FaultTarget {
    fn kind(&self, n_nodes: usize) -> &'static str {
        match self {
            Self::Leader => "the leader",
            Self::Nodes(nodes) if nodes.len() == n_nodes => "all",
            Self::Nodes(nodes) if nodes.len() == 1 => "one",
            Self::Nodes(nodes) if nodes.len() * 2 < n_nodes => "a minority",
            Self::Nodes(_) => "a majority",
        }
    }
}

impl ClusterFault {
    /// Returns the kind of fault within its nemesis, without its parameters. A soak counts faults by kind.
    pub(crate) fn kind(&self, n_nodes: usize) -> String {
        let kind = match self {
            Self::Cut { shape, .. } => shape.kind(),
            Self::Flap { .. } => "flapping",
            Self::CutLeader => "the leader alone",
            Self::CutProvider(_) => "out of reach",
            Self::Weather(weather) => weather.kind(),
            Self::Harm(target, node_fault) => node_fault.kind().unwrap_or_else(|| target.kind(n_nodes)),
            Self::Misbehave { kind, .. } => kind,
            Self::MoveLead => "moves",
        };
        kind.to_owned()
    }

    /// Returns the effect on the target nodes.
    pub(crate) fn effect(&self) -> Effect {
        match self {
            Self::Cut { .. } | Self::Flap { .. } | Self::CutLeader | Self::Weather(_) | Self::MoveLead => {
                Effect::Hindered
            }
            Self::CutProvider(_) | Self::Misbehave { .. } => Effect::Unserving,
            Self::Harm(_, node_fault) => node_fault.effect(),
        }
    }

    /// Returns whether injecting or healing the fault declares sessions dead.
    pub(crate) fn expires_sessions(&self) -> bool {
        matches!(self, Self::Harm(_, NodeFault::Lose | NodeFault::Misjudge | NodeFault::Corrupt(_)))
    }

    /// Returns the indices of the current target nodes, or an empty list if the fault has no particular
    /// target.
    pub(crate) async fn targets(&self, env: &Environment) -> Vec<usize> {
        match self {
            Self::Cut { links, .. } | Self::Flap { links, .. } => {
                let mut nodes: Vec<usize> = links.iter().flat_map(|(from, to)| [*from, *to]).collect();
                nodes.sort_unstable();
                nodes.dedup();
                nodes
            }
            Self::CutProvider(nodes) | Self::Harm(FaultTarget::Nodes(nodes), _) => nodes.clone(),
            Self::CutLeader | Self::Harm(FaultTarget::Leader, _) => vec![env.leader().await],
            Self::Weather(_) | Self::Misbehave { .. } | Self::MoveLead => Vec::new(),
        }
    }

    /// Injects the fault.
    ///
    /// # Errors
    /// Fails if this machine or the cluster cannot carry it out. The fault may then be partly in effect.
    pub(crate) async fn inject(&self, env: &Environment, fault: u64, targets: &[usize]) -> Result<Injection> {
        match self {
            Self::Misbehave { changes, .. } => env.provider.configure(changes).await?,
            Self::Harm(_, node_fault) => {
                let injections = targets.iter().map(|node| node_fault.inject(env, fault, &env.nodes[*node]));
                return Ok(try_join_all(injections).await?.into_iter().max().unwrap_or(Injection::NoTarget));
            }
            Self::MoveLead => {
                let moved = tokio::time::timeout(FIRST_LEADER, transfer_leadership(env, 0)).await;
                return Ok(moved.map_or(Injection::NoTarget, |()| Injection::Applied));
            }
            Self::Cut { .. }
            | Self::Flap { .. }
            | Self::CutLeader
            | Self::CutProvider(_)
            | Self::Weather(_) => return Ok(self.inject_links(env, fault, targets)),
        }
        Ok(Injection::Applied)
    }

    fn inject_links(&self, env: &Environment, fault: u64, targets: &[usize]) -> Injection {
        let n_nodes = env.nodes.len();
        let (links, weather) = match self {
            Self::Cut { links, .. } | Self::Flap { links, .. } => (links.clone(), CUT),
            Self::CutLeader => (partition_shapes::alone(targets[0], n_nodes), CUT),
            // The provider's switch port follows those of the nodes.
            Self::CutProvider(nodes) => {
                (nodes.iter().flat_map(|node| [(*node, n_nodes), (n_nodes, *node)]).collect(), CUT)
            }
            Self::Weather(weather) => (partition_shapes::all(n_nodes), *weather),
            Self::Harm(..) | Self::Misbehave { .. } | Self::MoveLead => return Injection::NoTarget,
        };
        let injection = if links.is_empty() { Injection::NoTarget } else { Injection::Applied };
        env.network.inject(fault, links.into_iter().collect(), weather);
        injection
    }

    /// Keeps a changing fault going until the future is dropped. It never completes successfully.
    ///
    /// # Errors
    /// Fails if a clock cannot be updated.
    pub(crate) async fn sustain(&self, env: &Environment, fault: u64, targets: &[usize]) -> Result<()> {
        match self {
            Self::Flap { .. } => loop {
                tokio::time::sleep(FLAP).await;
                env.network.heal(fault);
                tokio::time::sleep(FLAP).await;
                self.inject_links(env, fault, targets);
            },
            Self::Harm(_, node_fault) => {
                try_join_all(targets.iter().map(|node| node_fault.sustain(fault, &env.nodes[*node]))).await?;
            }
            Self::MoveLead => {
                for first in 1..=usize::MAX {
                    tokio::time::sleep(NEXT_LEADER).await;
                    transfer_leadership(env, first).await;
                }
            }
            Self::Cut { .. }
            | Self::CutLeader
            | Self::CutProvider(_)
            | Self::Weather(_)
            | Self::Misbehave { .. } => {}
        }
        pending().await
    }

    /// Heals the fault, even if it was only partly injected.
    ///
    /// # Errors
    /// Fails if the cluster cannot be repaired.
    pub(crate) async fn heal(&self, env: &Environment, fault: u64, targets: &[usize]) -> Result<()> {
        env.network.heal(fault);
        match self {
            Self::Misbehave { .. } => env.provider.reset().await?,
            Self::Harm(_, node_fault) => {
                try_join_all(targets.iter().map(|node| node_fault.heal(env, fault, &env.nodes[*node])))
                    .await?;
            }
            Self::Cut { .. }
            | Self::Flap { .. }
            | Self::CutLeader
            | Self::CutProvider(_)
            | Self::Weather(_)
            | Self::MoveLead => {}
        }
        Ok(())
    }
}

/// Asks each node in turn, starting at `first`, until one transfers leadership. A node may be dead or know no
/// leader.
async fn transfer_leadership(env: &Environment, first: usize) {
    for node in (0..env.nodes.len()).cycle().skip(first) {
        let reply = env.admin.send(node, Method::POST, "/cluster/transfer-leader", Some(&json!({}))).await;
        if reply.is_ok_and(|reply| reply.status.is_success()) {
            return;
        }
        tokio::time::sleep(NEXT_NODE).await;
    }
}
