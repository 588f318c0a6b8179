//! Who leads after a hand-over, and who does not lead any more.

use crate::harness::{Cluster, PATIENCE, transfer, wait};
use quorate_consensus::{ChangeError, Command, Outcome, Replica, SnapshotPolicy};
use quorate_domain::NodeId;
use quorate_membership::{self as membership, By, Change, Objection, Order};

/// Has the node drain, as an operator does.
async fn drain(replica: &Replica, node: NodeId) {
    let by = By { actor: "a test".to_owned(), reason: None };
    loop {
        replica.read_barrier(PATIENCE).await.unwrap();
        let expected = replica.state().membership.read().revision();
        let order = Order { expected, by: by.clone(), change: Change::Drain { node, within: None } };
        let command = Command::Membership(membership::Command::Change(order));
        let outcome = replica.propose_within(command, PATIENCE).await.unwrap();
        if outcome == Outcome::Membership(membership::Outcome::Done) {
            return;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_goes_to_the_node_that_is_named_from_wherever_it_is_asked_for() {
    let cluster = Cluster::of(3, SnapshotPolicy::default()).await;
    for at in [0, 1, 2, 0] {
        let heir = cluster.node(at).node();
        for asked in cluster.running() {
            wait(asked, "a leader is known", |status| status.leader.is_some()).await;
        }
        let leader = transfer(cluster.node((at + 1) % 3), Some(heir)).await;
        assert_eq!(leader, Ok(heir));
        for node in cluster.running() {
            wait(node, "all follow it", |status| status.leader == Some(heir)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_is_to_drain_leaves_the_lead_and_gets_it_from_nobody() {
    let cluster = Cluster::of(3, SnapshotPolicy::default()).await;
    let first = cluster.node(cluster.leader().await).node();
    drain(cluster.node(0), first).await;
    for node in cluster.running() {
        wait(node, "another one leads", |status| status.leader.is_some_and(|leader| leader != first)).await;
    }
    let leader = cluster.node(cluster.leader().await);
    assert_eq!(transfer(leader, Some(first)).await, Err(ChangeError::Unsuited(first, Objection::Leaving)));
    let second = leader.node();
    let third = transfer(leader, None).await.unwrap();
    assert!(third != first && third != second, "{third}");
}
