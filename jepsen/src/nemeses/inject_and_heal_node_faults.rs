//! Injects and heals the faults of a single node: on its process, disk, clock and membership.

use crate::admin_client::RETRY_TIMEOUT;
use crate::history::event_payload_types::Effect;
use crate::hosts::ld_preload_fsync_and_clock_faults::HostFaults;
use crate::hosts::quorate_node::{Node, join_token_file};
use crate::http_client::eventually;
use crate::set_up_test_cluster::Environment;
use anyhow::{Result, ensure};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::fs;
use std::future::pending;
use std::time::Duration;

/// The interval between updates of a strobing or drifting clock.
const CLOCK_STEP: Duration = Duration::from_millis(200);
/// The deadline for one try to remove a node. It allows for an election, but leaves time to drain again.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(5);
/// The time after which a draining node cuts off its remaining requests.
const DRAIN_MS: u64 = 1_000;
const HOUR_MS: i64 = 3_600_000;

/// A fault on one node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum NodeFault {
    /// Sends SIGKILL.
    Kill,
    /// Sends SIGTERM, after which the supervisor restarts the node.
    Restart,
    /// Restarts the node on the next release. Healing restarts it on the original one.
    Upgrade,
    /// Sends SIGSTOP.
    Pause,
    /// Applies disk or clock settings through tests/support/bad_machine.cpp.
    Suffer(HostFaults),
    /// Alternates the clock between this offset in milliseconds and the correct time.
    Strobe(i64),
    /// Makes the clock gain this many milliseconds per second.
    Drift(i64),
    /// Fills the disk.
    Fill,
    /// Cuts the power, so that unsynced writes are lost.
    CutPower,
    /// Drains the node.
    Drain,
    /// Drains and removes the node. Healing joins a new node under its name.
    Remove,
    /// Destroys the host. Healing replaces it with a new node.
    Lose,
    /// Declares the node's sessions dead while it still serves.
    Misjudge,
    /// Flips this many bits on the disk and restarts the node. Healing replaces it with a new node.
    Corrupt(usize),
}

/// The result of injecting a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Injection {
    /// There was no session to declare dead, no leader to move or no link to cut. The fault is not counted.
    NoTarget,
    Applied,
}

impl NodeFault {
    /// Returns the fault's name for reports, or `None` if its nemesis has only one kind of fault.
    pub(super) fn kind(&self) -> Option<&'static str> {
        Some(match self {
            Self::Kill | Self::Restart | Self::Upgrade | Self::Pause | Self::CutPower => return None,
            Self::Suffer(faults) => match faults.get("clock_ms") {
                Some(HOUR_MS..) => "hours ahead",
                Some(ms) if *ms <= -HOUR_MS => "hours behind",
                Some(0..) => "ahead",
                Some(_) => "behind",
                None if faults.contains_key("sync_fails") => "fails to sync",
                None => "slow",
            },
            Self::Strobe(_) => "strobe",
            Self::Drift(_) => "drift",
            Self::Fill => "full",
            Self::Drain => "drained",
            Self::Remove => "removed",
            Self::Lose => "lost",
            Self::Misjudge => "taken for dead",
            Self::Corrupt(_) => "corrupted",
        })
    }

    /// Returns the effect on the node.
    pub(crate) fn effect(&self) -> Effect {
        match self {
            Self::Strobe(_) | Self::Drift(_) => Effect::Hindered,
            Self::Drain => Effect::Unserving,
            Self::Pause => Effect::Paused,
            Self::Kill | Self::Restart | Self::Upgrade | Self::Fill | Self::CutPower => Effect::Crashed,
            Self::Misjudge => Effect::Doubted,
            Self::Remove | Self::Lose | Self::Corrupt(_) => Effect::Lost,
            Self::Suffer(faults) if faults.contains_key("sync_fails") => Effect::Crashed,
            Self::Suffer(faults) if faults.contains_key("sync_delay_ms") => Effect::Unserving,
            Self::Suffer(_) => Effect::Hindered,
        }
    }

    /// Injects the fault.
    ///
    /// # Errors
    /// Fails if this machine or the cluster cannot carry it out.
    pub(crate) async fn inject(&self, env: &Environment, fault: u64, node: &Node) -> Result<Injection> {
        match self {
            Self::Kill | Self::Lose => node.process.kill(fault).await,
            Self::Restart => node.process.restart().await,
            Self::Upgrade => {
                node.install(&env.programs.next)?;
                node.process.restart().await;
            }
            Self::Pause => node.process.pause(fault),
            Self::Suffer(faults) => node.injector.inject(fault, faults.clone())?,
            Self::Fill => node.disk.fill()?,
            Self::CutPower => {
                // Pause the process first. The shutdown ioctl is not instantaneous, and can lose a write
                // whose fsync returns meanwhile. The node must not acknowledge such a write.
                node.process.pause(fault);
                node.disk.cut_power().await?;
                node.process.kill(fault).await;
                node.lose_memory()?;
            }
            Self::Drain => drain(env, node).await?,
            Self::Misjudge => {
                let n_dead = env.admin.expire_live_sessions(&node.name).await?;
                return Ok(if n_dead == 0 { Injection::NoTarget } else { Injection::Applied });
            }
            Self::Remove => {
                // Retry both steps, because a node that restarts between them is no longer drained.
                let removed = || async {
                    drain(env, node).await?;
                    change_within(REMOVE_TIMEOUT, (env, node), "remove", json!({})).await
                };
                eventually(RETRY_TIMEOUT, "a node that is gone", removed).await?;
                node.process.kill(fault).await;
            }
            Self::Corrupt(bits) => {
                node.process.kill(fault).await;
                node.disk.corrupt(env.seed ^ fault, *bits)?;
                node.process.heal(fault);
            }
            Self::Strobe(_) | Self::Drift(_) => node.injector.inject(fault, clock_ahead(0))?,
        }
        Ok(Injection::Applied)
    }

    /// Keeps a clock strobing or drifting until the future is dropped. It never completes successfully.
    ///
    /// # Errors
    /// Fails if the clock cannot be updated.
    pub(crate) async fn sustain(&self, fault: u64, node: &Node) -> Result<()> {
        let (Self::Strobe(ms) | Self::Drift(ms)) = self else { return pending().await };
        let mut elapsed = Duration::ZERO;
        loop {
            let steps = i64::try_from(elapsed.div_duration_f64(CLOCK_STEP) as u64)?;
            let ahead_ms = if matches!(self, Self::Strobe(_)) {
                ms * (1 - steps % 2)
            } else {
                ms * i64::try_from(elapsed.as_millis())? / 1_000
            };
            node.injector.inject(fault, clock_ahead(ahead_ms))?;
            tokio::time::sleep(CLOCK_STEP).await;
            elapsed += CLOCK_STEP;
        }
    }

    /// Heals the fault, even if it was only partly injected.
    ///
    /// # Errors
    /// Fails if the node ever ignored SIGTERM, or cannot be repaired.
    pub(crate) async fn heal(&self, env: &Environment, fault: u64, node: &Node) -> Result<()> {
        ensure!(node.process.always_stopped(), "{} was told to stop, and did not", node.name);
        match self {
            Self::Suffer(_) | Self::Strobe(_) | Self::Drift(_) => node.injector.heal(fault)?,
            Self::Fill => node.disk.make_room()?,
            Self::CutPower => node.disk.power_up().await?,
            Self::Upgrade => {
                node.install(&env.programs.quorate)?;
                node.process.restart().await;
            }
            Self::Drain => change(env, node, "undrain", json!({})).await?,
            Self::Remove => {
                node.process.kill(fault).await;
                return rejoin(env, fault, node).await;
            }
            Self::Lose | Self::Corrupt(_) => {
                node.process.kill(fault).await;
                change(env, node, "replace", json!({})).await?;
                rejoin(env, fault, node).await?;
                return env.admin.expire_removed_sessions().await;
            }
            Self::Kill | Self::Restart | Self::Pause | Self::Misjudge => {}
        }
        node.process.heal(fault);
        Ok(())
    }
}

fn clock_ahead(ms: i64) -> HostFaults {
    HostFaults::from([("clock_ms".to_owned(), ms)])
}

async fn change(env: &Environment, node: &Node, verb: &str, body: serde_json::Value) -> Result<()> {
    change_within(RETRY_TIMEOUT, (env, node), verb, body).await
}

async fn change_within(
    limit: Duration,
    (env, node): (&Environment, &Node),
    verb: &str,
    body: serde_json::Value,
) -> Result<()> {
    let path = format!("/nodes/{}/{verb}", node.name);
    env.admin.retry(limit, Method::POST, &path, &body).await?;
    Ok(())
}

async fn drain(env: &Environment, node: &Node) -> Result<()> {
    let path = format!("/nodes/{}", node.name);
    // Repeat the drain, because a node that restarts meanwhile serves again.
    let drained = || async {
        change(env, node, "drain", json!({"deadline_ms": DRAIN_MS})).await?;
        env.admin.expect_field(&path, "/standing/state", "drained").await
    };
    eventually(RETRY_TIMEOUT, "a node that has drained", drained).await
}

/// Joins the host with an empty disk under its old name. Waits until the voters are in place again, so that
/// the next fault cannot destroy a majority.
async fn rejoin(env: &Environment, fault: u64, node: &Node) -> Result<()> {
    node.disk.reformat().await?;
    let token = env.admin.retry(RETRY_TIMEOUT, Method::POST, "/tokens", &json!({})).await?;
    fs::write(join_token_file(), token["token"].as_str().unwrap_or_default())?;
    node.process.heal(fault);
    eventually(RETRY_TIMEOUT, "the new node's vote", || env.admin.all_vote()).await
}
