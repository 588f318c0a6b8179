//! What a pod of a StatefulSet does between SIGTERM and its shutdown: it drains, and leaves the cluster if the
//! StatefulSet was scaled down.
//!
//! The node only orders its own drain here. [`super::operator_drain`] carries it out, like an operator's.

use crate::Pod;
use crate::change_membership::{self, SafetyChecks};
use quorate_domain::Span;
use quorate_gateway::replica::Replica;
use quorate_membership::{ChangeRequest, NodeState, Requester};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
// The chart's `terminationGracePeriodSeconds` allows for the sum of these limits.
/// The longest wait for a new node to take over a dead node's vote.
const REPLACEMENT_TIMEOUT: Duration = Duration::from_secs(60);
/// The time that returning the grants and handing over the records may take after the last request.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(45);
/// How long an unreachable API server is asked again.
const API_TIMEOUT: Duration = Duration::from_secs(30);
/// The time in which a removal must be accepted, and again the time in which it must take effect.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns when the node should shut down. `within` is the time that its requests get.
pub(crate) async fn prepare_stop(pod: Pod, replica: Arc<dyn Replica>, within: Duration) {
    drop(timeout(REPLACEMENT_TIMEOUT, wait_for_replacements(&*replica)).await);
    let drained = timeout(within + HANDOVER_TIMEOUT, drain(&*replica, within)).await;
    if let Err(reason) = drained.unwrap_or_else(|_| Err("it took too long".to_owned())) {
        tracing::warn!(reason, "the drain is incomplete");
    }
    match timeout(API_TIMEOUT, is_scaled_down(&pod)).await {
        Ok(true) => {}
        Ok(false) => return,
        Err(_) => return tracing::error!("cannot read the StatefulSet, so this node stays a member"),
    }
    if timeout(REMOVAL_TIMEOUT, leave(&*replica, within)).await.is_err() {
        return tracing::error!(
            "this node cannot leave: scale up again, or run `quorate node remove` for it"
        );
    }
    tracing::info!("this node leaves the cluster");
    // Raft may need this node's vote for the change that excludes it. After that its peers reject it, which
    // ends the node before this time is over.
    sleep(REMOVAL_TIMEOUT).await;
}

/// Waits while a dead voter's successor catches up. Kubernetes counts that pod as ready, but until it votes,
/// the quorum may depend on this one.
async fn wait_for_replacements(replica: &dyn Replica) {
    let is_under_way = || {
        let table = replica.membership().read();
        table.voters().iter().any(|voter| *voter != replica.node() && table.successor(*voter).is_some())
    };
    while is_under_way() && change_membership::leader_view(replica).await.is_ok() {
        sleep(POLL_INTERVAL).await;
    }
}

/// Removes this node. It also outlasts a lost quorum, because a voter that just stopped could make that final.
async fn leave(replica: &dyn Replica, within: Duration) {
    let request = ChangeRequest::Remove(replica.node());
    while !replica.membership().read().is_gone(replica.node()) {
        if drain(replica, within).await.is_ok()
            && apply_until_accepted(replica, &request, "the StatefulSet was scaled down").await.is_ok()
        {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn drain(replica: &dyn Replica, within: Duration) -> Result<(), String> {
    // No other node could take the grants or the records.
    if replica.membership().read().iter().count() == 1 {
        return Ok(());
    }
    let request = ChangeRequest::Drain(replica.node(), Some(Span::of(within)));
    apply_until_accepted(replica, &request, "the pod is stopping").await?;
    loop {
        // If all pods stop at once, the last ones have no quorum to report to.
        change_membership::leader_view(replica).await.map_err(|error| error.to_string())?;
        match replica.membership().read().get(replica.node()).map(|own| &own.standing) {
            Some(NodeState::Draining(_)) => {}
            Some(NodeState::Drained { .. }) => return Ok(()),
            Some(NodeState::Serving) | None => return Err("the drain was cancelled".to_owned()),
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Retries for as long as there is a quorum, because the changes of pods that stop together conflict.
async fn apply_until_accepted(
    replica: &dyn Replica,
    request: &ChangeRequest,
    why: &str,
) -> Result<(), String> {
    let is_drain = matches!(request, ChangeRequest::Drain(..));
    let checks = if is_drain { SafetyChecks::Ignore } else { SafetyChecks::Obey };
    let by = Requester { actor: "kubernetes".to_owned(), reason: Some(why.to_owned()) };
    loop {
        change_membership::leader_view(replica).await.map_err(|error| error.to_string())?;
        if replica.membership().read().is_gone(replica.node()) {
            return Ok(());
        }
        match change_membership::apply(replica, request, by.clone(), checks).await {
            Ok(_) => return Ok(()),
            Err(reason) => tracing::debug!(reason, ?request, "the change is not accepted yet"),
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns whether Kubernetes will not start this pod again. With no replicas at all, or without the
/// StatefulSet, the cluster is only switched off and keeps its members.
async fn is_scaled_down(pod: &Pod) -> bool {
    // The first pod stays for any number of replicas.
    if pod.ordinal == 0 {
        return false;
    }
    let mut is_logged = false;
    loop {
        match quorate_kubernetes::desired_replicas(&pod.stateful_set).await {
            Ok(replicas) => return replicas.is_some_and(|replicas| (1..=pod.ordinal).contains(&replicas)),
            Err(_) if is_logged => {}
            Err(error) => tracing::warn!(error = format!("{error:#}"), "cannot read the StatefulSet yet"),
        }
        is_logged = true;
        sleep(POLL_INTERVAL).await;
    }
}
