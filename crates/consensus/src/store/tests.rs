//! Tests of the store: openraft's storage suite, durability across restarts and the detection of damage.

use super::*;
use crate::codec::{self, Kind};
use crate::command::Batch;
use crate::host::write_batching::{Change, Done};
use crate::host::{Disk, Host, Write};
use crate::metrics::Metrics;
use crate::raft_types::{self, Types};
use crate::store_error::StoreError;
use crate::trust::tests::ManualClock;
use openraft::EntryPayload;
use openraft::storage::{
    IOFlushed, RaftLogReader as _, RaftLogStorage as _, RaftLogStorageExt as _, RaftStateMachine as _,
};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::type_config::TypeConfigExt as _;
use quorate_domain::LogTime;
use quorate_membership::Levels;
use std::path::Path;
use std::sync::Arc;
use tempfile::TempDir;
use tokio::sync::watch;

fn metrics() -> Metrics {
    Metrics::register(&mut prometheus_client::registry::Registry::default(), ManualClock::at(0))
}

struct Fresh;

impl StoreBuilder<Types, LogStore, StateStore, TempDir> for Fresh {
    async fn build(&self) -> Result<(TempDir, LogStore, StateStore), openraft::StorageError<Types>> {
        let dir = TempDir::new().unwrap();
        let log = open(&dir.path().join("raft")).unwrap();
        let snapshots = Snapshots::open(disk(), &dir.path().join("snapshots")).unwrap();
        let state =
            StateStore::new(Arc::new(snapshots), watch::Sender::new(0), metrics().snapshot, Levels::OURS);
        Ok((dir, log, state))
    }
}

fn log_id(index: u64) -> raft_types::LogId {
    raft_types::LogId::new(raft_types::LeaderId { term: 1, node_id: 1 }, index)
}

fn entry(index: u64) -> raft_types::Entry {
    let batch = Batch { at: LogTime::from_millis(index), proposals: Vec::new().into() };
    raft_types::Entry { log_id: log_id(index), payload: EntryPayload::Normal(batch) }
}

fn entry_with(index: u64, command: crate::command::Command) -> raft_types::Entry {
    let proposals = vec![crate::command::Proposal { origin: None, command }].into();
    let batch = Batch { at: LogTime::from_millis(index), proposals };
    raft_types::Entry { log_id: log_id(index), payload: EntryPayload::Normal(batch) }
}

fn disk() -> Arc<dyn Disk> {
    Host::machine().disk
}

fn open(dir: &Path) -> Result<LogStore, StoreError> {
    LogStore::open(&*disk(), dir, metrics().log)
}

fn database(dir: &Path, purpose: &str) -> Database {
    Database::open(&*disk(), dir, purpose, &[LOG, META]).unwrap()
}

#[test]
fn the_store_keeps_openrafts_contract() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    runtime.block_on(Suite::test_all(Fresh)).unwrap();
}

#[tokio::test]
async fn entries_vote_and_marks_are_there_after_a_restart() {
    let dir = TempDir::new().unwrap();
    let vote = raft_types::Vote::new_committed(3, 2);
    {
        let mut log = open(dir.path()).unwrap();
        log.save_vote(&vote).await.unwrap();
        log.blocking_append((0..100).map(entry)).await.unwrap();
        log.save_committed(Some(log_id(80))).await.unwrap();
        log.truncate_after(Some(log_id(89))).await.unwrap();
        log.purge(log_id(9)).await.unwrap();
        log.close();
    }
    let mut log = open(dir.path()).unwrap();
    assert_eq!(log.read_vote().await.unwrap(), Some(vote));
    assert_eq!(log.read_committed().await.unwrap(), Some(log_id(80)));
    let state = log.get_log_state().await.unwrap();
    assert_eq!((state.last_purged_log_id, state.last_log_id), (Some(log_id(9)), Some(log_id(89))));
    let indices: Vec<u64> =
        log.try_get_log_entries(0..1_000).await.unwrap().iter().map(|entry| entry.log_id.index).collect();
    assert_eq!(indices, (10..90).collect::<Vec<_>>());
}

/// RocksDB drops only compacted files, and only those that lie wholly in the reclaimed range.
#[tokio::test]
async fn a_purge_keeps_a_compacted_file_that_ends_with_the_first_kept_entry() {
    for last in [100, 110] {
        let dir = TempDir::new().unwrap();
        let mut log = open(dir.path()).unwrap();
        log.blocking_append((0..=100).map(entry)).await.unwrap();
        log.compact().unwrap();
        for index in 101..=last {
            log.blocking_append([entry(index)]).await.unwrap();
        }
        log.purge(log_id(99)).await.unwrap();
        log.close();

        let mut log = open(dir.path()).unwrap();
        let kept = log.try_get_log_entries(..).await.unwrap();
        let indices: Vec<u64> = kept.iter().map(|entry| entry.log_id.index).collect();
        assert_eq!(indices, (100..=last).collect::<Vec<_>>());
    }
}

#[tokio::test]
async fn a_purge_frees_a_compacted_file_that_ends_with_the_last_purged_entry() {
    let dir = TempDir::new().unwrap();
    let data_files = || {
        let paths = disk().list(dir.path()).unwrap();
        paths.iter().filter(|path| path.extension().is_some_and(|extension| extension == "sst")).count()
    };
    let mut log = open(dir.path()).unwrap();
    log.blocking_append((0..=100).map(entry)).await.unwrap();
    log.compact().unwrap();
    let before = data_files();
    log.purge(log_id(100)).await.unwrap();
    log.close();
    assert_eq!(data_files(), before - 1);
}

#[tokio::test]
async fn one_read_is_bounded_by_bytes_but_never_empty() {
    let dir = TempDir::new().unwrap();
    let mut log = open(dir.path()).unwrap();
    let address = "x".repeat(300 << 10);
    let big = |index| {
        let new = quorate_membership::NewToken {
            token: quorate_membership::TokenId::new(index),
            digest: [0; 32],
            until: LogTime::default(),
            uses: 1,
            actor: address.clone(),
            root: quorate_membership::RootId::of(&[1]),
        };
        entry_with(index, crate::command::Command::Membership(quorate_membership::Command::CreateToken(new)))
    };
    log.blocking_append((0..10).map(big)).await.unwrap();
    assert_eq!(log.limited_get_log_entries(2, 10).await.unwrap().len(), 4);
    assert_eq!(log.try_get_log_entries(2..10).await.unwrap().len(), 8);
    log.close();
}

#[tokio::test]
async fn a_directory_in_use_is_refused_as_locked() {
    let dir = TempDir::new().unwrap();
    let _locked = open(dir.path()).unwrap();
    assert!(matches!(open(dir.path()), Err(StoreError::Locked { .. })));
}

#[test]
fn a_database_of_another_purpose_or_a_newer_format_is_refused() {
    let dir = TempDir::new().unwrap();
    drop(database(dir.path(), "journal"));
    assert!(matches!(open(dir.path()), Err(StoreError::Foreign { .. })));

    let dir = TempDir::new().unwrap();
    let database = database(dir.path(), "raft log");
    let value = codec::encode(Kind::Format, &(5_u64, "raft log".to_owned()));
    let newer = Write::Put { table: META, key: Keyspace::default().tag(0), value };
    database.write_synced(vec![newer]).unwrap();
    drop(database);
    assert!(matches!(open(dir.path()), Err(StoreError::Newer { found: 5, supported: 4, .. })));
}

#[tokio::test]
async fn the_format_is_raised_with_the_first_entry_that_older_releases_cannot_decode() {
    use quorate_catalog::{Actor, Apply, Change, Command, Expected};
    let dir = TempDir::new().unwrap();
    for (index, http1_only, format) in [(0, false, 1_u64), (1, true, 2), (2, false, 2)] {
        let spec = serde_json::json!({"name": "p", "base_url": "http://localhost", "http1_only": http1_only});
        let change =
            Change::PutProvider { expected: Expected::Any, spec: serde_json::from_value(spec).unwrap() };
        let apply =
            Apply { actor: Actor::Node(quorate_domain::NodeId::new(1)), reason: None, changes: vec![change] };
        let entry = entry_with(index, crate::command::Command::Catalog(Command::Apply(apply)));
        let mut log = open(dir.path()).unwrap();
        log.blocking_append([entry]).await.unwrap();
        drop(log);
        let stored =
            database(dir.path(), "raft log").get(META, &Keyspace::default().tag(0)).unwrap().unwrap();
        assert_eq!(codec::decode(Kind::Format, &stored), Ok((format, "raft log".to_owned())));
    }
}

#[tokio::test]
async fn a_gap_or_a_damaged_entry_refuses_to_open() {
    for damage in [None, Some(vec![0xD7, 1, 4, 0])] {
        let dir = TempDir::new().unwrap();
        let mut log = open(dir.path()).unwrap();
        log.blocking_append((0..10).map(entry)).await.unwrap();
        log.close();
        drop(log);
        let database = database(dir.path(), "raft log");
        let key = Keyspace::default().at(5);
        let write = match damage {
            Some(value) => Write::Put { table: LOG, key, value },
            None => Write::Delete { table: LOG, key },
        };
        database.write_synced(vec![write]).unwrap();
        drop(database);
        assert!(matches!(open(dir.path()), Err(StoreError::Corrupt { .. })));
    }
}

#[test]
fn a_damaged_snapshot_is_an_error_and_no_older_one_replaces_it() {
    let dir = TempDir::new().unwrap();
    let snapshots = Snapshots::open(disk(), dir.path()).unwrap();
    let state = crate::State::default();
    state.apply_blank(log_id(7));
    let (meta, frozen) = state.freeze();
    let path = snapshots.write(&meta, &frozen).unwrap().path;
    std::fs::write(dir.path().join("9.tmp"), "left over").unwrap();

    let reopened = Snapshots::open(disk(), dir.path()).unwrap();
    let (found, file) = reopened.current().unwrap().unwrap();
    assert_eq!(found, meta);
    assert_eq!(file.read().unwrap().1, frozen);
    assert!(!dir.path().join("9.tmp").exists());

    let mut bytes = std::fs::read(&path).unwrap();
    let last = bytes.len() - 1;
    bytes[last] ^= 0xFF;
    std::fs::write(&path, &bytes).unwrap();
    let damaged = Snapshots::open(disk(), dir.path()).unwrap().current().unwrap().unwrap().1;
    assert!(matches!(damaged.read(), Err(StoreError::Corrupt { .. })));
    bytes[10] ^= 0xFF;
    std::fs::write(&path, &bytes).unwrap();
    assert!(matches!(Snapshots::open(disk(), dir.path()), Err(StoreError::Corrupt { .. })));
}

#[tokio::test]
async fn after_a_failed_write_nothing_is_written_any_more() {
    let dir = TempDir::new().unwrap();
    let database = database(dir.path(), "raft log");
    let writer = Writer::start(&*disk(), "test", &database, metrics().log).unwrap();
    let put = |key: &str| {
        let (key, value) = (key.as_bytes().to_vec(), Vec::new());
        vec![Write::Put { table: META, key, value }]
    };
    writer.write(put("a")).await.unwrap();
    writer.fail("no space left on the test's disk");
    assert!(writer.write(put("b")).await.is_err());
    assert!(matches!(writer.check(), Err(StoreError::Stopped { .. })));
    let (signal, flushed) = Types::oneshot::<std::io::Result<()>>();
    let done =
        Done::Flushed { callback: IOFlushed::signal(signal), entries: 1, last: 1, durable: Arc::default() };
    let change = Change { writes: put("c"), done };
    assert!(writer.submit(change).await.is_err());
    assert!(flushed.await.is_err());
}

#[tokio::test]
async fn no_snapshot_is_started_without_enough_disk_space() {
    let dir = TempDir::new().unwrap();
    let snapshots = Arc::new(Snapshots::open(disk(), dir.path()).unwrap());
    let metrics = metrics().snapshot;
    let mut state = StateStore::new(snapshots, watch::Sender::new(0), metrics.clone(), Levels::OURS);
    assert!(state.try_create_snapshot_builder(false).await.is_some());
    // No disk has twice this much free space.
    metrics.bytes.set(i64::MAX);
    assert!(state.try_create_snapshot_builder(false).await.is_none());
}

#[tokio::test]
async fn each_snapshot_checks_the_ledger() {
    use openraft::RaftSnapshotBuilder as _;
    use quorate_domain::{Amount, Subject, Unit};
    use quorate_ledger::{AutoResolve, BudgetSpec, Command, Ledger, Reserve};

    const SPENT: u64 = 0x0102_0304_0506;
    let (subject, unit, limit) = (Subject::Team("a".parse().unwrap()), Unit::Tokens, Amount::new(2 * SPENT));
    let (kind, auto_resolve, reserve) = (quorate_ledger::Kind::Lifetime, AutoResolve::Never, Reserve::Bound);
    let spec = BudgetSpec { subject, unit, kind, limit, auto_resolve, reserve };
    let mut sound = Ledger::default();
    sound.apply(LogTime::from_millis(1), Command::PutBudgets(vec![(spec, Amount::new(SPENT))]));
    // The account stores the amount twice. Changing one copy unbalances it.
    let mut bytes = codec::encode(Kind::State, &sound).split_off(codec::HEADER_LEN);
    let first = bytes.windows(8).position(|found| found == SPENT.to_le_bytes()).unwrap();
    bytes[first] += 1;
    let unbalanced: Ledger = codec::decode_payload(Kind::State, &bytes).unwrap();

    let dir = TempDir::new().unwrap();
    let (snapshots, metrics) = (Arc::new(Snapshots::open(disk(), dir.path()).unwrap()), metrics().snapshot);
    let mut store = StateStore::new(snapshots, watch::Sender::new(0), metrics.clone(), Levels::OURS);
    for (index, ledger, is_broken) in [(1, sound.clone(), false), (2, unbalanced, true), (3, sound, false)] {
        store.state().apply_blank(log_id(index));
        *store.state().ledger.write() = ledger;
        store.get_snapshot_builder().await.build_snapshot().await.unwrap();
        let expected = is_broken.then_some("invariant I1 is broken: budget 1, window 0");
        assert_eq!(store.state().broken_invariant().as_deref(), expected);
        assert_eq!(metrics.invariant_broken.get(), i64::from(is_broken));
    }
}

#[test]
fn voters_wait_out_the_silence_of_a_winner_whose_sync_outlasts_its_lease() {
    for election_max in [375, 1_000, 1_875, 12_500].map(std::time::Duration::from_millis) {
        // The lease of one election timeout, and then `quorum_loss_probe_interval`.
        let silence = election_max * 5;
        for sync in [election_max, election_max * 3] {
            assert!(raft_log::election_wait(sync, election_max) > silence, "{sync:?} of {election_max:?}");
        }
    }
}
