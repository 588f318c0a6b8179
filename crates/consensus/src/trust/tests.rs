//! Tests of certificates, the keyring and the peer registry, and fixtures that other tests share.

use super::*;
use crate::host::Host;
use crate::metrics::Metrics;
use crate::replicated_state::State;
use crate::store::LogStore;
use crate::store::track_node_restarts_in_log::tests::started;
use openraft::storage::{RaftLogStorage as _, RaftLogStorageExt as _};
use prometheus_client::registry::Registry;
use quorate_domain::{BootId, Clock, ClusterId, LogTime, MonoTime, NodeId, Span};
use quorate_membership::{IdentityMismatch, Levels, PeerIdentity, Profile, Root, RootId, StorageId};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tempfile::TempDir;

/// A wall clock that tests set by hand.
pub(crate) struct ManualClock(AtomicU64);

impl ManualClock {
    pub(crate) fn at(millis: u64) -> Arc<Self> {
        Arc::new(Self(AtomicU64::new(millis)))
    }

    pub(crate) fn set(&self, millis: u64) {
        self.0.store(millis, Ordering::Release);
    }
}

impl Clock for ManualClock {
    fn mono(&self) -> MonoTime {
        MonoTime::default()
    }

    fn wall(&self) -> LogTime {
        LogTime::from_millis(self.0.load(Ordering::Acquire))
    }
}

pub(crate) const NOW: u64 = 1_800_000_000_000;
pub(crate) const DAY: u64 = 24 * 60 * 60 * 1_000;

/// Returns the profile of an unnamed node that listens at `address`.
pub(crate) fn profile_at(address: &str) -> Profile {
    let (peer_address, admin_address, release) = (address.to_owned(), String::new(), String::new());
    Profile { name: None, zone: None, peer_address, admin_address, release, levels: Levels::OURS }
}

pub(crate) fn root_of(cluster: u64) -> Root {
    root(ClusterId::new(cluster), &generate_key().unwrap(), LogTime::from_millis(NOW)).unwrap()
}

/// Returns a node's key material, valid for ten days.
pub(crate) fn key_material(root: &Root, cluster: u64, node: u64) -> KeyMaterial {
    let since = LogTime::from_millis(NOW);
    let lifetime = Lifetime { since, until: since.plus(Span::from_millis(10 * DAY)) };
    KeyMaterial::issue(root, (ClusterId::new(cluster), NodeId::new(node)), generate_key().unwrap(), lifetime)
        .unwrap()
}

/// Returns the keyring and registry that a member needs for a handshake.
pub(crate) fn member(
    dir: &Path,
    clock: Arc<dyn Clock>,
    keys: KeyMaterial,
    (cluster, node, address): (u64, u64, &str),
) -> (Arc<Keyring>, Arc<PeerRegistry>) {
    let disk = Host::machine().disk;
    let keyring = Keyring::create(keys, (&disk, dir, &clock)).unwrap();
    let metrics = Metrics::register(&mut Registry::default(), clock);
    let log = LogStore::open(&*disk, &dir.join("raft"), metrics.log).unwrap();
    let identity = LocalIdentity {
        cluster: ClusterId::new(cluster),
        lineage: 1,
        node: NodeId::new(node),
        storage: StorageId::new(node),
        starts: 1,
        boot: BootId::new(node),
        levels: Levels::OURS,
    };
    let registry = PeerRegistry::new(identity, address.to_owned(), Arc::new(State::default()), log);
    (Arc::new(keyring), Arc::new(registry))
}

#[test]
fn a_peers_own_address_precedes_a_reported_one_and_the_logged_one() {
    let dir = TempDir::new().unwrap();
    let (_, registry) =
        member(dir.path(), ManualClock::at(NOW), key_material(&root_of(9), 9, 3), (9, 3, "a:1"));
    let reported = |node, starts, address: &str| PeerAddress {
        node: NodeId::new(node),
        starts,
        address: address.to_owned(),
    };
    let members = [1, 2, 3].map(NodeId::new).into();
    let found = || [0, 1, 2].map(|failures| registry.find(NodeId::new(2), "logged:1", failures));
    assert_eq!(found(), ["logged:1"; 3]);
    registry
        .record_reported_addresses(vec![reported(2, 9, "heard:1"), reported(7, 1, "stranger:1")], &members);
    assert_eq!(found(), ["heard:1", "logged:1", "heard:1"], "no address is given up");
    assert_eq!(registry.peer_addresses(), [reported(2, 9, "heard:1")], "non-members are dropped");
    registry.record_address(reported(2, 5, "own:1"));
    assert_eq!(found()[0], "own:1", "the peer's own address wins");
    registry.record_reported_addresses(vec![reported(2, 5, "late:1")], &members);
    assert_eq!(found()[0], "own:1", "a report of the same start changes nothing");
}

#[tokio::test]
async fn a_start_is_superseded_as_soon_as_the_log_contains_a_later_one() {
    let dir = TempDir::new().unwrap();
    let (_, registry) =
        member(dir.path(), ManualClock::at(NOW), key_material(&root_of(9), 9, 2), (9, 2, "a:1"));
    let superseded = |starts, boot| {
        let card = PeerIdentity { node: NodeId::new(3), starts, boot: BootId::new(boot), ..registry.card() };
        registry.is_superseded(PeerBoot::from(&card))
    };
    assert!(!superseded(5, 50));
    let mut log = registry.log().clone();
    log.blocking_append([started(1, (6, 60))]).await.unwrap();
    assert!(superseded(5, 50), "an uncommitted entry counts");
    assert!(superseded(6, 61), "another copy");
    assert!(!superseded(6, 60) && !superseded(7, 70));
    let leading = |term, node_id| {
        let mut peer = PeerBoot::from(&PeerIdentity { node: NodeId::new(3), starts: 5, ..registry.card() });
        peer.leader_id = Some(crate::raft_types::LeaderId { term, node_id });
        registry.is_superseded(peer)
    };
    assert!(leading(0, 3) && leading(1, 1));
    assert!(!leading(2, 3), "it was elected since, by a majority that does not have the entry");
    log.truncate_after(None).await.unwrap();
    assert!(!superseded(5, 50), "the entry was truncated");
    log.close();
}

#[test]
fn a_certificate_is_that_of_one_node_of_one_cluster() {
    let keys = key_material(&root_of(9), 9, 3);
    let is = |cluster, node| is_certificate_of(&keys.certificate, ClusterId::new(cluster), NodeId::new(node));
    assert!(is(9, 3));
    assert!(!is(9, 2) && !is(9, 33) && !is(8, 3));
    assert!(!is_certificate_of(b"", ClusterId::new(9), NodeId::new(3)));
    assert_eq!(keys.issued_by(), RootId::of(&keys.issuer));
}

#[test]
fn a_keyring_is_read_back_as_it_was_kept() {
    let dir = TempDir::new().unwrap();
    let (disk, clock) = (Host::machine().disk, ManualClock::at(NOW) as Arc<dyn Clock>);
    assert!(Keyring::load(&disk, dir.path(), &clock).unwrap().is_none());
    let first = key_material(&root_of(9), 9, 3);
    let keyring = Keyring::create(first.clone(), (&disk, dir.path(), &clock)).unwrap();
    assert_eq!(keyring.keys(), first);
    let second = key_material(&root_of(9), 9, 3);
    let changes = keyring.changes();
    keyring.replace(second.clone()).unwrap();
    assert!(changes.has_changed().unwrap());
    let again = Keyring::load(&disk, dir.path(), &clock).unwrap().unwrap();
    assert_eq!(again.keys(), second);
    assert!(!format!("{:?}", again.keys()).contains(&format!("{:?}", second.key.expose())));
}

#[test]
fn a_key_that_does_not_fit_its_certificate_is_found_when_it_is_read() {
    let dir = TempDir::new().unwrap();
    let (disk, clock) = (Host::machine().disk, ManualClock::at(NOW) as Arc<dyn Clock>);
    let wrong = KeyMaterial { key: generate_key().unwrap(), ..key_material(&root_of(9), 9, 3) };
    assert!(Keyring::create(wrong, (&disk, dir.path(), &clock)).is_err());
}

#[test]
fn a_node_that_joined_a_recovered_cluster_is_of_its_lineage_before_its_replica_knows() {
    let dir = TempDir::new().unwrap();
    let clock = ManualClock::at(NOW) as Arc<dyn Clock>;
    let (_, registry) = member(dir.path(), clock, key_material(&root_of(9), 9, 3), (9, 3, "a:1"));
    let older = registry.card();
    let identity = LocalIdentity { lineage: 2, ..registry.identity };
    drop(registry);
    let metrics = Metrics::register(&mut Registry::default(), ManualClock::at(NOW));
    let log = LogStore::open(&*Host::machine().disk, &dir.path().join("raft"), metrics.log).unwrap();
    let registry = PeerRegistry::new(identity, "a:1".to_owned(), Arc::new(State::default()), log);
    assert_eq!((older.lineage, registry.card().lineage), (1, 2));
    let stored = registry.stored_indexes();
    assert_eq!(
        registry.check_peer(&older, &stored),
        Err(IdentityMismatch::Lineage { expected: 1, actual: 2 })
    );
    assert_eq!(registry.check_peer(&registry.card(), &stored), Ok(()));
}
