//! Confirms leadership with a majority, once for all lease renewals that are waiting (G3).
//!
//! A round starts after the requests that it serves, so its index covers everything committed before they
//! arrived. Rounds overlap, so a slow one delays no other. With two-second leases, the cluster needs at most
//! ten rounds a second, however many nodes it has.

use crate::replica::shared_raft_handles::LocalNode;
use futures_util::StreamExt as _;
use openraft::ReadPolicy;
use quorate_lease::RevocationBound;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// The channel on which a request receives its confirmed index. It is dropped if this node is not the leader.
pub(crate) type IndexReply = oneshot::Sender<u64>;

/// The capacity of the request queue: a few requests from each node of a large cluster.
pub(crate) const REQUESTS_MAX: usize = 1_024;

/// Runs until the replica stops.
pub(crate) async fn run(local: Arc<LocalNode>, bound: RevocationBound, queue: mpsc::Receiver<IndexReply>) {
    let batches = futures_util::stream::unfold((queue, Duration::ZERO), |(mut queue, pause)| async move {
        tokio::time::sleep(pause).await;
        let mut waiting = Vec::new();
        let is_open = queue.recv_many(&mut waiting, REQUESTS_MAX).await > 0;
        is_open.then(|| (waiting, (queue, bound.round_interval().into())))
    });
    batches.for_each_concurrent(None, |waiting| serve(&local, waiting)).await;
}

async fn serve(local: &LocalNode, waiting: Vec<IndexReply>) {
    let Some(index) = confirm(local).await else { return };
    for reply in waiting {
        // A requester that has timed out asks again.
        let _ = reply.send(index);
    }
}

/// Runs one round. It has a timeout, which limits the number of rounds in flight.
async fn confirm(local: &LocalNode) -> Option<u64> {
    let round = local.raft.get_read_linearizer(ReadPolicy::ReadIndex);
    let confirmed = tokio::time::timeout(local.timings.election_max, round).await.ok()?.ok()?;
    Some(confirmed.read_log_id().index())
}
