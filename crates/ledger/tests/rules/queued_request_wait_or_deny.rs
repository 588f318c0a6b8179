//! The availability of a budget to a queued request.

use super::ledger_fixture::*;
use quorate_domain::{Amount, PlaceId, SessionId};
use quorate_ledger::*;

/// Returns a budget of 100 and three sessions. The first holds 60 and the second 40.
fn two_holders() -> (Fixture, [SessionId; 3]) {
    let (mut fixture, [a, b, c]) = Fixture::with_sessions(100);
    fixture.limit(1_000);
    fixture.send(a, GrantRequest { want: Amount::new(60), ..queued(&[]) });
    fixture.send(b, GrantRequest { want: Amount::new(40), ..queued(&[]) });
    fixture.limit(100);
    (fixture, [a, b, c])
}

fn held(doubtful: u64) -> Availability {
    Availability::Held { doubtful: Amount::new(doubtful), lost: Amount::ZERO }
}

#[test]
fn a_request_larger_than_the_whole_budget_is_too_big() {
    let (fixture, _) = two_holders();
    assert_eq!(fixture.availability(101, None), Availability::TooBig);
    assert_eq!(fixture.availability(100, None), Availability::Open);
}

#[test]
fn a_budget_is_spent_when_not_even_all_returns_would_be_enough() {
    let (mut fixture, [a, b, _]) = two_holders();
    fixture.report(a, 50, 0);
    assert_eq!(
        (fixture.availability(51, None), fixture.availability(50, None)),
        (Availability::Spent, Availability::Open)
    );
    fixture.report(b, 0, 15);
    assert_eq!(
        (fixture.availability(51, None), fixture.availability(50, None)),
        (Availability::Spent, Availability::Open)
    );
    // The dead session's grant may still return, and the other grants alone are too small.
    fixture.apply(Command::ExpireSession { session: a });
    assert_eq!(
        (fixture.availability(51, None), fixture.availability(50, None)),
        (Availability::Spent, Availability::InDoubt)
    );
    assert_eq!(
        (fixture.availability(41, None), fixture.availability(40, None)),
        (Availability::InDoubt, Availability::Open)
    );
}

#[test]
fn a_request_is_not_denied_without_a_round_that_began_after_it_arrived() {
    let (mut fixture, [_, _, c]) = two_holders();
    let from = proves_from(&fixture.send(c, queued(&[entry(1, 30)])));
    let none_yet = quorate_domain::Round::new(from.get() + 1);
    assert_eq!(fixture.availability(30, None), Availability::Open);
    assert_eq!(fixture.availability(30, Some(none_yet)), Availability::Open);
    assert_eq!(fixture.availability(30, Some(from)), held(100));
}

#[test]
fn grants_are_doubtful_until_their_holders_acknowledge_a_second_round() {
    let (mut fixture, [a, b, c]) = two_holders();
    let from = proves_from(&fixture.send(c, urgent(&[last_call(1, 30)])));
    fixture.acknowledge(a, 5, 0);
    fixture.acknowledge(b, 5, 0);
    assert_eq!(fixture.availability(30, Some(from)), held(60 + 40), "what they held when the round began");
    fixture.acknowledge(a, 5, 0);
    assert_eq!(fixture.availability(30, Some(from)), held(35));
    fixture.acknowledge(b, 5, 29);
    assert_eq!(fixture.availability(30, Some(from)), held(0));
    assert_eq!(fixture.availability(29, Some(from)), Availability::Open);
}

#[test]
fn a_proof_is_about_the_window_it_was_collected_in() {
    let (mut fixture, [a, b, c]) = two_holders();
    let from = proves_from(&fixture.send(c, urgent(&[last_call(1, 30)])));
    for _ in 0..2 {
        fixture.acknowledge(a, 5, 0);
        fixture.acknowledge(b, 5, 0);
    }
    let another = quorate_domain::WindowId::beginning(quorate_domain::LogTime::from_millis(60_000));
    let of = |window| {
        let (session, id) = (SessionId::new(9), PlaceId::new(1));
        let position = Some(QueuePosition { window, proves_from: from, session, id });
        fixture.ledger.availability(BUDGET, Amount::new(30), WaitLimit::default(), position).unwrap().0
    };
    assert_eq!(of(quorate_domain::WindowId::LIFETIME), held(0));
    assert_eq!(of(another), Availability::Open);
}

#[test]
fn a_deleted_budget_has_no_availability() {
    let (mut fixture, _) = two_holders();
    fixture.apply(Command::RemoveBudget { budget: BUDGET, expected: Expected::Any });
    assert_eq!(fixture.ledger.availability(BUDGET, Amount::new(1), WaitLimit::default(), None), None);
}

/// Session `k` misses the first round and spends its grant during the second, while a refund of `j` is in
/// transit. Ten units are unreserved at every instant.
#[test]
fn a_round_proves_nothing_about_a_session_that_was_unaware_of_the_recall() {
    let (mut fixture, [k, j, c]) = Fixture::with_sessions(1_000);
    fixture.send(k, GrantRequest { want: Amount::new(10), ..queued(&[]) });
    fixture.limit(20);
    fixture.send(j, queued(&[entry(1, 10)]));
    let from = proves_from(&fixture.send(c, urgent(&[last_call(1, 10)])));
    let round = fixture.round();
    fixture.send(c, GrantRequest { urgency: Urgency::Overdue(round), ..queued(&[last_call(1, 10)]) });
    let second = fixture.round();
    // The request of `j` is in flight when `j` acknowledges. It later settles for nothing.
    fixture.acknowledge(j, 0, 0);
    // `k` spends its ten, and only then learns of the round.
    fixture.acknowledge(k, 10, 0);
    assert_ne!(fixture.availability(10, Some(second)), held(0), "ten of twenty were unreserved all the time");
    assert_ne!(fixture.availability(10, Some(from)), held(0));
}
