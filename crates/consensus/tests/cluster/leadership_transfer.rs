//! Tests of transferring leadership, on request and when the leader drains.

use crate::harness::{Cluster, change, transfer, wait};
use quorate_consensus::{ChangeError, SnapshotPolicy};

use quorate_membership::{Change, Objection};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_goes_to_the_node_that_is_named_from_wherever_it_is_asked_for() {
    let cluster = Cluster::of(3, SnapshotPolicy::default()).await;
    for at in [0, 1, 2, 0] {
        let target = cluster.node(at).node();
        for asked in cluster.running() {
            wait(asked, "a leader is known", |status| status.leader.is_some()).await;
        }
        let leader = transfer(cluster.node((at + 1) % 3), Some(target)).await;
        assert_eq!(leader, Ok(target));
        for node in cluster.running() {
            wait(node, "all follow it", |status| status.leader == Some(target)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_draining_leader_steps_down_and_cannot_be_made_leader() {
    let cluster = Cluster::of(3, SnapshotPolicy::default()).await;
    let first = cluster.node(cluster.leader().await).node();
    change(cluster.node(0), |_| Change::Drain { node: first, within: None }).await;
    for node in cluster.running() {
        wait(node, "another one leads", |status| status.leader.is_some_and(|leader| leader != first)).await;
    }
    let leader = cluster.node(cluster.leader().await);
    assert_eq!(transfer(leader, Some(first)).await, Err(ChangeError::Unsuited(first, Objection::Leaving)));
    let second = leader.node();
    let third = transfer(leader, None).await.unwrap();
    assert!(third != first && third != second, "{third}");
}
