//! Compares this replica with the others, and stops it if most of them differ from it (I9, docs/adr/0015-history.md).

use super::node_health::Health;
use super::peer_digests::{self, Answers};
use crate::replica::lease::revocation_barrier::APPLY_PATIENCE;
use crate::replica::local_node::LocalNode;
use crate::state_machine::{Fingerprint, HISTORY_VERSION};
use crate::transport::{Lane, Request, Response};
use futures_util::future::join_all;
use quorate_domain::NodeId;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Between two comparisons: a small question to each voter.
const PAUSE: Duration = Duration::from_secs(2);

/// Runs until most voters are found to differ from this replica. Returns where, and who.
pub(crate) async fn run(health: Arc<Health>) -> (Fingerprint, BTreeSet<NodeId>) {
    loop {
        tokio::time::sleep(PAUSE).await;
        // Voters are known before anything is applied, as by a node that is being taken in. It has nothing to compare yet.
        let Some(ours) = health.local.state.history() else { continue };
        let voters = voters(&health);
        let answers = ask_all(&health.local, &voters, ours.applied).await;
        report(&health, &voters, ours, &answers);
        // By this comparison alone: what is remembered of a node that stopped says nothing about the others.
        let different = peer_digests::different(ours, &answers);
        if peer_digests::are_most(&different, &voters) {
            return (ours, different);
        }
    }
}

fn voters(health: &Health) -> BTreeSet<NodeId> {
    let voters = health.peers().into_iter().filter(|peer| peer.votes);
    voters.map(|peer| peer.node).collect()
}

/// What the others say that can tell.
async fn ask_all(local: &LocalNode, voters: &BTreeSet<NodeId>, index: u64) -> Answers {
    let others = voters.iter().filter(|voter| **voter != local.id);
    let asked = others.map(|voter| async move { Some((*voter, ask(local, *voter, index).await?)) });
    join_all(asked).await.into_iter().flatten().collect()
}

async fn ask(local: &LocalNode, voter: NodeId, index: u64) -> Option<Fingerprint> {
    let question = Request::History { version: HISTORY_VERSION, index };
    let answer = local.link(voter)?.ask(Lane::Control, &question, APPLY_PATIENCE * 2).await.ok()?;
    let Response::History(theirs) = answer else { return None };
    theirs
}

fn report(health: &Health, voters: &BTreeSet<NodeId>, ours: Fingerprint, answers: &Answers) {
    let mut known = health.compared.borrow().clone();
    let before = known.differing();
    known.note(voters, ours, answers);
    let different = known.differing();
    health.compared.send_replace(known);
    let number = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
    health.local.metrics.raft.compared.set(number(answers.len()));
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
