//! What the autopilot wishes for.

use crate::cluster_fixture::{Town, id, set};
use quorate_domain::{LogTime, Span};
use quorate_membership::{Change, DRAIN_WITHIN, Mode, Outcome, Successor, Wish};

fn seats(voters: std::collections::BTreeSet<quorate_domain::NodeId>) -> Change {
    Change::Seat { voters }
}

fn wished(town: &Town) -> Option<Change> {
    town.wish().map(|wish| wish.change)
}

#[test]
fn voters_grow_from_one_to_three_to_five_and_never_through_an_even_number() {
    let mut town = Town::new();
    town.admit(None);
    assert_eq!(town.wish(), None, "two voters would tolerate no more than one");
    town.admit(None);
    assert_eq!(town.fly(), [set([1, 2, 3])]);
    town.admit(None);
    assert_eq!(town.wish(), None);
    (0..4).for_each(|_| town.admit(None));
    assert_eq!(town.fly(), [set([1, 2, 3, 4, 5])]);
    town.set_autopilot(|settings| settings.target = 100);
    assert_eq!(town.fly(), [set([1, 2, 3, 4, 5, 6, 7])]);
    town.set_autopilot(|settings| settings.target = 4);
    assert_eq!(town.fly(), [set([1, 2, 3])]);
}

#[test]
fn a_learner_is_trusted_after_it_was_caught_up_for_ten_seconds_and_beside_one_voter_for_one() {
    let seen = |caught_up| quorate_membership::Seen { lag: Some(0), silent: Span::default(), caught_up };
    let wished_after = |voters, millis: Option<u64>| {
        let mut town = Town::of(voters + 2, voters);
        let last = id(voters + 2);
        town.sight.nodes.insert(last, seen(millis.map(Span::from_millis)));
        town.wish().is_some()
    };
    assert_eq!([None, Some(9_999), Some(10_000)].map(|millis| wished_after(3, millis)), [false, false, true]);
    assert_eq!([None, Some(999), Some(1_000)].map(|millis| wished_after(1, millis)), [false, false, true]);
}

#[test]
fn seats_are_spread_over_zones() {
    let mut town = Town::new();
    ["a", "a", "b", "b", "c"].into_iter().for_each(|zone| town.admit(Some(zone)));
    assert_eq!(wished(&town), Some(seats(set([1, 2, 4]))), "one of each zone before two of one");
    town.fly();
    assert_eq!(town.table.voters(), &set([1, 2, 3, 4, 6]));
}

#[test]
fn the_seat_of_a_dead_voter_goes_to_a_learner_and_without_one_it_stays() {
    let mut town = Town::of(3, 3);
    town.silence(3, 1);
    assert_eq!(town.wish(), None, "fewer voters are no safer");
    town.admit(None);
    let Some(Wish { change, why }) = town.wish() else { panic!("a learner is there") };
    assert_eq!((change, why.as_str()), (seats(set([1, 2, 4])), "node 3 was silent for 3600 s"));
    town.set_autopilot(|settings| settings.mode = Mode::Paused);
    assert_eq!(town.wish(), None);
}

#[test]
fn learners_that_are_gone_for_a_day_leave_and_voters_do_not() {
    let mut town = Town::of(4, 3);
    town.silence(3, 100);
    town.silence(4, 24);
    assert_eq!(town.wish(), None);
    town.silence(4, 25);
    assert_eq!(wished(&town), Some(Change::Remove { node: id(4), voters: set([1, 2, 3]) }));
}

#[test]
fn nothing_is_wished_for_without_a_quorum_or_while_voters_change() {
    let mut town = Town::of(4, 3);
    (2..=3).for_each(|node| town.silence(node, 1));
    assert_eq!(town.wish(), None);
    let mut town = Town::of(5, 3);
    town.sight.voters = set([1, 2]);
    assert_eq!(town.wish(), None);
}

#[test]
fn a_successor_takes_its_place_in_one_change_also_when_the_autopilot_is_paused() {
    let mut town = Town::of(3, 3);
    town.set_autopilot(|settings| settings.mode = Mode::Paused);
    town.silence(2, 1);
    let (node, successor) = (id(2), Successor::Anyone);
    assert_eq!(town.change(Change::Replace { node, successor }), Outcome::Done);
    town.admit(None);
    town.mark_catching_up(4);
    assert_eq!(town.wish(), None);
    town.sight.nodes.insert(id(4), town.sight.nodes[&id(1)]);
    assert_eq!(wished(&town), Some(Change::Remove { node, voters: set([1, 3, 4]) }));
    assert_eq!(town.fly(), [set([1, 3, 4])]);
    assert!(town.table.is_gone(node));
}

#[test]
fn an_old_node_that_still_works_gives_its_seat_then_leaves_its_work_and_then_the_table() {
    let mut town = Town::of(3, 3);
    let (node, successor) = (id(2), Successor::Anyone);
    town.change(Change::Replace { node, successor });
    assert_eq!(town.wish(), None, "nobody has come yet");
    town.admit(None);
    assert_eq!(wished(&town), Some(seats(set([1, 3, 4]))));
    town.seat(set([1, 3, 4]));
    let Some(Wish { change, why }) = town.wish() else { panic!("it still works") };
    assert_eq!(
        (&change, why.as_str()),
        (&Change::Drain { node, within: Some(DRAIN_WITHIN) }, "node-4 takes the place of node 2")
    );
    town.change(change);
    assert_eq!(town.wish(), None, "its requests run to their end");
    town.finish_drain(2);
    assert_eq!(wished(&town), Some(Change::Remove { node, voters: set([1, 3, 4]) }));
    assert_eq!(town.strength().tolerance(), 1, "no voter was missed at any moment");
}

#[test]
fn an_old_node_that_is_silent_for_a_moment_gives_its_seat_and_is_not_thrown_out() {
    let mut town = Town::of(3, 3);
    let (node, successor) = (id(2), Successor::Anyone);
    town.change(Change::Replace { node, successor });
    town.admit(None);
    town.sight.nodes.get_mut(&node).unwrap().silent = Span::from_millis(6_000);
    assert_eq!(wished(&town), Some(seats(set([1, 3, 4]))));
    town.seat(set([1, 3, 4]));
    assert_eq!(town.wish(), None, "it may be back in a moment, and has budgets to return");
    town.sight.nodes.get_mut(&node).unwrap().silent = Span::from_millis(15_001);
    assert_eq!(wished(&town), Some(Change::Remove { node, voters: set([1, 3, 4]) }));
}

#[test]
fn who_comes_for_a_newcomer_that_was_lost_too_takes_the_place_of_the_first() {
    let mut town = Town::of(3, 3);
    let successor = Successor::Anyone;
    for lost in [2, 4] {
        town.silence(lost, 1);
        assert_eq!(town.change(Change::Replace { node: id(lost), successor }), Outcome::Done);
        town.admit(None);
    }
    assert_eq!(
        town.fly(),
        [set([1, 2, 3]), set([1, 3, 5])],
        "first that of the second, then that of the first"
    );
    assert!(town.table.is_gone(id(2)) && town.table.is_gone(id(4)));
}

#[test]
fn who_was_thought_dead_and_works_for_a_quarter_of_an_hour_is_not_to_be_replaced_any_more() {
    const PATIENCE: u64 = 15 * 60_000;
    let mut town = Town::of(3, 3);
    let (node, successor) = (id(2), Successor::Anyone);
    town.change(Change::Replace { node, successor });
    let caught_up_for = |town: &mut Town, millis| {
        town.sight.nodes.get_mut(&node).unwrap().caught_up = Some(Span::from_millis(millis));
    };
    caught_up_for(&mut town, PATIENCE - 1);
    assert_eq!(town.wish_after(PATIENCE), None, "it has only just come back");
    caught_up_for(&mut town, PATIENCE);
    assert_eq!(town.wish_after(PATIENCE - 1), None, "it was asked for a moment ago");
    let wish = town.wish_after(PATIENCE).unwrap();
    assert_eq!(
        (&wish.change, wish.why.as_str()),
        (&Change::Stay { node }, "it has served for 900 s, and nobody came to take its place")
    );
    town.drain(2);
    assert_eq!(town.wish_after(PATIENCE), None, "it waits for its successor");
    town.change(Change::Undrain { node });
    town.change(wish.change);
    assert_eq!(town.table.get(node).unwrap().replaced, None);
    town.admit(None);
    assert_eq!(town.table.successor(node), None, "the next that comes throws nobody out");
}

#[test]
fn a_successor_of_a_learner_takes_no_seat() {
    let mut town = Town::of(4, 3);
    let (node, successor) = (id(4), Successor::Anyone);
    town.change(Change::Replace { node, successor });
    town.admit(None);
    assert_eq!(wished(&town), Some(Change::Drain { node, within: Some(DRAIN_WITHIN) }));
    town.drain(4);
    assert_eq!(wished(&town), Some(Change::Remove { node, voters: set([1, 2, 3]) }));
}

#[test]
fn who_was_demoted_or_drains_is_given_no_seat() {
    let mut town = Town::of(4, 1);
    town.change(Change::Demote { node: id(2), voters: set([1]) });
    assert_eq!(wished(&town), Some(seats(set([1, 3, 4]))));
    town.change(Change::Drain { node: id(4), within: Some(DRAIN_WITHIN) });
    assert_eq!(town.wish(), None);
    town.change(Change::Promote { node: id(2), voters: set([1]) });
    assert_eq!(wished(&town), Some(seats(set([1, 2, 3]))));
    assert_eq!(town.table.events().iter().next_back().unwrap().at, LogTime::from_millis(1_000));
}
