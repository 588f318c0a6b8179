//! What is signed is believed, by whom it should be and by nobody else.

use super::*;
use crate::host::Host;
use crate::metrics::Metrics;
use crate::state_machine::State;
use crate::store::LogStore;
use crate::store::node_starts::tests::started;
use openraft::storage::{RaftLogStorage as _, RaftLogStorageExt as _};
use prometheus_client::registry::Registry;
use quorate_domain::{BootId, Clock, ClusterId, LogTime, MonoTime, NodeId, Span};
use quorate_membership::{Card, Levels, Mismatch, Profile, Root, RootId, StorageId};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tempfile::TempDir;

/// A clock that shows what it is told to.
pub(crate) struct Hand(AtomicU64);

impl Hand {
    pub(crate) fn at(millis: u64) -> Arc<Self> {
        Arc::new(Self(AtomicU64::new(millis)))
    }

    pub(crate) fn set(&self, millis: u64) {
        self.0.store(millis, Ordering::Release);
    }
}

impl Clock for Hand {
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
    root(ClusterId::new(cluster), &draw().unwrap(), LogTime::from_millis(NOW)).unwrap()
}

/// A certificate of a node that is good for ten days.
pub(crate) fn held(root: &Root, cluster: u64, node: u64) -> Held {
    let since = LogTime::from_millis(NOW);
    let life = Lifetime { since, until: since.plus(Span::from_millis(10 * DAY)) };
    Held::issue(root, (ClusterId::new(cluster), NodeId::new(node)), draw().unwrap(), life).unwrap()
}

/// What a member has at a handshake.
pub(crate) fn member(
    dir: &Path,
    clock: Arc<dyn Clock>,
    held: Held,
    (cluster, node, address): (u64, u64, &str),
) -> (Arc<Keyring>, Arc<Register>) {
    let disk = Host::machine().disk;
    let keyring = Keyring::create(held, (&disk, dir, &clock)).unwrap();
    let metrics = Metrics::register(&mut Registry::default(), clock);
    let log = LogStore::open(&*disk, &dir.join("raft"), metrics.log).unwrap();
    let myself = Myself {
        cluster: ClusterId::new(cluster),
        lineage: 1,
        node: NodeId::new(node),
        storage: StorageId::new(node),
        starts: 1,
        boot: BootId::new(node),
        levels: Levels::OURS,
    };
    let register = Register::new(myself, address.to_owned(), Arc::new(State::default()), log);
    (Arc::new(keyring), Arc::new(register))
}

#[test]
fn a_node_is_looked_for_where_it_says_then_where_others_heard_of_it_then_where_it_was() {
    let dir = TempDir::new().unwrap();
    let (_, register) = member(dir.path(), Hand::at(NOW), held(&root_of(9), 9, 3), (9, 3, "a:1"));
    let said = |node, starts, address: &str| Whereabouts {
        node: NodeId::new(node),
        starts,
        address: address.to_owned(),
    };
    let members = [1, 2, 3].map(NodeId::new).into();
    let found = || [0, 1, 2].map(|in_vain| register.find(NodeId::new(2), "logged:1", in_vain));
    assert_eq!(found(), ["logged:1"; 3]);
    register.note_hearsay(vec![said(2, 9, "heard:1"), said(7, 1, "stranger:1")], &members);
    assert_eq!(found(), ["heard:1", "logged:1", "heard:1"], "no address is given up");
    assert_eq!(register.whereabouts(), [said(2, 9, "heard:1")], "who is no member is forgotten");
    register.note(said(2, 5, "own:1"));
    assert_eq!(found()[0], "own:1", "who listens there knows best");
    register.note_hearsay(vec![said(2, 5, "late:1")], &members);
    assert_eq!(found()[0], "own:1", "it was heard before");
}

#[tokio::test]
async fn a_start_is_replaced_as_soon_as_the_log_tells_of_a_later_one() {
    let dir = TempDir::new().unwrap();
    let (_, register) = member(dir.path(), Hand::at(NOW), held(&root_of(9), 9, 2), (9, 2, "a:1"));
    let shown = |starts, boot| {
        let card = Card { node: NodeId::new(3), starts, boot: BootId::new(boot), ..register.card() };
        register.is_replaced(Shown::from(&card))
    };
    assert!(!shown(5, 50));
    let mut log = register.log().clone();
    log.blocking_append([started(1, (6, 60))]).await.unwrap();
    assert!(shown(5, 50), "nobody has said yet that the entry is committed");
    assert!(shown(6, 61), "another copy");
    assert!(!shown(6, 60) && !shown(7, 70));
    let leading = |term, node_id| {
        let mut shown = Shown::from(&Card { node: NodeId::new(3), starts: 5, ..register.card() });
        shown.leads = Some(crate::raft::LeaderId { term, node_id });
        register.is_replaced(shown)
    };
    assert!(leading(0, 3) && leading(1, 1));
    assert!(!leading(2, 3), "it was elected since, by a majority that does not have the entry");
    log.truncate_after(None).await.unwrap();
    assert!(!shown(5, 50), "it was taken back");
    log.close();
}

#[test]
fn a_certificate_is_that_of_one_node_of_one_cluster() {
    let held = held(&root_of(9), 9, 3);
    let is = |cluster, node| is_certificate_of(&held.certificate, ClusterId::new(cluster), NodeId::new(node));
    assert!(is(9, 3));
    assert!(!is(9, 2) && !is(9, 33) && !is(8, 3));
    assert!(!is_certificate_of(b"", ClusterId::new(9), NodeId::new(3)));
    assert_eq!(held.issued_by(), RootId::of(&held.issuer));
}

#[test]
fn a_keyring_is_read_back_as_it_was_kept() {
    let dir = TempDir::new().unwrap();
    let (disk, clock) = (Host::machine().disk, Hand::at(NOW) as Arc<dyn Clock>);
    assert!(Keyring::load(&disk, dir.path(), &clock).unwrap().is_none());
    let first = held(&root_of(9), 9, 3);
    let keyring = Keyring::create(first.clone(), (&disk, dir.path(), &clock)).unwrap();
    assert_eq!(keyring.held(), first);
    let second = held(&root_of(9), 9, 3);
    let changes = keyring.changes();
    keyring.replace(second.clone()).unwrap();
    assert!(changes.has_changed().unwrap());
    let again = Keyring::load(&disk, dir.path(), &clock).unwrap().unwrap();
    assert_eq!(again.held(), second);
    assert!(!format!("{:?}", again.held()).contains(&format!("{:?}", second.key.expose())));
}

#[test]
fn a_key_that_does_not_fit_its_certificate_is_found_when_it_is_read() {
    let dir = TempDir::new().unwrap();
    let (disk, clock) = (Host::machine().disk, Hand::at(NOW) as Arc<dyn Clock>);
    let wrong = Held { key: draw().unwrap(), ..held(&root_of(9), 9, 3) };
    assert!(Keyring::create(wrong, (&disk, dir.path(), &clock)).is_err());
}

#[test]
fn a_node_that_joined_a_recovered_cluster_is_of_its_lineage_before_its_replica_knows() {
    let dir = TempDir::new().unwrap();
    let clock = Hand::at(NOW) as Arc<dyn Clock>;
    let (_, register) = member(dir.path(), clock, held(&root_of(9), 9, 3), (9, 3, "a:1"));
    let older = register.card();
    let myself = Myself { lineage: 2, ..register.myself };
    drop(register);
    let metrics = Metrics::register(&mut Registry::default(), Hand::at(NOW));
    let log = LogStore::open(&*Host::machine().disk, &dir.path().join("raft"), metrics.log).unwrap();
    let register = Register::new(myself, "a:1".to_owned(), Arc::new(State::default()), log);
    assert_eq!((older.lineage, register.card().lineage), (1, 2));
    let noted = register.on_disks();
    assert_eq!(register.judge(&older, &noted), Err(Mismatch::Lineage { expected: 1, actual: 2 }));
    assert_eq!(register.judge(&register.card(), &noted), Ok(()));
}
