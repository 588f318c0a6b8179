//! Waits until what was withdrawn, as by the revocation of a key, is withdrawn on every node.

use super::lease_state::Freshness;
use crate::replica::local_node::LocalNode;
use crate::transport::{Lane, Request, Response};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate_domain::{MonoTime, NodeId};
use quorate_lease::{Standing, Withdrawal};
use std::collections::BTreeSet;
use std::time::Duration;

/// A node that is a little behind has caught up by then; one that is asked again later lost nothing.
pub(crate) const APPLY_PATIENCE: Duration = Duration::from_secs(1);
/// Between two questions to a node that cannot be reached.
const PAUSE: Duration = Duration::from_millis(50);

/// Waits until every member has applied what this node has, or can be fresh no longer without it; also those starts of members that others have taken the
/// place of. What is withdrawn was committed at `since` or before, and this node has applied it.
pub(crate) async fn everywhere(local: &LocalNode, freshness: &Freshness, since: MonoTime) -> Standing {
    let index = *local.applied.borrow();
    let others = maybe_fresh(local, freshness);
    let mut asked: FuturesUnordered<_> = others.iter().map(|node| applied_by(local, *node, index)).collect();
    let mut withdrawal = Withdrawal::new(others.clone(), freshness.longest(), since);
    loop {
        let now = local.clock.mono();
        let Standing::Open(due) = withdrawal.standing(now) else { break };
        tokio::select! {
            Some(node) = asked.next() => withdrawal.acknowledged(node),
            () = tokio::time::sleep(due.since(now)) => {}
        }
    }
    note_departures(local, freshness);
    if freshness.may_be_replaced(local.clock.mono()) {
        // Whoever renews its lease from now on knows of the withdrawal.
        let due = freshness.longest().waited_out(since);
        tokio::time::sleep(due.since(local.clock.mono())).await;
    }
    withdrawal.standing(local.clock.mono())
}

/// All nodes but this one that may be fresh by what they know: whoever was ever given an id, but for those that this node
/// has known to be gone for as long as a lease lasts. A node that is being taken in belongs to them, though this node may
/// not see it among the members yet.
fn maybe_fresh(local: &LocalNode, freshness: &Freshness) -> BTreeSet<NodeId> {
    let (here, gone) = local.here_and_gone();
    let mut all = freshness.departed(&gone, local.clock.mono());
    all.extend(here);
    all.remove(&local.id);
    all
}

/// Looks who has left, and who was started anew, so that it counts from now on, not only from the next withdrawal on.
pub(crate) fn note_departures(local: &LocalNode, freshness: &Freshness) {
    let now = local.clock.mono();
    freshness.note_starts(local.register.starts(), now);
    let (_, gone) = local.here_and_gone();
    // Who may still be fresh of them is asked when something is withdrawn.
    let _still_fresh = freshness.departed(&gone, now);
}

/// Resolves once the node says that it has applied the log up to there.
async fn applied_by(local: &LocalNode, node: NodeId, index: u64) -> NodeId {
    loop {
        let answer = match local.link(node) {
            Some(link) => link.ask(Lane::Control, &Request::Applied { index }, APPLY_PATIENCE * 2).await.ok(),
            None => None,
        };
        if let Some(Response::Applied) = answer {
            return node;
        }
        tokio::time::sleep(PAUSE).await;
    }
}
