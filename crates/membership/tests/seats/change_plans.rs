//! What plans say, and what they refuse.

use crate::cluster_fixture::{Town, id, refusals, set};
use quorate_membership::{Ask, Change, Outcome, Successor, Verdict};

fn warnings(town: &Town, ask: &Ask) -> Vec<String> {
    let checks = town.plan(ask).unwrap().checks.into_iter();
    checks.filter(|check| check.verdict == Verdict::Warned).map(|check| check.text).collect()
}

#[test]
fn a_removal_says_who_takes_the_seat_and_what_may_fail_before_and_after() {
    let mut town = Town::of(6, 5);
    town.drain(3);
    let plan = town.plan(&Ask::Remove(id(3))).unwrap();
    assert_eq!(plan.change, Some(Change::Remove { node: id(3), voters: set([1, 2, 4, 5, 6]) }));
    assert_eq!(plan.to_string(), "voters {1,2,3,4,5} → {1,2,4,5,6}, quorum 3 → 3, may fail: 1 → 1 → 2");
    assert_eq!(plan.refusals().count(), 0, "{plan:?}");
    let texts: Vec<_> = plan.checks.iter().map(|check| check.text.as_str()).collect();
    assert_eq!(texts[..2], ["node-6 is caught up and becomes a voter in its place", "node-3 is drained"]);
}

#[test]
fn without_a_learner_the_number_of_voters_stays_odd() {
    let mut town = Town::of(5, 5);
    town.drain(3);
    let plan = town.plan(&Ask::Remove(id(3))).unwrap();
    assert_eq!(plan.to_string(), "voters {1,2,3,4,5} → {1,2,4}, quorum 3 → 2, may fail: 1 → 1 → 1");
    town.drain(1);
    let plan = town.plan(&Ask::Remove(id(1))).unwrap();
    assert_eq!(plan.voters_after, set([2, 4, 5]), "the leader may go, too");
}

#[test]
fn who_has_not_drained_is_not_removed_unless_it_is_gone() {
    let mut town = Town::of(4, 3);
    assert_eq!(refusals(&town, &Ask::Remove(id(3))), ["node-3 has not drained: quorate node drain node-3"]);
    town.silence(3, 1);
    let plan = town.plan(&Ask::Remove(id(3))).unwrap();
    assert_eq!((plan.refusals().count(), plan.tolerance.before, plan.tolerance.after), (0, 0, 1));
    assert!(
        plan.checks
            .iter()
            .any(|check| check.verdict == Verdict::Warned && check.text.contains("count as spent"))
    );
}

#[test]
fn nobody_who_can_be_counted_on_is_taken_while_others_are_away() {
    let mut town = Town::of(5, 5);
    (4..=5).for_each(|node| town.silence(node, 1));
    let text = "3 of 5 voters are available; without node-3, 2 of 5 would be, and 3 are needed: start or replace node-4, \
                node-5 first";
    assert_eq!(refusals(&town, &Ask::Drain(id(3), None)), [text]);
    assert_eq!(refusals(&town, &Ask::Demote(id(3))).len(), 1);
    assert_eq!(refusals(&town, &Ask::Remove(id(4))), [""; 0], "the dead may go");
    town.silence(3, 1);
    let text = "2 of 5 voters are reachable, and 3 are needed for a quorum";
    assert_eq!(refusals(&town, &Ask::Remove(id(4))), [text]);
}

#[test]
fn one_of_three_may_drain_and_a_second_may_not_until_the_first_is_back() {
    let mut town = Town::of(3, 3);
    let plan = town.plan(&Ask::Drain(id(1), None)).unwrap();
    assert_eq!((plan.refusals().count(), plan.tolerance.before, plan.tolerance.after), (0, 1, 0));
    assert_eq!(plan.change, Some(Change::Drain { node: id(1), within: None }));
    assert_eq!(
        warnings(&town, &Ask::Drain(id(1), None)),
        ["no further voter may fail: 2 remain, and 2 are needed"]
    );
    let refused = |town: &Town, remedy: &str| {
        let text = format!(
            "2 of 3 voters are available; without node-2, 1 of 3 would be, and 2 are needed: {remedy} node-1 first"
        );
        assert_eq!(refusals(town, &Ask::Drain(id(2), None)), [text]);
    };
    assert_eq!(town.change(Change::Drain { node: id(1), within: None }), Outcome::Done);
    refused(&town, "undrain or restart");
    town.finish_drain(1);
    refused(&town, "undrain or restart");
    assert_eq!(town.plan(&Ask::Drain(id(1), None)).unwrap().change, None, "it is so already");
    town.silence(1, 1);
    refused(&town, "start or replace");
    town.change(Change::Undrain { node: id(1) });
    refused(&town, "start or replace");
}

#[test]
fn who_cannot_be_reached_does_not_drain_but_is_replaced_or_removed() {
    let mut town = Town::of(4, 3);
    town.silence(4, 1);
    let refused = refusals(&town, &Ask::Drain(id(4), None));
    assert!(
        refused[0].ends_with("quorate node replace node-4, or quorate node remove node-4"),
        "{refused:?}"
    );
}

#[test]
fn the_only_voter_may_drain_with_a_warning_and_may_not_leave() {
    let mut town = Town::of(1, 1);
    let told = ["no other node serves", "there is no quorum while node-1 is stopped"];
    assert_eq!(refusals(&town, &Ask::Drain(id(1), None)), [""; 0]);
    assert_eq!(warnings(&town, &Ask::Drain(id(1), None)), told);
    town.drain(1);
    assert_eq!(
        refusals(&town, &Ask::Remove(id(1))),
        ["it is the only voter, and no other node can take over its vote"]
    );
}

#[test]
fn of_a_voter_and_a_learner_one_may_drain_and_not_both() {
    let mut town = Town::of(2, 1);
    assert_eq!(refusals(&town, &Ask::Drain(id(1), None)), [""; 0]);
    assert_eq!(warnings(&town, &Ask::Drain(id(1), None)).len(), 1);
    town.drain(1);
    let text = "no other node serves: undrain or restart node-1 first";
    assert_eq!(refusals(&town, &Ask::Drain(id(2), None)), [text]);
}

#[test]
fn one_voter_that_is_left_of_three_is_said_to_hold_everything_alone() {
    let mut town = Town::of(3, 3);
    town.drain(3);
    let told = warnings(&town, &Ask::Remove(id(3)));
    let text = "one voter is left: acknowledged changes depend on its disk alone until there are more voters";
    assert!(told.iter().any(|told| told == text), "{told:?}");
    town.admit(None);
    let told = warnings(&town, &Ask::Remove(id(3)));
    assert!(!told.iter().any(|told| told == text), "{told:?}");
}

#[test]
fn a_demotion_in_a_cluster_of_three_can_be_taken_back() {
    let mut town = Town::of(3, 3);
    let demotion = town.plan(&Ask::Demote(id(3))).unwrap().change.unwrap();
    assert_eq!(town.change(demotion), Outcome::Done);
    town.follow();
    let plan = town.plan(&Ask::Promote(id(3), None)).unwrap();
    assert_eq!((plan.refusals().count(), &plan.voters_after), (0, &set([1, 2, 3])), "{plan:?}");
}

#[test]
fn a_promotion_keeps_the_number_odd_and_a_demotion_finds_an_heir() {
    let mut town = Town::of(4, 3);
    let plan = town.plan(&Ask::Promote(id(4), None)).unwrap();
    assert_eq!(plan.voters_after, set([1, 2, 4]));
    let plan = town.plan(&Ask::Promote(id(4), Some(id(2)))).unwrap();
    assert_eq!(plan.voters_after, set([1, 3, 4]));
    assert_eq!(refusals(&town, &Ask::Promote(id(4), Some(id(4)))).len(), 1, "it has no seat to give");
    let plan = town.plan(&Ask::Demote(id(2))).unwrap();
    assert_eq!(plan.voters_after, set([1, 3, 4]));
    town.mark_catching_up(4);
    assert_eq!(refusals(&town, &Ask::Promote(id(4), None)), ["node-4 is not caught up yet"]);
    assert_eq!(town.plan(&Ask::Demote(id(2))).unwrap().voters_after, set([1]));
    assert_eq!(town.plan(&Ask::Promote(id(1), None)).unwrap().change, None);
    let text = "2 voters tolerate no more failures than 1: wait for another learner";
    assert_eq!(refusals(&Town::of(2, 1), &Ask::Promote(id(2), None)), [text]);
}

#[test]
fn a_dead_node_can_be_replaced_and_nobody_that_is_none() {
    let mut town = Town::of(3, 3);
    town.silence(2, 1);
    let plan = town.plan(&Ask::Replace(id(2), Successor::Namesake)).unwrap();
    assert_eq!((plan.refusals().count(), plan.voters_after.clone()), (0, set([1, 2, 3])));
    assert!(town.plan(&Ask::Replace(id(9), Successor::Namesake)).is_err());
}

#[test]
fn a_replacement_can_be_taken_back_until_somebody_has_come_for_it() {
    let mut town = Town::of(3, 3);
    assert_eq!(town.plan(&Ask::Stay(id(2))).unwrap().change, None, "nobody is to take its place");
    town.change(Change::Replace { node: id(2), successor: Successor::Anyone });
    let plan = town.plan(&Ask::Stay(id(2))).unwrap();
    assert_eq!((plan.refusals().count(), plan.change), (0, Some(Change::Stay { node: id(2) })));
    town.admit(None);
    assert_eq!(refusals(&town, &Ask::Stay(id(2))), ["node-4 has already joined to replace node-2"]);
}

#[test]
fn what_changes_voters_waits_for_the_change_before() {
    let mut town = Town::of(4, 3);
    town.sight.voters = set([1, 2]);
    let text = "another change of voters is under way; wait for it";
    assert_eq!(refusals(&town, &Ask::Promote(id(4), None)), [text]);
}

#[test]
fn who_left_unheard_counts_as_off_once_somebody_says_so_and_no_member_does() {
    let mut town = Town::of(4, 3);
    assert_eq!(
        refusals(&town, &Ask::ConfirmOff(id(3))),
        ["node-3 is still a member: only a removed node can be confirmed off"]
    );
    town.start(3);
    town.silence(3, 1);
    assert!(warnings(&town, &Ask::Remove(id(3))).iter().any(|text| text.contains("confirm-off 3")));
    let removal = town.plan(&Ask::Remove(id(3))).unwrap().change.unwrap();
    assert_eq!(town.change(removal), Outcome::Done);
    let ask = Ask::ConfirmOff(id(3));
    assert_eq!(town.plan(&ask).unwrap().change, Some(Change::ConfirmOff { node: id(3) }));
    assert_eq!(warnings(&town, &ask).len(), 1);
    assert_eq!(town.change(Change::ConfirmOff { node: id(3) }), Outcome::Done);
    assert_eq!(town.plan(&ask).unwrap().change, None, "it counts as off already");
    assert!(town.plan(&Ask::ConfirmOff(id(9))).is_err(), "there never was such a node");
}
