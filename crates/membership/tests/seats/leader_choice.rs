//! Who leads next, whatever the reason.

use crate::cluster_fixture::{Town, id, refusals};
use quorate_domain::{NodeId, Span};
use quorate_membership::{
    Ask, CAUGHT_UP, Change, HandOver, Objection, Rejection, Seen, Unfit, Verdict, heir, objection,
};

fn seen(lag: u64, silent_ms: u64) -> Seen {
    Seen { lag: Some(lag), silent: Span::from_millis(silent_ms), caught_up: None }
}

fn next(town: &Town, reason: Objection) -> Option<u64> {
    heir(&town.table, &town.sight, town.sight.leader, reason).map(NodeId::get)
}

fn lead(from: Option<u64>, to: Option<u64>) -> Ask {
    Ask::Lead { from: from.map(id), to: to.map(id) }
}

#[test]
fn the_voter_nearest_to_the_end_of_the_log_leads_next_and_not_one_that_has_just_died() {
    let mut town = Town::of(5, 4);
    town.sight.nodes.extend([(id(2), seen(0, 2_000)), (id(3), seen(9, 90)), (id(4), seen(8, 90))]);
    assert_eq!(next(&town, Objection::Unwanted), Some(4), "node 2 lacks nothing and says nothing");
    town.sight.nodes.extend([(id(3), seen(9, 5_000)), (id(4), seen(8, 5_000))]);
    assert_eq!(next(&town, Objection::Unwanted), Some(2), "it may yet be there; node 5 has no vote");
    town.sight.nodes.insert(id(2), seen(0, 5_000));
    assert_eq!(next(&town, Objection::Gone), None);
}

#[test]
fn the_more_speaks_against_a_leader_the_more_may_speak_against_the_next_one() {
    let mut town = Town::of(4, 4);
    town.sight.unfit.insert(id(2), Unfit::Disk);
    town.drain(3);
    town.seat([1, 2, 3].map(id).into());
    town.sight.voters.insert(id(4));
    let reasons =
        [Objection::Unwanted, Objection::Unfit, Objection::Leaving, Objection::Unseated, Objection::Gone];
    assert_eq!(reasons.map(|reason| next(&town, reason)), [None, None, Some(2), Some(2), Some(2)]);
    town.silence(2, 1);
    assert_eq!(reasons.map(|reason| next(&town, reason)), [None, None, None, Some(3), Some(3)]);
    town.silence(3, 1);
    assert_eq!(reasons.map(|reason| next(&town, reason)), [None, None, None, None, Some(4)]);
}

/// In whatever state three voters are, leaders that leave for what speaks against them come to rest.
#[test]
fn leadership_never_goes_to_and_fro() {
    for states in 0..64_u32 {
        let mut town = Town::of(3, 3);
        for (node, place) in [(1, 1), (2, 4), (3, 16)] {
            match states / place % 4 {
                0 => {}
                1 => drop(town.sight.unfit.insert(id(node), Unfit::Clock)),
                2 => town.drain(node),
                _ => town.silence(node, 1),
            }
        }
        let (mut leader, mut hand_overs) = (id(1), 0);
        let leave =
            |leader| heir(&town.table, &town.sight, leader, objection(&town.table, &town.sight, leader)?);
        while let Some(next) = leave(leader) {
            (leader, hand_overs) = (next, hand_overs + 1);
            assert!(hand_overs < 2, "the best one is found at once: {states}");
        }
    }
}

#[test]
fn a_hand_over_says_who_would_lead_and_changes_nothing_if_it_is_so() {
    let mut town = Town::of(4, 3);
    let plan = town.plan(&lead(None, None)).unwrap();
    assert_eq!(plan.change, Some(Change::HandOver(HandOver { from: id(1), to: id(2) })));
    assert_eq!((plan.to_string(), plan.refusals().count()), ("leader 1 → 2".to_owned(), 0));
    assert_eq!(plan.checks[0].text, "node-2 is a voter, is serving and is caught up");
    assert_eq!(town.plan(&lead(Some(1), Some(1))).unwrap().change, None);
    assert_eq!(
        town.plan(&lead(Some(3), Some(2))),
        Err(Rejection::OtherLeader(id(1))),
        "shown of another one"
    );
    assert_eq!(town.plan(&lead(None, Some(9))), Err(Rejection::Unknown(id(9))));
    town.sight.nodes.insert(id(2), seen(CAUGHT_UP, 0));
    assert_eq!(town.plan(&lead(None, Some(2))).unwrap().checks[0].verdict, Verdict::Warned);
    let revision = town.table.revision();
    town.change(plan.change.unwrap());
    assert_eq!(town.table.events().iter().next_back().unwrap().what.to_string(), {
        "leadership transfer from node-1 (node 1) to node-2 (node 2) was requested"
    });
    assert!(town.table.revision() > revision, "whoever was shown another hand-over looks again");
}

#[test]
fn who_cannot_lead_is_refused_and_it_is_said_why() {
    let mut town = Town::of(4, 3);
    let refused = |town: &Town, to| refusals(town, &lead(None, Some(to)));
    assert_eq!(refused(&town, 4), ["node-4 cannot lead: it is not a voter"]);
    town.sight.unfit.insert(id(2), Unfit::Disk);
    assert_eq!(refused(&town, 2), ["node-2 cannot lead: its disk is almost full"]);
    town.drain(3);
    assert_eq!(refused(&town, 3), ["node-3 cannot lead: it is drained, or is being drained"]);
    town.silence(3, 1);
    let both = ["node-2 cannot lead: its disk is almost full", "node-3 cannot lead: it is not reachable"];
    assert_eq!(refusals(&town, &lead(None, None)), both);
    assert_eq!(refusals(&Town::of(1, 1), &lead(None, None)), ["there is no other voter"]);
}
