//! A node whose directory was copied or moved takes no part at first: what it was copied from may only stand still, and vote again tomorrow.
//!
//! It takes part once a majority without it has written down its start; the other one finds none from then on. A node that has lost its disk's last
//! entries is let in the same way by Viewstamped Replication (Liskov and Cowling, *Viewstamped Replication Revisited*, 2012, §4.3).

use super::shared::Core;
use crate::transport::{HandshakeError, Lane, Request};
use crate::trust::Shown;
use futures_util::future::join_all;
use openraft::async_runtime::watch::WatchReceiver as _;
use quorate_domain::NodeId;
use quorate_membership::Introduction;
use std::sync::Arc;
use std::time::Duration;

/// Others that run write it down within a second.
const LONG: Duration = Duration::from_secs(10);
/// A node that runs answers within a few heartbeats.
const SOON: Duration = Duration::from_secs(1);

/// From now on this node votes and keeps entries for others.
pub(super) fn take_part(core: &Core) {
    if !core.takes_part.send_replace(true) {
        core.raft.runtime_config().elect(true);
        tracing::info!("this node now votes and stores entries: no other copy can act in its place");
    }
}

/// Until the others have let this node in it neither votes nor keeps entries for them. If it leads, a majority has done so.
pub(super) fn stand_back(core: &Core) {
    if !core.leads() && core.takes_part.send_replace(false) {
        core.raft.runtime_config().elect(false);
        tracing::warn!(
            "this node has stopped voting and storing entries: a leader reports that its disk lost entries"
        );
    }
}

/// Whether this node is a majority by itself, by its own log, which may be old.
pub(super) fn votes_alone(core: &Core) -> bool {
    let metrics = core.raft.metrics();
    let metrics = metrics.borrow_watched();
    metrics.membership_config.voter_ids().eq([core.node.get()])
}

/// Whether there is nobody whom it would have to ask: by its own log, which may be old, and by the seeds.
pub(super) async fn is_alone(core: &Core) -> bool {
    // A file that was written for all nodes names this one, too.
    let others = core.seeds.iter().filter(|seed| **seed != core.profile.peer_address);
    let calls = others.map(|seed| core.links.meet(seed, None));
    let is_nobody = |met: &Result<Option<Shown>, HandshakeError>| match met {
        Ok(shown) => shown.is_some_and(|shown| shown.boot == core.boot),
        // Also whoever does not take this node's certificate, which may be as old as its log.
        Err(error) => !error.is_from_somebody(),
    };
    votes_alone(core) && join_all(calls).await.iter().all(is_nobody)
}

/// Whether the start that the cluster knows of a node still answers at its address, and is another than this one. A copy asks that itself, but it may not
/// reach its original, or have asked while that stood still.
pub(super) async fn original_answers(core: &Core, told: &Introduction) -> bool {
    let known = {
        let members = core.state.membership.read();
        let other = members.get(told.node).filter(|known| known.boot != told.boot);
        other.map(|known| (known.boot, known.address().to_owned()))
    };
    let Some((boot, address)) = known else { return false };
    let met = tokio::time::timeout(SOON, core.links.meet(&address, Some(told.node))).await;
    matches!(met, Ok(Ok(Some(shown))) if shown.boot == boot)
}

/// Whether a majority answers without a node. Once it is written that it was started elsewhere nobody heeds the start before that, which may run and be needed.
pub(super) async fn can_do_without(core: &Core, node: NodeId) -> bool {
    let voters: Vec<NodeId> = {
        let metrics = core.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.voter_ids().map(NodeId::new).collect()
    };
    let answers = async |voter: NodeId| {
        let Some(link) = core.link(voter) else { return false };
        voter == core.node || link.ask(Lane::Control, &Request::Applied { index: 0 }, SOON).await.is_ok()
    };
    let others = voters.iter().filter(|voter| **voter != node).map(|voter| answers(*voter));
    2 * join_all(others).await.into_iter().filter(|answers| *answers).count() > voters.len()
}

/// Says what can be done about it, should it take long.
pub(super) async fn run(core: Arc<Core>) {
    let mut takes_part = core.takes_part.subscribe();
    let soon = tokio::time::timeout(LONG, takes_part.wait_for(|takes_part| *takes_part)).await;
    if soon.is_err() {
        tracing::warn!(
            "this node's data directory was copied or moved; it will not vote or store entries until a \
             majority of the other nodes has recorded its start. If they cannot return, this is the latest \
             copy and no other copy is running, run `quorate recover moved --data-dir DIR` and restart this \
             node"
        );
    }
}
