//! Monitors free disk space, reports it, and truncates the log before the disk is full
//! (docs/adr/0027-machine-faults.md).

use super::disk_and_clock_health_of_nodes::Health;
use crate::host::{DiskSpace, run_blocking};
use crate::replica::shared_raft_handles::LocalNode;
use crate::replica::storage_handles::Storage;
use crate::store::snapshot_fits;
use openraft::async_runtime::watch::WatchReceiver as _;
use quorate_membership::{DiskPressure, DiskUse};
use std::sync::Arc;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(1);
/// The number of checks between truncations. A snapshot of a large state takes a while.
const TRUNCATE_EVERY_ROUNDS: u32 = 60;
/// The time limit for the snapshot, and again for the purge that follows it.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs until the replica stops.
pub(crate) async fn run(health: Arc<Health>, storage: Arc<Storage>) {
    let mut rounds_since_truncation = TRUNCATE_EVERY_ROUNDS;
    loop {
        match measure(&health, &storage).await {
            Some((fill, left))
                if fill >= DiskPressure::Scarce
                    && snapshot_fits(left, &health.local.metrics.snapshot)
                    && rounds_since_truncation >= TRUNCATE_EVERY_ROUNDS =>
            {
                rounds_since_truncation = 0;
                truncate_log(&health.local, &storage).await;
            }
            Some(_) | None => rounds_since_truncation = rounds_since_truncation.saturating_add(1),
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Measures the disk, and returns its fill level and free bytes.
async fn measure(health: &Health, storage: &Storage) -> Option<(DiskPressure, u64)> {
    let (disk, dir) = (storage.disk.clone(), storage.dir.clone());
    let space = run_blocking(&*storage.disk, move || disk.room(&dir)).await.and_then(|space| space);
    let (used_permille, left) = match space {
        Ok(space) => (space.used_permille(), space.left),
        Err(error) => {
            tracing::debug!(%error, "cannot read the disk's free space");
            return None;
        }
    };
    health.local.metrics.machine.disk_used.set(f64::from(used_permille) / 1_000.0);
    let mut stats = health.stats.lock();
    let before = stats.disk.map_or(DiskPressure::Ample, |disk| disk.fill);
    let fill = health.limits.fill(used_permille, left, before);
    stats.disk = Some(DiskUse { used_permille, fill });
    drop(stats);
    if fill != before {
        log_level_change(fill, used_permille / 10);
    }
    Some((fill, left))
}

fn log_level_change(fill: DiskPressure, used_percent: u16) {
    match fill {
        DiskPressure::Ample => tracing::info!(used_percent, "the disk has enough free space again"),
        DiskPressure::Filling => tracing::warn!(used_percent, "the disk is filling up; free some space"),
        DiskPressure::Scarce => {
            tracing::error!(used_percent, "the disk is nearly full: truncating the log; free some space");
        }
        DiskPressure::ReadOnly => {
            tracing::error!(
                used_percent,
                "the disk is almost full: admin changes are rejected; free some space"
            );
        }
    }
}

/// Takes a snapshot and frees the log entries that it covers. Returns whether all of them were freed.
pub(crate) async fn truncate_log(local: &LocalNode, storage: &Storage) -> bool {
    let applied = local.raft.metrics().borrow_watched().last_applied.map_or(0, |id| id.index);
    if local.raft.trigger().snapshot().await.is_err() {
        return false;
    }
    let wait = local.raft.wait(Some(SNAPSHOT_TIMEOUT));
    let taken = wait.metrics(
        |metrics| metrics.snapshot.is_some_and(|snapshot| snapshot.index >= applied),
        "a snapshot to free space",
    );
    if let Err(error) = taken.await {
        tracing::warn!(%error, "cannot take a snapshot to free space");
        return false;
    }
    if local.raft.trigger().purge_log(applied).await.is_err() {
        return false;
    }
    let purged = wait
        .metrics(|metrics| metrics.purged.is_some_and(|purged| purged.index >= applied), "log truncation");
    let purged = purged.await;
    if let Err(error) = &purged {
        tracing::info!(%error, "cannot truncate the log yet");
    }
    let log = storage.log.clone();
    match run_blocking(&*storage.disk, move || log.compact()).await {
        Ok(Ok(())) => {
            tracing::info!(applied, "truncated the log to free space");
            return purged.is_ok();
        }
        Ok(Err(error)) => tracing::warn!(%error, "cannot reclaim the log's disk space"),
        Err(error) => tracing::warn!(%error, "cannot reclaim the log's disk space"),
    }
    false
}

impl DiskSpace {
    /// Returns the used share of the space available to this process, in thousandths, rounded up.
    fn used_permille(self) -> u16 {
        let usable = self.used.saturating_add(self.left);
        let permille = u128::from(self.used) * 1_000;
        u16::try_from(permille.div_ceil(u128::from(usable.max(1)))).unwrap_or(1_000)
    }
}
