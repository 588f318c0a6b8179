//! Tests of the choice of the next leader, for each reason to transfer.

use crate::cluster_fixture::{Cluster, id, refusals};
use quorate_domain::{NodeId, Span};
use quorate_membership::{
    CAUGHT_UP_LAG, Change, ChangeRequest, HandOver, NodeView, Objection, Rejection, Unfit, Verdict,
    next_leader, objection,
};

fn peer(lag: u64, silent_ms: u64) -> NodeView {
    NodeView { lag: Some(lag), silent: Span::from_millis(silent_ms), caught_up: None }
}

fn next(cluster: &Cluster, reason: Objection) -> Option<u64> {
    next_leader(&cluster.table, &cluster.view, cluster.view.leader, reason).map(NodeId::get)
}

fn lead(from: Option<u64>, to: Option<u64>) -> ChangeRequest {
    ChangeRequest::Lead { from: from.map(id), to: to.map(id) }
}

#[test]
fn the_transfer_target_is_the_recently_reached_voter_with_the_least_lag() {
    let mut cluster = Cluster::of(5, 4);
    cluster.view.nodes.extend([(id(2), peer(0, 2_000)), (id(3), peer(9, 90)), (id(4), peer(8, 90))]);
    assert_eq!(next(&cluster, Objection::Unwanted), Some(4), "node 2 has no lag but is silent");
    cluster.view.nodes.extend([(id(3), peer(9, 5_000)), (id(4), peer(8, 5_000))]);
    assert_eq!(next(&cluster, Objection::Unwanted), Some(2), "node 2 may be alive; node 5 has no vote");
    cluster.view.nodes.insert(id(2), peer(0, 5_000));
    assert_eq!(next(&cluster, Objection::Gone), None);
}

#[test]
fn a_worse_objection_to_the_leader_allows_a_worse_target() {
    let mut cluster = Cluster::of(4, 4);
    cluster.view.unfit.insert(id(2), Unfit::Disk);
    cluster.drain(3);
    cluster.set_voters([1, 2, 3].map(id).into());
    cluster.view.voters.insert(id(4));
    let reasons =
        [Objection::Unwanted, Objection::Unfit, Objection::Leaving, Objection::Unseated, Objection::Gone];
    assert_eq!(reasons.map(|reason| next(&cluster, reason)), [None, None, Some(2), Some(2), Some(2)]);
    cluster.silence(2, 1);
    assert_eq!(reasons.map(|reason| next(&cluster, reason)), [None, None, None, Some(3), Some(3)]);
    cluster.silence(3, 1);
    assert_eq!(reasons.map(|reason| next(&cluster, reason)), [None, None, None, None, Some(4)]);
}

/// Checks that transfers end after at most one step, for every combination of states of three voters.
#[test]
fn leadership_never_oscillates() {
    for states in 0..64_u32 {
        let mut cluster = Cluster::of(3, 3);
        for (node, divisor) in [(1, 1), (2, 4), (3, 16)] {
            match states / divisor % 4 {
                0 => {}
                1 => drop(cluster.view.unfit.insert(id(node), Unfit::Clock)),
                2 => cluster.drain(node),
                _ => cluster.silence(node, 1),
            }
        }
        let (mut leader, mut hand_overs) = (id(1), 0);
        let Cluster { table, view } = &cluster;
        let leave = |leader| next_leader(table, view, leader, objection(table, view, leader)?);
        while let Some(next) = leave(leader) {
            (leader, hand_overs) = (next, hand_overs + 1);
            assert!(hand_overs < 2, "the best one is found at once: {states}");
        }
    }
}

#[test]
fn a_transfer_plan_names_the_target_and_is_empty_if_that_node_leads() {
    let mut cluster = Cluster::of(4, 3);
    let plan = cluster.plan(&lead(None, None)).unwrap();
    assert_eq!(plan.change, Some(Change::HandOver(HandOver { from: id(1), to: id(2) })));
    assert_eq!((plan.to_string(), plan.refusals().count()), ("leader 1 → 2".to_owned(), 0));
    assert_eq!(plan.checks[0].text, "node-2 is a voter, is serving and is caught up");
    assert_eq!(cluster.plan(&lead(Some(1), Some(1))).unwrap().change, None);
    assert_eq!(cluster.plan(&lead(Some(3), Some(2))), Err(Rejection::OtherLeader(id(1))), "stale");
    assert_eq!(cluster.plan(&lead(None, Some(9))), Err(Rejection::Unknown(id(9))));
    cluster.view.nodes.insert(id(2), peer(CAUGHT_UP_LAG, 0));
    assert_eq!(cluster.plan(&lead(None, Some(2))).unwrap().checks[0].verdict, Verdict::Warned);
    let revision = cluster.table.revision();
    cluster.change(plan.change.unwrap());
    assert_eq!(cluster.table.events().iter().next_back().unwrap().what.to_string(), {
        "leadership transfer from node-1 (node 1) to node-2 (node 2) was requested"
    });
    assert!(cluster.table.revision() > revision, "other transfer plans must become stale");
}

#[test]
fn a_transfer_to_an_unsuitable_node_is_refused_with_the_reason() {
    let mut cluster = Cluster::of(4, 3);
    let refused = |cluster: &Cluster, to| refusals(cluster, &lead(None, Some(to)));
    assert_eq!(refused(&cluster, 4), ["node-4 cannot lead: it is not a voter"]);
    cluster.view.unfit.insert(id(2), Unfit::Disk);
    assert_eq!(refused(&cluster, 2), ["node-2 cannot lead: its disk is almost full"]);
    cluster.drain(3);
    assert_eq!(refused(&cluster, 3), ["node-3 cannot lead: it is drained, or is being drained"]);
    cluster.silence(3, 1);
    let both = ["node-2 cannot lead: its disk is almost full", "node-3 cannot lead: it is not reachable"];
    assert_eq!(refusals(&cluster, &lead(None, None)), both);
    assert_eq!(refusals(&Cluster::of(1, 1), &lead(None, None)), ["there is no other voter"]);
}
