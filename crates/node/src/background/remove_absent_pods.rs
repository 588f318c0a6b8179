//! Removes the members whose pods a StatefulSet no longer has.
//!
//! A pod that is scaled away leaves by itself (`lifecycle::stop_pod`). It cannot if it is killed, or if the
//! cluster returns from an uninstall with fewer pods. Its vote would then be missing in the next upgrade.

use crate::Pod;
use crate::change_membership::{self, SafetyChecks};
use anyhow::{Result, anyhow};
use quorate_domain::{NodeId, Span};
use quorate_gateway::replica::Replica;
use quorate_membership::{ChangeRequest, Mode, Requester};
use std::sync::Arc;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// A member must be silent for this long, so that a pod that is still leaving can return its grants.
const SILENCE_MIN: Span = Span::from_millis(60_000);

/// Runs until it is dropped. Only the leader acts.
pub(crate) async fn run(own: Pod, replica: Arc<dyn Replica>) {
    let mut logged = None;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        if replica.status().leader != Some(replica.node()) {
            continue;
        }
        let error = remove_one(&own.stateful_set, &*replica).await.err().map(|error| format!("{error:#}"));
        if error.is_some() && error != logged {
            tracing::warn!(error, "cannot remove the members whose pods are gone");
        }
        logged = error;
    }
}

async fn remove_one(stateful_set: &str, replica: &dyn Replica) -> Result<()> {
    let Some((ordinal, node)) = last_silent_pod(stateful_set, replica).await? else { return Ok(()) };
    let replicas = quorate_kubernetes::desired_replicas(stateful_set).await?;
    if replicas.is_some_and(|replicas| (1..=ordinal).contains(&replicas)) {
        let by = Requester { actor: "kubernetes".to_owned(), reason: Some("its pod is gone".to_owned()) };
        let request = ChangeRequest::Remove(node);
        change_membership::apply(replica, &request, by, SafetyChecks::Obey)
            .await
            .map_err(|it| anyhow!(it))?;
    }
    Ok(())
}

/// Returns the silent member with the highest ordinal, unless the autopilot is paused.
async fn last_silent_pod(stateful_set: &str, replica: &dyn Replica) -> Result<Option<(u64, NodeId)>> {
    let view = replica.sight(change_membership::CONSENSUS_TIMEOUT).await?;
    let table = replica.membership().read();
    let is_silent = |node: &NodeId| view.nodes.get(node).is_some_and(|it| it.silent >= SILENCE_MIN);
    let pods = table.iter().filter(|(node, _)| is_silent(node)).filter_map(|(node, record)| {
        let pod = Pod::named(record.name.as_str()).filter(|pod| pod.stateful_set == stateful_set)?;
        Some((pod.ordinal, node))
    });
    Ok(pods.max().filter(|_| table.autopilot().mode != Mode::Paused))
}
