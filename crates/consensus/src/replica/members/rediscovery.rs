//! Calls the seeds while most voters are silent: a handshake is enough for either side to hear where the other listens now
//! (transport/handshake.rs), and pulses tell the rest. docs/adr/0031-members-that-move.md.

use crate::replica::health::cluster_status;
use crate::replica::shared::Core;
use futures_util::future::join_all;
use quorate_membership::SILENT;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const EVERY: Duration = Duration::from_secs(1);

/// Runs until the replica stops.
pub(crate) async fn run(core: Arc<Core>) {
    let mut failing = BTreeSet::new();
    loop {
        tokio::time::sleep(EVERY).await;
        // The log of one that takes no part yet may be so old that it names nobody who is left.
        if *core.takes_part.borrow() && hears_most(&core) {
            failing.clear();
            continue;
        }
        let calls = core.seeds.iter().map(async |seed| (seed, core.links.meet(seed, None).await));
        for (seed, met) in join_all(calls).await {
            match met {
                Ok(_) => drop(failing.remove(seed)),
                // Told once each time, not at every attempt.
                Err(error) if failing.insert(seed) => {
                    tracing::warn!(seed, %error, "most voters are unreachable, and contacting a seed failed");
                }
                Err(_) => {}
            }
        }
    }
}

/// Whether a majority of the voters is heard. After a start the log still names the leader of before, who may lead no more.
fn hears_most(core: &Core) -> bool {
    let voters: Vec<_> = cluster_status::status(core).peers.into_iter().filter(|peer| peer.votes).collect();
    let is_heard = |silent| silent < SILENT;
    let heard = voters.iter().filter(|voter| voter.node == core.node || voter.silent.is_some_and(is_heard));
    2 * heard.count() > voters.len()
}
