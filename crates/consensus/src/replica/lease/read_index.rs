//! The leader's rounds: a majority confirms that it still leads, for all who asked meanwhile.
//!
//! A round begins after the question came, so that its answer says what was committed at that moment or later. Many
//! nodes share one, and there is at most one at a time: leases of two seconds cost the cluster ten rounds a second, however
//! many nodes there are.

use crate::replica::local_node::LocalNode;
use openraft::ReadPolicy;
use quorate_domain::MonoTime;
use quorate_lease::RevocationBound;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Who wants to know up to which entry everything was committed. Dropped unanswered if this node does not lead.
pub(crate) type IndexReply = oneshot::Sender<u64>;

/// Askers that may wait: a few from every node of a large cluster.
pub(crate) const REQUESTS_MAX: usize = 1_024;

/// Runs until the replica stops.
pub(crate) async fn run(
    local: Arc<LocalNode>,
    bound: RevocationBound,
    mut requests: mpsc::Receiver<IndexReply>,
) {
    let pace = Duration::from(bound.pace());
    let mut started: Option<MonoTime> = None;
    while let Some(first) = requests.recv().await {
        if let Some(started) = started {
            tokio::time::sleep(pace.saturating_sub(local.clock.mono().since(started))).await;
        }
        started = Some(local.clock.mono());
        let mut waiting = vec![first];
        while let Ok(reply) = requests.try_recv() {
            waiting.push(reply);
        }
        let Some(index) = confirm(&local).await else { continue };
        for reply in waiting {
            // Whoever has given up asks again.
            let _ = reply.send(index);
        }
    }
}

/// A leader that no majority follows any more waits in vain, and must not keep those who ask it later.
async fn confirm(local: &LocalNode) -> Option<u64> {
    let round = local.raft.get_read_linearizer(ReadPolicy::ReadIndex);
    let confirmed = tokio::time::timeout(local.timings.election_max, round).await.ok()?.ok()?;
    Some(confirmed.read_log_id().index())
}
