//! Tests of the changes that the autopilot proposes.

use crate::cluster_fixture::{Cluster, id, set};
use quorate_domain::{LogTime, NodeId, Span};
use quorate_membership::{AutopilotAction, Change, DRAIN_WITHIN, Mode, Outcome, Successor};

fn set_voters(voters: std::collections::BTreeSet<NodeId>) -> Change {
    Change::Seat { voters }
}

fn next_change(cluster: &Cluster) -> Option<Change> {
    cluster.action().map(|action| action.change)
}

/// Asks for the next joiner to replace `node`.
fn replacing(node: NodeId, mut cluster: Cluster) -> (Cluster, NodeId) {
    cluster.change(Change::Replace { node, successor: Successor::Anyone });
    (cluster, node)
}

#[test]
fn voters_grow_from_one_to_three_to_five_and_never_through_an_even_number() {
    let mut cluster = Cluster::new();
    cluster.admit(None);
    assert_eq!(cluster.action(), None, "two voters would tolerate no more than one");
    cluster.admit(None);
    assert_eq!(cluster.run_autopilot(), [set([1, 2, 3])]);
    cluster.admit(None);
    assert_eq!(cluster.action(), None);
    (0..4).for_each(|_| cluster.admit(None));
    assert_eq!(cluster.run_autopilot(), [set([1, 2, 3, 4, 5])]);
    cluster.set_autopilot(|settings| settings.target = 100);
    assert_eq!(cluster.run_autopilot(), [set([1, 2, 3, 4, 5, 6, 7])]);
    cluster.set_autopilot(|settings| settings.target = 4);
    assert_eq!(cluster.run_autopilot(), [set([1, 2, 3])]);
}

#[test]
fn a_learner_is_stable_after_ten_seconds_or_after_one_beside_a_single_voter() {
    let peer = |caught_up| quorate_membership::NodeView { lag: Some(0), silent: Span::default(), caught_up };
    let acts_after = |voters, millis: Option<u64>| {
        let mut cluster = Cluster::of(voters + 2, voters);
        let last = id(voters + 2);
        cluster.view.nodes.insert(last, peer(millis.map(Span::from_millis)));
        cluster.action().is_some()
    };
    assert_eq!([None, Some(9_999), Some(10_000)].map(|millis| acts_after(3, millis)), [false, false, true]);
    assert_eq!([None, Some(999), Some(1_000)].map(|millis| acts_after(1, millis)), [false, false, true]);
}

#[test]
fn voters_are_spread_over_zones() {
    let mut cluster = Cluster::new();
    ["a", "a", "b", "b", "c"].into_iter().for_each(|zone| cluster.admit(Some(zone)));
    assert_eq!(next_change(&cluster), Some(set_voters(set([1, 2, 4]))), "one of each zone before two of one");
    cluster.run_autopilot();
    assert_eq!(cluster.table.voters(), &set([1, 2, 3, 4, 6]));
}

#[test]
fn no_zone_keeps_a_majority_once_there_are_three() {
    let mut cluster = Cluster::new();
    ["a", "a", "a", "b"].into_iter().for_each(|zone| cluster.admit(Some(zone)));
    cluster.run_autopilot();
    cluster.admit(Some("b"));
    assert_eq!(cluster.action(), None);
    cluster.admit(Some("c"));
    assert_eq!(cluster.run_autopilot(), [set([1, 2, 3, 5, 7])]);
}

#[test]
fn a_dead_voter_is_replaced_only_if_there_is_a_learner() {
    let mut cluster = Cluster::of(3, 3);
    cluster.silence(3, 1);
    assert_eq!(cluster.action(), None, "fewer voters are no safer");
    cluster.admit(None);
    let Some(AutopilotAction { change, why }) = cluster.action() else { panic!("a learner is there") };
    assert_eq!((change, why.as_str()), (set_voters(set([1, 2, 4])), "node 3 was silent for 3600 s"));
    cluster.set_autopilot(|settings| settings.mode = Mode::Paused);
    assert_eq!(cluster.action(), None);
}

#[test]
fn a_learner_is_removed_after_a_silent_day_and_a_voter_is_not() {
    let mut cluster = Cluster::of(4, 3);
    cluster.silence(3, 100);
    cluster.silence(4, 24);
    assert_eq!(cluster.action(), None);
    cluster.silence(4, 25);
    assert_eq!(next_change(&cluster), Some(Change::Remove { node: id(4), voters: set([1, 2, 3]) }));
}

#[test]
fn the_autopilot_waits_without_a_quorum_and_while_voters_change() {
    let mut cluster = Cluster::of(4, 3);
    (2..=3).for_each(|node| cluster.silence(node, 1));
    assert_eq!(cluster.action(), None);
    let mut cluster = Cluster::of(5, 3);
    cluster.view.voters = set([1, 2]);
    assert_eq!(cluster.action(), None);
}

#[test]
fn a_dead_node_is_replaced_in_one_change_even_if_the_autopilot_is_paused() {
    let mut cluster = Cluster::of(3, 3);
    cluster.set_autopilot(|settings| settings.mode = Mode::Paused);
    cluster.silence(2, 1);
    let (node, successor) = (id(2), Successor::Anyone);
    assert_eq!(cluster.change(Change::Replace { node, successor }), Outcome::Done);
    cluster.admit(None);
    cluster.mark_catching_up(4);
    assert_eq!(cluster.action(), None);
    cluster.view.nodes.insert(id(4), cluster.view.nodes[&id(1)]);
    assert_eq!(next_change(&cluster), Some(Change::Remove { node, voters: set([1, 3, 4]) }));
    assert_eq!(cluster.run_autopilot(), [set([1, 3, 4])]);
    assert!(cluster.table.is_gone(node));
}

#[test]
fn a_live_replaced_node_loses_its_vote_then_drains_and_is_then_removed() {
    let (mut cluster, node) = replacing(id(2), Cluster::of(3, 3));
    assert_eq!(cluster.action(), None, "no successor has joined");
    cluster.admit(None);
    assert_eq!(next_change(&cluster), Some(set_voters(set([1, 3, 4]))));
    cluster.set_voters(set([1, 3, 4]));
    let Some(AutopilotAction { change, why }) = cluster.action() else { panic!("it still works") };
    assert_eq!(
        (&change, why.as_str()),
        (&Change::Drain { node, within: Some(DRAIN_WITHIN) }, "node-4 takes the place of node 2")
    );
    cluster.change(change);
    assert_eq!(cluster.action(), None, "its requests run to their end");
    cluster.finish_drain(2);
    assert_eq!(next_change(&cluster), Some(Change::Remove { node, voters: set([1, 3, 4]) }));
    assert_eq!(cluster.count_voters().tolerance(), 1, "no voter was missed at any moment");
}

#[test]
fn a_briefly_silent_replaced_node_loses_its_vote_but_is_not_removed() {
    let (mut cluster, node) = replacing(id(2), Cluster::of(3, 3));
    cluster.admit(None);
    cluster.view.nodes.get_mut(&node).unwrap().silent = Span::from_millis(6_000);
    assert_eq!(next_change(&cluster), Some(set_voters(set([1, 3, 4]))));
    cluster.set_voters(set([1, 3, 4]));
    assert_eq!(cluster.action(), None, "it may be back in a moment, and has budgets to return");
    cluster.view.nodes.get_mut(&node).unwrap().silent = Span::from_millis(15_001);
    assert_eq!(next_change(&cluster), Some(Change::Remove { node, voters: set([1, 3, 4]) }));
}

#[test]
fn the_successor_of_a_lost_successor_replaces_the_original_node() {
    let mut cluster = Cluster::of(3, 3);
    let successor = Successor::Anyone;
    for lost in [2, 4] {
        cluster.silence(lost, 1);
        assert_eq!(cluster.change(Change::Replace { node: id(lost), successor }), Outcome::Done);
        cluster.admit(None);
    }
    assert_eq!(cluster.run_autopilot(), [set([1, 2, 3]), set([1, 3, 5])], "node 4, then node 2");
    assert!(cluster.table.is_gone(id(2)) && cluster.table.is_gone(id(4)));
}

#[test]
fn a_replacement_is_cancelled_after_the_node_has_served_for_fifteen_minutes() {
    const DEAD_VOTER_MS: u64 = 15 * 60_000;
    let (mut cluster, node) = replacing(id(2), Cluster::of(3, 3));
    let caught_up_for = |cluster: &mut Cluster, millis| {
        cluster.view.nodes.get_mut(&node).unwrap().caught_up = Some(Span::from_millis(millis));
    };
    caught_up_for(&mut cluster, DEAD_VOTER_MS - 1);
    assert_eq!(cluster.action_after(DEAD_VOTER_MS), None, "it has only just come back");
    caught_up_for(&mut cluster, DEAD_VOTER_MS);
    assert_eq!(cluster.action_after(DEAD_VOTER_MS - 1), None, "the mark is too recent");
    let action = cluster.action_after(DEAD_VOTER_MS).unwrap();
    assert_eq!(
        (&action.change, action.why.as_str()),
        (&Change::Stay { node }, "it has served for 900 s, and nobody came to take its place")
    );
    cluster.drain(2);
    assert_eq!(cluster.action_after(DEAD_VOTER_MS), None, "it waits for its successor");
    cluster.change(Change::Undrain { node });
    cluster.change(action.change);
    assert_eq!(cluster.table.get(node).unwrap().replaced, None);
    cluster.admit(None);
    assert_eq!(cluster.table.successor(node), None, "the next joiner replaces no node");
}

#[test]
fn the_successor_of_a_learner_stays_a_learner() {
    let (mut cluster, node) = replacing(id(4), Cluster::of(4, 3));
    cluster.admit(None);
    assert_eq!(next_change(&cluster), Some(Change::Drain { node, within: Some(DRAIN_WITHIN) }));
    cluster.drain(4);
    assert_eq!(next_change(&cluster), Some(Change::Remove { node, voters: set([1, 2, 3]) }));
}

#[test]
fn a_demoted_or_draining_node_is_not_promoted() {
    let mut cluster = Cluster::of(4, 1);
    cluster.change(Change::Demote { node: id(2), voters: set([1]) });
    assert_eq!(next_change(&cluster), Some(set_voters(set([1, 3, 4]))));
    cluster.change(Change::Drain { node: id(4), within: Some(DRAIN_WITHIN) });
    assert_eq!(cluster.action(), None);
    cluster.change(Change::Promote { node: id(2), voters: set([1]) });
    assert_eq!(next_change(&cluster), Some(set_voters(set([1, 2, 3]))));
    assert_eq!(cluster.table.events().iter().next_back().unwrap().at, LogTime::from_millis(1_000));
}
