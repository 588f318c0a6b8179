//! Tests of the changes, warnings and refusals in plans.

use crate::cluster_fixture::{Cluster, id, refusals, set};
use quorate_membership::ChangeRequest::{ConfirmOff, Demote, Drain, Promote, Remove, Replace, Stay};
use quorate_membership::{Change, ChangeRequest, Outcome, Successor, Verdict};

fn warnings(cluster: &Cluster, request: &ChangeRequest) -> Vec<String> {
    let checks = cluster.plan(request).unwrap().checks.into_iter();
    checks.filter(|check| check.verdict == Verdict::Warned).map(|check| check.text).collect()
}

#[test]
fn a_removal_plan_names_the_new_voter_and_the_fault_tolerance() {
    let mut cluster = Cluster::of(6, 5);
    cluster.drain(3);
    let plan = cluster.plan(&Remove(id(3))).unwrap();
    assert_eq!(plan.change, Some(Change::Remove { node: id(3), voters: set([1, 2, 4, 5, 6]) }));
    assert_eq!(plan.to_string(), "voters {1,2,3,4,5} → {1,2,4,5,6}, quorum 3 → 3, may fail: 1 → 1 → 2");
    assert_eq!(plan.refusals().count(), 0, "{plan:?}");
    let texts: Vec<_> = plan.checks.iter().map(|check| check.text.as_str()).collect();
    assert_eq!(texts[..2], ["node-6 is caught up and becomes a voter in its place", "node-3 is drained"]);
}

#[test]
fn a_plan_that_leaves_no_quorum_says_so() {
    let plan = Cluster::of(1, 1).plan(&Drain(id(1), None)).unwrap();
    assert_eq!(plan.to_string(), "voters {1} → {1}, quorum 1 → 1, may fail: 0 → 0 → no quorum");
}

#[test]
fn without_a_learner_the_number_of_voters_stays_odd() {
    let mut cluster = Cluster::of(5, 5);
    cluster.drain(3);
    let plan = cluster.plan(&Remove(id(3))).unwrap();
    assert_eq!(plan.to_string(), "voters {1,2,3,4,5} → {1,2,4}, quorum 3 → 2, may fail: 1 → 1 → 1");
    cluster.drain(1);
    let plan = cluster.plan(&Remove(id(1))).unwrap();
    assert_eq!(plan.voters_after, set([2, 4, 5]), "the leader may go, too");
}

#[test]
fn an_undrained_node_is_removed_only_if_it_is_unreachable() {
    let mut cluster = Cluster::of(4, 3);
    assert_eq!(refusals(&cluster, &Remove(id(3))), ["node-3 has not drained: quorate node drain node-3"]);
    cluster.silence(3, 1);
    let plan = cluster.plan(&Remove(id(3))).unwrap();
    assert_eq!((plan.refusals().count(), plan.tolerance.before, plan.tolerance.after), (0, 0, 1));
    assert!(
        plan.checks
            .iter()
            .any(|check| check.verdict == Verdict::Warned && check.text.contains("count as spent"))
    );
}

#[test]
fn a_healthy_voter_cannot_leave_while_others_are_unavailable() {
    let mut cluster = Cluster::of(5, 5);
    (4..=5).for_each(|node| cluster.silence(node, 1));
    let text = "3 of 5 voters are available; without node-3, 2 of 5 would be, and 3 are needed: start or replace node-4, \
                node-5 first";
    assert_eq!(refusals(&cluster, &Drain(id(3), None)), [text]);
    assert_eq!(refusals(&cluster, &Demote(id(3))).len(), 1);
    assert_eq!(refusals(&cluster, &Remove(id(4))), [""; 0], "the dead may go");
    cluster.silence(3, 1);
    let text = "2 of 5 voters are reachable, and 3 are needed for a quorum";
    assert_eq!(refusals(&cluster, &Remove(id(4))), [text]);
}

#[test]
fn one_of_three_may_drain_and_a_second_may_not_until_the_first_is_back() {
    let mut cluster = Cluster::of(3, 3);
    let plan = cluster.plan(&Drain(id(1), None)).unwrap();
    assert_eq!((plan.refusals().count(), plan.tolerance.before, plan.tolerance.after), (0, 1, 0));
    assert_eq!(plan.change, Some(Change::Drain { node: id(1), within: None }));
    assert_eq!(
        warnings(&cluster, &Drain(id(1), None)),
        ["no further voter may fail: 2 remain, and 2 are needed"]
    );
    let refused = |cluster: &Cluster, remedy: &str| {
        let text = format!(
            "2 of 3 voters are available; without node-2, 1 of 3 would be, and 2 are needed: {remedy} node-1 first"
        );
        assert_eq!(refusals(cluster, &Drain(id(2), None)), [text]);
    };
    assert_eq!(cluster.change(Change::Drain { node: id(1), within: None }), Outcome::Done);
    refused(&cluster, "undrain or restart");
    cluster.finish_drain(1);
    refused(&cluster, "undrain or restart");
    assert_eq!(cluster.plan(&Drain(id(1), None)).unwrap().change, None, "it is already drained");
    cluster.silence(1, 1);
    refused(&cluster, "start or replace");
    cluster.change(Change::Undrain { node: id(1) });
    refused(&cluster, "start or replace");
}

#[test]
fn an_unreachable_node_cannot_drain() {
    let mut cluster = Cluster::of(4, 3);
    cluster.silence(4, 1);
    let refused = refusals(&cluster, &Drain(id(4), None));
    assert!(
        refused[0].ends_with("quorate node replace node-4, or quorate node remove node-4"),
        "{refused:?}"
    );
}

#[test]
fn the_only_voter_may_drain_with_a_warning_and_may_not_leave() {
    let mut cluster = Cluster::of(1, 1);
    let warned = ["no other node serves", "there is no quorum while node-1 is stopped"];
    assert_eq!(refusals(&cluster, &Drain(id(1), None)), [""; 0]);
    assert_eq!(warnings(&cluster, &Drain(id(1), None)), warned);
    cluster.drain(1);
    assert_eq!(
        refusals(&cluster, &Remove(id(1))),
        ["it is the only voter, and no other node can take over its vote"]
    );
}

#[test]
fn of_a_voter_and_a_learner_one_may_drain_and_not_both() {
    let mut cluster = Cluster::of(2, 1);
    assert_eq!(refusals(&cluster, &Drain(id(1), None)), [""; 0]);
    assert_eq!(warnings(&cluster, &Drain(id(1), None)).len(), 1);
    cluster.drain(1);
    let text = "no other node serves: undrain or restart node-1 first";
    assert_eq!(refusals(&cluster, &Drain(id(2), None)), [text]);
}

#[test]
fn shrinking_to_one_voter_gives_a_warning() {
    let mut cluster = Cluster::of(3, 3);
    cluster.drain(3);
    let warned = warnings(&cluster, &Remove(id(3)));
    let text = "one voter is left: acknowledged changes depend on its disk alone until there are more voters";
    assert!(warned.iter().any(|warned| warned == text), "{warned:?}");
    cluster.admit(None);
    let warned = warnings(&cluster, &Remove(id(3)));
    assert!(!warned.iter().any(|warned| warned == text), "{warned:?}");
}

#[test]
fn a_demotion_in_a_cluster_of_three_can_be_undone() {
    let mut cluster = Cluster::of(3, 3);
    let demotion = cluster.plan(&Demote(id(3))).unwrap().change.unwrap();
    assert_eq!(cluster.change(demotion), Outcome::Done);
    cluster.sync_raft_voters();
    let plan = cluster.plan(&Promote(id(3), None)).unwrap();
    assert_eq!((plan.refusals().count(), &plan.voters_after), (0, &set([1, 2, 3])), "{plan:?}");
}

#[test]
fn a_promotion_keeps_the_number_odd_and_a_demotion_promotes_a_learner() {
    let mut cluster = Cluster::of(4, 3);
    let plan = cluster.plan(&Promote(id(4), None)).unwrap();
    assert_eq!(plan.voters_after, set([1, 2, 4]));
    let plan = cluster.plan(&Promote(id(4), Some(id(2)))).unwrap();
    assert_eq!(plan.voters_after, set([1, 3, 4]));
    assert_eq!(refusals(&cluster, &Promote(id(4), Some(id(4)))).len(), 1, "it is not a voter");
    let plan = cluster.plan(&Demote(id(2))).unwrap();
    assert_eq!(plan.voters_after, set([1, 3, 4]));
    cluster.mark_catching_up(4);
    assert_eq!(refusals(&cluster, &Promote(id(4), None)), ["node-4 is not caught up yet"]);
    assert_eq!(cluster.plan(&Demote(id(2))).unwrap().voters_after, set([1]));
    assert_eq!(cluster.plan(&Promote(id(1), None)).unwrap().change, None);
    let text = "2 voters tolerate no more failures than 1: wait for another learner";
    assert_eq!(refusals(&Cluster::of(2, 1), &Promote(id(2), None)), [text]);
}

#[test]
fn a_dead_node_can_be_replaced_and_an_unknown_one_cannot() {
    let mut cluster = Cluster::of(3, 3);
    cluster.silence(2, 1);
    let plan = cluster.plan(&Replace(id(2), Successor::Namesake)).unwrap();
    assert_eq!((plan.refusals().count(), plan.voters_after.clone()), (0, set([1, 2, 3])));
    assert!(cluster.plan(&Replace(id(9), Successor::Namesake)).is_err());
}

#[test]
fn a_replacement_can_be_cancelled_until_the_successor_joins() {
    let mut cluster = Cluster::of(3, 3);
    assert_eq!(cluster.plan(&Stay(id(2))).unwrap().change, None, "it is not marked");
    cluster.change(Change::Replace { node: id(2), successor: Successor::Anyone });
    let plan = cluster.plan(&Stay(id(2))).unwrap();
    assert_eq!((plan.refusals().count(), plan.change), (0, Some(Change::Stay { node: id(2) })));
    cluster.admit(None);
    assert_eq!(refusals(&cluster, &Stay(id(2))), ["node-4 has already joined to replace node-2"]);
}

#[test]
fn a_voter_change_is_refused_while_another_is_under_way() {
    let mut cluster = Cluster::of(4, 3);
    cluster.view.voters = set([1, 2]);
    let text = "another change of voters is under way; wait for it";
    assert_eq!(refusals(&cluster, &Promote(id(4), None)), [text]);
}

#[test]
fn only_a_removed_node_can_be_confirmed_off() {
    let mut cluster = Cluster::of(4, 3);
    assert_eq!(
        refusals(&cluster, &ConfirmOff(id(3))),
        ["node-3 is still a member: only a removed node can be confirmed off"]
    );
    cluster.start(3);
    cluster.silence(3, 1);
    assert!(warnings(&cluster, &Remove(id(3))).iter().any(|text| text.contains("confirm-off 3")));
    let removal = cluster.plan(&Remove(id(3))).unwrap().change.unwrap();
    assert_eq!(cluster.change(removal), Outcome::Done);
    let request = ConfirmOff(id(3));
    assert_eq!(cluster.plan(&request).unwrap().change, Some(Change::ConfirmOff { node: id(3) }));
    assert_eq!(warnings(&cluster, &request).len(), 1);
    assert_eq!(cluster.change(Change::ConfirmOff { node: id(3) }), Outcome::Done);
    assert_eq!(cluster.plan(&request).unwrap().change, None, "it counts as off already");
    assert!(cluster.plan(&ConfirmOff(id(9))).is_err(), "there never was such a node");
}
