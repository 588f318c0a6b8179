//! Waits until a revocation has taken effect on every node (G3, I10).
//!
//! Each node syncs its log before it confirms, because after a restart it may serve `open` keys by that log alone.

use super::own_lease_and_peer_lease_bounds::LeaseState;
use crate::replica::shared_raft_handles::LocalNode;
use crate::store::LogStore;
use crate::transport::{Lane, Request, Response};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate_domain::{MonoTime, NodeId};
use quorate_lease::{RevocationStatus, RevocationWait};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long a node waits to apply an index that a peer asks about. A slightly lagging node catches up in this
/// time, and a slower one is simply asked again.
pub(crate) const APPLY_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause between requests to an unreachable node.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Waits until every other node has applied this node's current index or can no longer hold a lease without
/// it (G3). This includes processes that a later start of the same node has superseded.
///
/// The revocation must have been committed at or before `since`, and this node must have applied it.
pub(crate) async fn wait(
    local: &LocalNode,
    leases: &LeaseState,
    log: &LogStore,
    since: MonoTime,
) -> RevocationStatus {
    let index = *local.applied.borrow();
    let others = possible_lease_holders(local, leases);
    let nodes: BTreeSet<NodeId> = others.into_iter().chain([local.id]).collect();
    let mut acknowledgements: FuturesUnordered<_> =
        nodes.iter().map(|node| applied_by(local, log, *node, index)).collect();
    let mut withdrawal = RevocationWait::new(nodes, leases.longest(), since);
    loop {
        let now = local.clock.mono();
        let RevocationStatus::Open(due) = withdrawal.status(now) else { break };
        tokio::select! {
            Some(node) = acknowledgements.next() => withdrawal.acknowledged(node),
            () = tokio::time::sleep(due.since(now)) => {}
        }
    }
    record_departures(local, leases);
    if leases.superseded_may_hold_lease(local.clock.mono()) {
        // A superseded process cannot be asked, so its lease is waited out. Any later renewal covers the
        // revocation.
        let due = leases.longest().wait_end(since);
        tokio::time::sleep(due.since(local.clock.mono())).await;
    }
    withdrawal.status(local.clock.mono())
}

/// Returns the other nodes that may hold a lease: all that ever had an id, except those known to have left at
/// least one lease ago. This includes a joining node that is not yet in this node's view of Raft's
/// membership.
fn possible_lease_holders(local: &LocalNode, leases: &LeaseState) -> BTreeSet<NodeId> {
    let (current, gone) = local.current_and_departed();
    let mut all = leases.record_departed(&gone, local.clock.mono());
    all.extend(current);
    all.remove(&local.id);
    all
}

/// Records departures and restarts now, so that waiting out their leases begins before the next revocation.
pub(crate) fn record_departures(local: &LocalNode, leases: &LeaseState) {
    let now = local.clock.mono();
    leases.record_starts(local.registry.starts(), now);
    let (_, gone) = local.current_and_departed();
    // Only a revocation needs the result.
    let _may_hold_lease = leases.record_departed(&gone, now);
}

/// Returns `node` once it confirms that it has applied `index`.
async fn applied_by(local: &LocalNode, log: &LogStore, node: NodeId, index: u64) -> NodeId {
    loop {
        let request = Request::Applied { index };
        if node == local.id {
            if log.sync().await.is_ok() {
                return node;
            }
        } else if let Some(link) = local.link(node)
            && let Ok(Response::Applied) = link.request(Lane::Control, &request, APPLY_TIMEOUT * 2).await
        {
            return node;
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}
