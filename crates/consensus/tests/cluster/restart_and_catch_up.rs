//! Tests of restarts: durability, catching up by snapshot and finding nodes at new addresses.

use crate::harness::{Cluster, Running, TIMEOUT, applied, count, create, once, settings, wait};
use quorate_consensus::{Replica, SnapshotPolicy, Start};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;
use tempfile::TempDir;
use tokio::task::JoinSet;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn everything_acknowledged_is_there_after_restarts_with_and_without_a_snapshot() {
    let dir = TempDir::new().unwrap();
    let policy = SnapshotPolicy { every: 60, keep: 20 };
    let settings = || quorate_consensus::Settings { snapshots: policy, ..settings(dir.path()) };
    let mut node = Running::start(settings(), Start::Found).await.unwrap();
    let cluster = node.replica.cluster();
    let mut written = 0;
    for round in [1, 0, 40, 100, 3, 200] {
        for _ in 0..round {
            create(&node.replica, written).await.unwrap();
            written += 1;
        }
        let hash = node.replica.state().hash();
        node.stop().await;
        node = Running::start(settings(), Start::Found).await.unwrap();
        node.replica.read_barrier(TIMEOUT).await.unwrap();
        assert_eq!(count(&node.replica), usize::try_from(written).unwrap());
        assert_eq!(node.replica.cluster(), cluster);
        assert!(node.replica.state().hash().applied >= hash.applied);
    }
    wait(&node.replica, "the log was cut", |status| status.purged.is_some()).await;
    node.stop().await;
}

async fn write_many(node: &Replica, users: RangeInclusive<u64>) {
    let mut writers = JoinSet::new();
    for user in users {
        let node = node.clone();
        writers.spawn(async move { create(&node, user).await.unwrap() });
    }
    writers.join_all().await;
}

fn snapshot_bytes(dir: &Path) -> u64 {
    let files = std::fs::read_dir(dir.join("snapshots")).unwrap();
    // A newer snapshot may replace a file while the directory is being read.
    files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).max().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_was_away_past_the_purge_is_brought_back_by_a_snapshot() {
    let mut cluster = Cluster::of(3, SnapshotPolicy { every: 50, keep: 5 }).await;
    let leader = cluster.leader().await;
    let away = (leader + 1) % 3;
    create(cluster.node(leader), 0).await.unwrap();
    cluster.stop(away).await;
    let last_seen = cluster.node(leader).status().last_log;
    write_many(cluster.node(leader), 1..=4_000).await;
    for user in 4_001..=4_100 {
        create(cluster.node(leader), user).await.unwrap();
    }
    wait(cluster.node(leader), "the log is cut behind the node that is away", |status| {
        status.purged.is_some_and(|purged| purged > last_seen + 10)
    })
    .await;
    let bytes = snapshot_bytes(cluster.dirs[leader].path());
    assert!(bytes > 512 << 10, "{bytes} bytes travel in one piece");
    cluster.restart(away).await;
    let index = cluster.node(leader).status().committed;
    applied(cluster.node(away), index).await;
    wait(cluster.node(away), "a snapshot was installed", |status| status.snapshot.is_some()).await;
    assert_eq!(count(cluster.node(away)), 4_101);
    cluster.assert_replicas_agree().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_nodes_stopped_and_started_again_remember_what_was_acknowledged() {
    let mut cluster = Cluster::of(3, SnapshotPolicy::default()).await;
    for user in 0..50 {
        create(cluster.node(usize::try_from(user).unwrap() % 3), user).await.unwrap();
    }
    for at in 0..3 {
        cluster.stop(at).await;
    }
    for at in 0..3 {
        cluster.restart(at).await;
    }
    for node in cluster.running() {
        node.read_barrier(TIMEOUT).await.unwrap();
        assert_eq!(count(node), 50);
    }
    cluster.assert_replicas_agree().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_comes_back_at_another_address_is_found_again() {
    let mut cluster = Cluster::of(3, SnapshotPolicy::default()).await;
    let moved = (cluster.leader().await + 1) % 3;
    let id = cluster.node(moved).node();
    cluster.stop(moved).await;
    create(cluster.running().next().unwrap(), 1).await.unwrap();
    cluster.restart_on(moved, "127.0.0.1:0".parse().unwrap()).await;
    let address = cluster.node(moved).address().to_owned();
    for node in cluster.running() {
        wait(node, "the new address is known", |status| {
            status.peers.iter().any(|peer| peer.node == id && peer.address == address)
        })
        .await;
    }
    create(cluster.node(moved), 2).await.unwrap();
    cluster.assert_replicas_agree().await;
}

const ANYWHERE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

/// Waits until each node knows every node's address.
async fn all_are_found(cluster: &Cluster) {
    for node in cluster.running() {
        for other in cluster.running() {
            wait(node, "the new address is known", |status| {
                status.peers.iter().any(|peer| peer.node == other.node() && peer.address == other.address())
            })
            .await;
        }
    }
    cluster.assert_replicas_agree().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_majority_that_moved_is_found_by_the_one_whose_log_they_lack() {
    let mut cluster = Cluster::of(3, SnapshotPolicy::default()).await;
    let leader = cluster.leader().await;
    let moved = [(leader + 1) % 3, (leader + 2) % 3];
    for at in moved {
        cluster.stop(at).await;
    }
    // The leader gets an entry that the moved nodes lack, so it will not vote for them. It is the only node
    // that they can find, and it must then find them.
    let alone = cluster.node(leader).propose_within(once(1), Duration::from_secs(1)).await;
    assert!(alone.is_err(), "{alone:?}");
    for at in moved {
        cluster.restart_on(at, ANYWHERE).await;
    }
    create(cluster.node(moved[0]), 2).await.unwrap();
    all_are_found(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_that_have_all_moved_find_each_other_by_one_seed() {
    let mut cluster = Cluster::of(3, SnapshotPolicy::default()).await;
    for at in 0..3 {
        cluster.stop(at).await;
    }
    cluster.restart_on(0, ANYWHERE).await;
    let seeds = [cluster.node(0).address().to_owned()];
    for at in 1..3 {
        cluster.restart_with_seeds(at, ANYWHERE, &seeds).await;
    }
    create(cluster.node(2), 1).await.unwrap();
    all_are_found(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_moved_nodes_learn_each_others_address_from_the_others() {
    let mut cluster = Cluster::of(4, SnapshotPolicy::default()).await;
    for at in [0, 3] {
        cluster.stop(at).await;
    }
    for at in [0, 3] {
        cluster.restart_on(at, ANYWHERE).await;
    }
    all_are_found(&cluster).await;
    for (at, other) in [(0, 3), (3, 0)] {
        let other = cluster.node(other).node();
        wait(cluster.node(at), "it hears the other", |status| {
            status.peers.iter().any(|peer| peer.node == other && peer.silent.is_some())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_nodes_can_swap_their_addresses() {
    let mut cluster = Cluster::of(3, SnapshotPolicy::default()).await;
    let addresses = [1, 2].map(|at| cluster.node(at).address().parse().unwrap());
    for at in [1, 2] {
        cluster.stop(at).await;
    }
    cluster.restart_on(1, addresses[1]).await;
    cluster.restart_on(2, addresses[0]).await;
    all_are_found(&cluster).await;
    for at in [1, 2] {
        create(cluster.node(at), u64::try_from(at).unwrap()).await.unwrap();
    }
}
