//! Contacts the seeds while no majority of the voters is reachable (docs/adr/0031-members-that-move.md).
//!
//! A handshake gives each side the other's current address (`transport/handshake.rs`). The health polls then
//! spread the remaining addresses.

use crate::replica::copied_data_dir_quarantine::Quarantine;
use crate::replica::health::disk_and_clock_health_of_nodes::Health;
use futures_util::future::join_all;
use quorate_membership::UNREACHABLE_AFTER;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until the replica stops.
pub(crate) async fn run(health: Arc<Health>, quarantine: Arc<Quarantine>, seeds: Vec<String>) {
    let mut failing = BTreeSet::new();
    loop {
        tokio::time::sleep(INTERVAL).await;
        // A quarantined node always tries the seeds, because its log may be too old to name any current
        // member.
        if quarantine.takes_part() && majority_is_reachable(&health) {
            failing.clear();
            continue;
        }
        let probes = seeds.iter().map(async |seed| (seed, health.local.links.probe(seed, None).await));
        for (seed, probed) in join_all(probes).await {
            match probed {
                Ok(_) => drop(failing.remove(seed)),
                // Log only the first of consecutive failures.
                Err(error) if failing.insert(seed) => {
                    tracing::warn!(seed, %error, "most voters are unreachable, and contacting a seed failed");
                }
                Err(_) => {}
            }
        }
    }
}

/// Returns whether a majority of the voters has responded recently. A known leader is no evidence of that:
/// after a restart, the log still names the previous one.
fn majority_is_reachable(health: &Health) -> bool {
    let voters: Vec<_> = health.peers().into_iter().filter(|peer| peer.votes).collect();
    let is_recent = |silent| silent < UNREACHABLE_AFTER;
    let reachable =
        voters.iter().filter(|voter| voter.node == health.local.id || voter.silent.is_some_and(is_recent));
    2 * reachable.count() > voters.len()
}
