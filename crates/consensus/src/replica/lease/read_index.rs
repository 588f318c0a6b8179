//! Confirms leadership with a majority, once for all lease renewals that are waiting (G3).
//!
//! A round starts after the requests that it serves, so its index covers everything committed before they
//! arrived. Only one round runs at a time. With two-second leases, the cluster needs at most ten rounds a
//! second, however many nodes it has.

use crate::replica::shared_raft_handles::LocalNode;
use openraft::ReadPolicy;
use quorate_domain::MonoTime;
use quorate_lease::RevocationBound;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// The channel on which a request receives its confirmed index. It is dropped if this node is not the leader.
pub(crate) type IndexReply = oneshot::Sender<u64>;

/// The capacity of the request queue: a few requests from each node of a large cluster.
pub(crate) const REQUESTS_MAX: usize = 1_024;

/// Runs until the replica stops.
pub(crate) async fn run(
    local: Arc<LocalNode>,
    bound: RevocationBound,
    mut queue: mpsc::Receiver<IndexReply>,
) {
    let pace = Duration::from(bound.round_interval());
    let mut started: Option<MonoTime> = None;
    while let Some(first) = queue.recv().await {
        if let Some(started) = started {
            tokio::time::sleep(pace.saturating_sub(local.clock.mono().since(started))).await;
        }
        started = Some(local.clock.mono());
        let mut waiting = vec![first];
        while let Ok(reply) = queue.try_recv() {
            waiting.push(reply);
        }
        let Some(index) = confirm(&local).await else { continue };
        for reply in waiting {
            // A requester that has timed out asks again.
            let _ = reply.send(index);
        }
    }
}

/// Runs one round. It has a timeout, because a leader without a majority would wait forever and block later
/// requests.
async fn confirm(local: &LocalNode) -> Option<u64> {
    let round = local.raft.get_read_linearizer(ReadPolicy::ReadIndex);
    let confirmed = tokio::time::timeout(local.timings.election_max, round).await.ok()?.ok()?;
    Some(confirmed.read_log_id().index())
}
