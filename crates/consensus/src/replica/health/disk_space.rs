//! Looks how much room is left on the disk, says so, and makes some before there is none
//! (docs/adr/0027-machine-faults.md).

use super::node_health::Health;
use crate::host::{Room, run_blocking};
use crate::replica::local_node::LocalNode;
use crate::replica::storage_handles::Storage;
use crate::store::takes_a_snapshot;
use openraft::async_runtime::watch::WatchReceiver as _;
use quorate_membership::{DiskUse, Fill};
use std::sync::Arc;
use std::time::Duration;

const EVERY: Duration = Duration::from_secs(1);
/// Between two attempts to make room: a snapshot of a large state takes a while.
const MAKE_ROOM_EVERY: u32 = 60;
/// For the snapshot, before what it holds goes from the log.
const SNAPSHOT_PATIENCE: Duration = Duration::from_secs(30);

/// Runs until the replica stops.
pub(crate) async fn run(health: Arc<Health>, storage: Arc<Storage>) {
    let mut rounds_since_made = MAKE_ROOM_EVERY;
    loop {
        match look(&health, &storage).await {
            Some((fill, left))
                if fill >= Fill::Scarce
                    && takes_a_snapshot(left, &health.local.metrics.snapshot)
                    && rounds_since_made >= MAKE_ROOM_EVERY =>
            {
                rounds_since_made = 0;
                make_room(&health.local, &storage).await;
            }
            Some(_) | None => rounds_since_made = rounds_since_made.saturating_add(1),
        }
        tokio::time::sleep(EVERY).await;
    }
}

/// How full the disk is, and how many bytes are left.
async fn look(health: &Health, storage: &Storage) -> Option<(Fill, u64)> {
    let (disk, dir) = (storage.disk.clone(), storage.dir.clone());
    let room = run_blocking(&*storage.disk, move || disk.room(&dir)).await.and_then(|room| room);
    let (used_permille, left) = match room {
        Ok(room) => (room.used_permille(), room.left),
        Err(error) => {
            tracing::debug!(%error, "cannot read the disk's free space");
            return None;
        }
    };
    health.local.metrics.machine.disk_used.set(f64::from(used_permille) / 1_000.0);
    let mut vitals = health.vitals.lock();
    let before = vitals.disk.map_or(Fill::Ample, |disk| disk.fill);
    let fill = health.limits.fill(used_permille, left, before);
    vitals.disk = Some(DiskUse { used_permille, fill });
    drop(vitals);
    if fill != before {
        tell(fill, used_permille / 10);
    }
    Some((fill, left))
}

fn tell(fill: Fill, used_percent: u16) {
    match fill {
        Fill::Ample => tracing::info!(used_percent, "the disk has enough free space again"),
        Fill::Filling => tracing::warn!(used_percent, "the disk is filling up; free some space"),
        Fill::Scarce => {
            tracing::error!(used_percent, "the disk is nearly full: truncating the log; free some space");
        }
        Fill::ReadOnly => {
            tracing::error!(
                used_percent,
                "the disk is almost full: admin changes are rejected; free some space"
            );
        }
    }
}

/// Takes a snapshot and gives back what the log took until then. Returns whether all of it is gone.
pub(crate) async fn make_room(local: &LocalNode, storage: &Storage) -> bool {
    let applied = local.raft.metrics().borrow_watched().last_applied.map_or(0, |id| id.index);
    if local.raft.trigger().snapshot().await.is_err() {
        return false;
    }
    let wait = local.raft.wait(Some(SNAPSHOT_PATIENCE));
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

impl Room {
    /// How much is used of what this process could use, in thousandths, rounded up.
    fn used_permille(self) -> u16 {
        let usable = self.used.saturating_add(self.left);
        let permille = u128::from(self.used) * 1_000;
        u16::try_from(permille.div_ceil(u128::from(usable.max(1)))).unwrap_or(1_000)
    }
}
