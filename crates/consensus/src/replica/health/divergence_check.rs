//! Compares this node's applied-log digest with the voters', and stops the node if a majority differs (I9,
//! docs/adr/0015-history.md).

use super::disk_and_clock_health_of_nodes::Health;
use super::peer_digest_agreement::{self, Responses};
use crate::replica::lease::revocation_barrier::APPLY_TIMEOUT;
use crate::replica::shared_raft_handles::LocalNode;
use crate::replicated_state::{DIGEST_VERSION, Fingerprint};
use crate::transport::{Lane, Request, Response};
use futures_util::future::join_all;
use quorate_domain::NodeId;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The pause between comparisons, each of which costs one small request per voter.
const INTERVAL: Duration = Duration::from_secs(2);

/// Runs until a majority of the voters differs from this node. Returns this node's digest and those voters.
pub(crate) async fn run(health: Arc<Health>) -> (Fingerprint, BTreeSet<NodeId>) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        // A joining node knows the voters before it has applied anything, and then has no digest to compare.
        let Some(ours) = health.local.state.log_digest() else { continue };
        let voters = voters(&health);
        let responses = request_digests(&health.local, &voters, ours.applied).await;
        report(&health, &voters, ours, &responses);
        // Only this round's responses count. An old result of a node that has stopped says nothing about the
        // remaining nodes.
        let different = peer_digest_agreement::different(ours, &responses);
        if peer_digest_agreement::is_majority(&different, &voters) {
            return (ours, different);
        }
    }
}

fn voters(health: &Health) -> BTreeSet<NodeId> {
    let voters = health.peers().into_iter().filter(|peer| peer.votes);
    voters.map(|peer| peer.node).collect()
}

/// Collects the other voters' digests at `index`.
async fn request_digests(local: &LocalNode, voters: &BTreeSet<NodeId>, index: u64) -> Responses {
    let others = voters.iter().filter(|voter| **voter != local.id);
    let requests =
        others.map(|voter| async move { Some((*voter, request_digest(local, *voter, index).await?)) });
    join_all(requests).await.into_iter().flatten().collect()
}

async fn request_digest(local: &LocalNode, voter: NodeId, index: u64) -> Option<Fingerprint> {
    let query = Request::History { version: DIGEST_VERSION, index };
    let response = local.link(voter)?.request(Lane::Control, &query, APPLY_TIMEOUT * 2).await.ok()?;
    let Response::History(theirs) = response else { return None };
    theirs
}

fn report(health: &Health, voters: &BTreeSet<NodeId>, ours: Fingerprint, responses: &Responses) {
    let mut known = health.digests.borrow().clone();
    let before = known.differing();
    known.record(voters, ours, responses);
    let different = known.differing();
    health.digests.send_replace(known);
    let number = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
    health.local.metrics.raft.compared.set(number(responses.len()));
    health.local.metrics.raft.differing.set(number(different.len()));
    if !different.is_subset(&before) {
        let index = ours.applied;
        tracing::error!(
            index,
            ?different,
            "replicas differ: other nodes computed a different state from the same log"
        );
    }
}
