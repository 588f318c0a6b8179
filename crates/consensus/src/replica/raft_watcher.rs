//! Watches openraft's metrics: publishes the leader and the log's progress, and detects that Raft has
//! stopped.

use super::error::RunError;
use super::shared_raft_handles::LocalNode;
use super::storage_handles::Storage;
use crate::raft_types::Types;
use openraft::RaftMetrics;
use openraft::async_runtime::watch::WatchReceiver as _;
use quorate_domain::NodeId;
use std::sync::Arc;

/// Runs until openraft stops, and returns the reason.
pub(super) async fn run(local: Arc<LocalNode>, storage: Arc<Storage>) -> RunError {
    let mut metrics = local.raft.metrics();
    let mut membership = None;
    loop {
        let stopped = {
            let latest = metrics.borrow_watched();
            publish(&local, &latest);
            let before = membership.replace(latest.membership_config.clone());
            if before.as_ref() != Some(&latest.membership_config) {
                update_link_addresses(&local, &latest);
            }
            latest.running_state.as_ref().err().map(ToString::to_string)
        };
        if let Some(cause) = stopped {
            return stop_reason(&storage, cause);
        }
        if metrics.changed().await.is_err() {
            return stop_reason(&storage, "its core task has ended".to_owned());
        }
    }
}

fn stop_reason(storage: &Storage, cause: String) -> RunError {
    if let Some(committed) = *storage.overruled.borrow() {
        return RunError::Overruled { committed };
    }
    match (storage.log.check(), storage.apply_error.get()) {
        (Err(error), _) => RunError::Storage(error),
        (Ok(()), Some(error)) => RunError::Storage(error.clone()),
        (Ok(()), None) => RunError::Raft(cause),
    }
}

/// Points existing links at their peers' current addresses.
fn update_link_addresses(local: &LocalNode, latest: &RaftMetrics<Types>) {
    for (id, peer) in latest.membership_config.nodes() {
        local.links.readdress(NodeId::new(*id), &peer.address);
    }
}

fn publish(local: &LocalNode, latest: &RaftMetrics<Types>) {
    let leader = latest.current_leader.map(NodeId::new);
    let gauges = &local.metrics.raft;
    let changed = local.leader.send_if_modified(|known| {
        let changed = *known != leader;
        *known = leader;
        changed
    });
    if changed {
        gauges.leader_changes.inc();
        tracing::info!(leader = leader.map(NodeId::get), term = latest.current_term, "the leader changed");
    }
    let number = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
    let committed = latest.local_committed.map_or(0, |id| id.index);
    let applied = latest.last_applied.map_or(0, |id| id.index);
    gauges.is_leader.set(i64::from(leader == Some(local.id)));
    gauges.leader.set(number(leader.map_or(0, NodeId::get)));
    gauges.term.set(number(latest.current_term));
    gauges.last_log.set(number(latest.last_log_index.unwrap_or(0)));
    gauges.committed.set(number(committed));
    gauges.applied.set(number(applied));
    gauges.lag.set(number(committed.saturating_sub(applied)));
}
