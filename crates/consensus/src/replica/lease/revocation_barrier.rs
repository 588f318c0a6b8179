//! Waits until what was withdrawn, as by the revocation of a key, is withdrawn on every node.

use super::lease_state::LeaseState;
use crate::replica::local_node::LocalNode;
use crate::transport::{Lane, Request, Response};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate_domain::{MonoTime, NodeId};
use quorate_lease::{Standing, Withdrawal};
use std::collections::BTreeSet;
use std::time::Duration;

/// A node that is a little behind has caught up by then; one that is asked again later lost nothing.
pub(crate) const APPLY_TIMEOUT: Duration = Duration::from_secs(1);
/// Between two questions to a node that cannot be reached.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Waits until every member has applied what this node has, or can be fresh no longer without it; also those starts of members that others have taken the
/// place of. What is withdrawn was committed at `since` or before, and this node has applied it.
pub(crate) async fn wait(local: &LocalNode, leases: &LeaseState, since: MonoTime) -> Standing {
    let index = *local.applied.borrow();
    let others = possible_lease_holders(local, leases);
    let mut acknowledgements: FuturesUnordered<_> =
        others.iter().map(|node| applied_by(local, *node, index)).collect();
    let mut withdrawal = Withdrawal::new(others.clone(), leases.longest(), since);
    loop {
        let now = local.clock.mono();
        let Standing::Open(due) = withdrawal.standing(now) else { break };
        tokio::select! {
            Some(node) = acknowledgements.next() => withdrawal.acknowledged(node),
            () = tokio::time::sleep(due.since(now)) => {}
        }
    }
    record_departures(local, leases);
    if leases.superseded_may_hold_lease(local.clock.mono()) {
        // Whoever renews its lease from now on knows of the withdrawal.
        let due = leases.longest().waited_out(since);
        tokio::time::sleep(due.since(local.clock.mono())).await;
    }
    withdrawal.standing(local.clock.mono())
}

/// All nodes but this one that may be fresh by what they know: whoever was ever given an id, but for those that this node
/// has known to be gone for as long as a lease lasts. A node that is being taken in belongs to them, though this node may
/// not see it among the members yet.
fn possible_lease_holders(local: &LocalNode, leases: &LeaseState) -> BTreeSet<NodeId> {
    let (current, gone) = local.current_and_departed();
    let mut all = leases.record_departed(&gone, local.clock.mono());
    all.extend(current);
    all.remove(&local.id);
    all
}

/// Looks who has left, and who was started anew, so that it counts from now on, not only from the next withdrawal on.
pub(crate) fn record_departures(local: &LocalNode, leases: &LeaseState) {
    let now = local.clock.mono();
    leases.record_starts(local.registry.starts(), now);
    let (_, gone) = local.current_and_departed();
    // Who may still be fresh of them is asked when something is withdrawn.
    let _may_hold_lease = leases.record_departed(&gone, now);
}

/// Resolves once the node says that it has applied the log up to there.
async fn applied_by(local: &LocalNode, node: NodeId, index: u64) -> NodeId {
    loop {
        let response = match local.link(node) {
            Some(link) => {
                link.request(Lane::Control, &Request::Applied { index }, APPLY_TIMEOUT * 2).await.ok()
            }
            None => None,
        };
        if let Some(Response::Applied) = response {
            return node;
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}
