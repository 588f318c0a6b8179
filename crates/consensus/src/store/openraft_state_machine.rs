//! Implements openraft's state machine interface: applies entries, and builds and installs snapshots.

use super::{SnapshotFile, Snapshots};
use crate::host::run_blocking;
use crate::metrics::SnapshotMetrics;
use crate::raft_types::{self, Types};
use crate::replicated_state::{DeferredCopy, SnapshotState, State};
use crate::store_error::StoreError;
use futures_util::{Stream, StreamExt as _};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, RaftSnapshotBuilder, Snapshot};
use quorate_membership::Levels;
use std::io;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;

/// The free space needed for a snapshot of a small state, including the file system's overhead.
const SNAPSHOT_ROOM_MIN: u64 = 1 << 20;

/// openraft's snapshot type with this crate's parameters.
type RaftSnapshot = Snapshot<raft_types::LeaderId, raft_types::Membership, SnapshotFile>;

/// The replicated state and its snapshot directory.
#[derive(Clone, Debug)]
pub(crate) struct StateStore {
    state: Arc<State>,
    snapshots: Arc<Snapshots>,
    applied: watch::Sender<u64>,
    metrics: SnapshotMetrics,
    /// The format levels that this node supports.
    levels: Levels,
    /// The error that stopped the state machine, if any.
    apply_error: Arc<OnceLock<StoreError>>,
    /// This node's committed index. Set only if the other nodes have lost entries up to it.
    overruled: Arc<watch::Sender<Option<u64>>>,
}

/// A copy of the state that is about to be written to a snapshot file.
pub(crate) struct SnapshotBuilder {
    meta: raft_types::SnapshotMeta,
    state: Option<DeferredCopy>,
    store: StateStore,
}

impl StateStore {
    /// Creates an empty state, which publishes its applied index to `applied`.
    pub(crate) fn new(
        snapshots: Arc<Snapshots>,
        applied: watch::Sender<u64>,
        metrics: SnapshotMetrics,
        levels: Levels,
    ) -> Self {
        let (state, apply_error, overruled) = (Arc::default(), Arc::default(), Arc::default());
        Self { state, snapshots, applied, metrics, levels, apply_error, overruled }
    }

    /// Returns the slot for the error that stops the state machine. openraft passes on only that error's
    /// text.
    pub(crate) fn apply_error(&self) -> Arc<OnceLock<StoreError>> {
        self.apply_error.clone()
    }

    /// Returns the channel that reports a conflict between a leader's state and the entries applied here.
    pub(crate) fn overruled(&self) -> Arc<watch::Sender<Option<u64>>> {
        self.overruled.clone()
    }

    /// Returns the state, for readers.
    pub(crate) const fn state(&self) -> &Arc<State> {
        &self.state
    }

    /// Rejects an entry that a binary with this node's levels could not have decoded.
    fn check_level(&self, entry: &raft_types::Entry) -> Result<(), StoreError> {
        let EntryPayload::Normal(batch) = &entry.payload else { return Ok(()) };
        let found = batch.proposals.iter().map(|proposal| proposal.command.level()).max().unwrap_or(0);
        if found <= self.levels.max {
            return Ok(());
        }
        let (found, supported) = (u64::from(found), u64::from(self.levels.max));
        let error = StoreError::Newer { dir: self.snapshots.dir.clone(), found, supported };
        Err(self.apply_error.get_or_init(|| error).clone())
    }

    /// Returns whether the disk seems to have space for a snapshot. Assumes so if it cannot be measured.
    async fn has_space(&self) -> bool {
        let (disk, dir) = (self.snapshots.disk.clone(), self.snapshots.dir.clone());
        let space =
            run_blocking(&*self.snapshots.disk, move || disk.room(&dir)).await.and_then(|space| space);
        space.map_or(true, |space| snapshot_fits(space.left, &self.metrics))
    }

    /// Checks a snapshot that this node writes or loads. Call it on a blocking thread.
    fn check_invariants(&self, snapshot: &SnapshotState) {
        self.metrics.invariant_broken.set(i64::from(!self.state.check_invariants(snapshot)));
    }

    fn apply_one(&self, (entry, responder): EntryResponder<Types>) {
        let at = entry.log_id;
        let outcomes = self.state.apply_entry(entry);
        // Publish the index before responding, so that the caller finds its own write in the state.
        self.applied.send_replace(at.index);
        if let Some(responder) = responder {
            responder.send(outcomes);
        }
    }
}

/// Returns whether `left` bytes suffice for the next snapshot, judging by the last one. A failed snapshot
/// stops the node.
pub(crate) fn snapshot_fits(left: u64, metrics: &SnapshotMetrics) -> bool {
    let last = u64::try_from(metrics.bytes.get()).unwrap_or(0);
    left >= SNAPSHOT_ROOM_MIN.max(last.saturating_mul(2))
}

impl RaftSnapshotBuilder<Types> for SnapshotBuilder {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> Result<RaftSnapshot, io::Error> {
        let state =
            self.state.take().ok_or_else(|| io::Error::other("the snapshot draft was already written"))?;
        let (meta, store) = (self.meta.clone(), self.store.clone());
        let disk = store.snapshots.disk.clone();
        let written = run_blocking(&*disk, move || {
            let state = state();
            store.check_invariants(&state);
            store.snapshots.write(&meta, &state)
        });
        let stopped = |error: StoreError| StoreError::Stopped { cause: error.to_string() };
        let snapshot =
            written.await?.map_err(|error| self.store.apply_error.get_or_init(|| stopped(error)).clone())?;
        self.store.metrics.taken(snapshot.size, self.store.state.time());
        Ok(Snapshot { meta: self.meta.clone(), snapshot })
    }
}

impl RaftStateMachine<Types> for StateStore {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<raft_types::LogId>, raft_types::StoredMembership), io::Error> {
        Ok(self.state.progress())
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<Types>, io::Error>> + Unpin + Send,
    {
        while let Some(entry) = entries.next().await {
            let entry = entry?;
            self.check_level(&entry.0)?;
            self.apply_one(entry);
        }
        Ok(())
    }

    /// Declines while the disk is too full. The log keeps growing, and is truncated later.
    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<SnapshotBuilder> {
        if !force && !self.has_space().await {
            return None;
        }
        Some(self.get_snapshot_builder().await)
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        let (meta, state) = self.state.begin_copy();
        SnapshotBuilder { meta, state: Some(state), store: self.clone() }
    }

    async fn install_snapshot(
        &mut self,
        meta: &raft_types::SnapshotMeta,
        snapshot: SnapshotFile,
    ) -> Result<(), io::Error> {
        let (store, meta, disk) = (self.clone(), meta.clone(), self.snapshots.disk.clone());
        let installed = run_blocking(&*disk, move || {
            let (_, frozen) = snapshot.read()?;
            if let Some(applied) = store.state.conflict_with(&frozen) {
                store.overruled.send_replace(Some(applied));
                return Err(io::Error::other("the snapshot conflicts with committed entries"));
            }
            let kept = store.snapshots.adopt(&meta, &snapshot)?;
            store.check_invariants(&frozen);
            store.state.restore(&meta, frozen);
            store.applied.send_replace(meta.last_log_id.map_or(0, |id| id.index));
            store.metrics.taken(kept.size, store.state.time());
            Ok::<_, io::Error>(())
        });
        installed.await?
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<RaftSnapshot>, io::Error> {
        let current = self.snapshots.current()?;
        Ok(current.map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}
