//! Recall rounds: the evidence that they give, and the sessions that it covers.

use super::job_holds_and_refunds::{opening, settle};
use super::ledger_fixture::*;
use quorate_domain::{Amount, Round, SessionId};
use quorate_ledger::*;

/// Returns a budget of 100 with grants of 40, 40 and 20. The third session has spent its grant and begun the
/// first round.
fn three_holders() -> (Fixture, [SessionId; 3]) {
    let (mut fixture, [a, b, c]) = Fixture::with_sessions(100);
    for (session, amount) in [(a, 40), (b, 40)] {
        fixture.send(session, GrantRequest { want: Amount::new(amount), ..queued(&[]) });
        fixture.limit(400);
        fixture.send(session, GrantRequest { want: Amount::new(amount), ..queued(&[]) });
        fixture.limit(100);
    }
    assert!(!fixture.is_central());
    fixture.send(c, urgent(&[last_call(1, 20), last_call(2, 30)]));
    fixture.report(c, 20, 0);
    assert_eq!(fixture.balances(), (20, 80, 0));
    (fixture, [a, b, c])
}

/// Returns [`three_holders`] after two rounds, so that every holder knows of the recall.
fn three_aware_holders() -> (Fixture, [SessionId; 3]) {
    let (mut fixture, [a, b, c]) = three_holders();
    [a, b, a, b].into_iter().for_each(|session| fixture.acknowledge(session, 10, 0));
    (fixture, [a, b, c])
}

/// Lets both holders acknowledge the current round, with 10 spent and nothing returned.
fn acknowledge_without_return(fixture: &mut Fixture, [a, b]: [SessionId; 2]) {
    fixture.acknowledge(a, 10, 0);
    fixture.acknowledge(b, 10, 0);
}

#[test]
fn a_round_awaits_every_session_with_an_outstanding_grant() {
    let (mut fixture, [a, b, c]) = three_holders();
    assert!(fixture.account().is_round_under_way());
    assert_eq!([a, b, c].map(|session| fixture.account().awaits_ack(session)), [true, true, false]);
    fixture.acknowledge(a, 40, 0);
    let recall = |session| fixture.view(session).central.unwrap();
    assert!(!recall(a).is_asked && recall(b).is_asked);
    fixture.acknowledge(b, 40, 0);
    assert_eq!(fixture.round(), Round::new(2), "it was called for before the first was over");
    assert!(!fixture.account().awaits_ack(a), "a session that spent its whole grant has nothing to return");
}

#[test]
fn a_round_proves_nothing_about_a_session_that_had_not_acknowledged_the_recall_before() {
    let (mut fixture, [a, b, _]) = three_holders();
    let first = fixture.round();
    acknowledge_without_return(&mut fixture, [a, b]);
    assert_eq!(fixture.evidence(first), Some((20, vec![a, b])));
    let second = fixture.round();
    assert!(second > first);
    fixture.acknowledge(a, 10, 0);
    assert_eq!(fixture.evidence(second), Some((0, vec![b])));
    fixture.acknowledge(b, 10, 0);
    assert_eq!(fixture.evidence(second), Some((0, vec![])));
    assert_eq!(
        fixture.evidence(first),
        Some((0, vec![])),
        "of an instant after the first round it is true too"
    );
}

#[test]
fn one_round_is_enough_once_all_sessions_know_of_the_recall() {
    let (mut fixture, [a, b, c]) = three_aware_holders();
    assert!(!fixture.account().is_round_under_way());
    let from = proves_from(&fixture.send(c, urgent(&[last_call(3, 30)])));
    acknowledge_without_return(&mut fixture, [a, b]);
    assert_eq!(fixture.evidence(from), Some((0, vec![])));
}

#[test]
fn a_session_that_is_served_by_name_knows_of_central_mode_and_is_asked_all_the_same() {
    let (mut fixture, [a, b, c]) = three_holders();
    fixture.acknowledge(a, 10, 30);
    assert_eq!((fixture.served(c), fixture.balances()), (vec![1, 2], (30, 70, 0)));
    fixture.acknowledge(b, 40, 0);
    let second = fixture.round();
    assert!(!fixture.account().awaits_ack(a), "it has returned everything");
    assert!(fixture.account().awaits_ack(c));
    assert_eq!(fixture.evidence(second), Some((0, vec![c])));
    fixture.acknowledge(c, 20, 0);
    assert_eq!(fixture.evidence(second), Some((0, vec![])));
}

#[test]
fn a_response_names_the_first_round_that_can_deny_its_requests() {
    let (mut fixture, [_, _, c]) = three_holders();
    let under_way = fixture.round();
    let from = proves_from(&fixture.send(c, queued(&[last_call(2, 30), entry(3, 1)])));
    assert!(
        from > under_way,
        "what the round under way collects may have been there before the request came"
    );
    assert_eq!(fixture.evidence(from), None);
}

#[test]
fn an_acknowledgement_that_misses_a_grant_does_not_count() {
    let (mut fixture, [a, b, _]) = three_holders();
    let round = fixture.round();
    fixture.send(a, queued(&[last_call(1, 5)]));
    fixture.report(b, 10, 30);
    assert_eq!(fixture.granted(a), 40, "the 30 went to the earlier request");
    fixture.report(a, 0, 5);
    assert_eq!(fixture.granted(a), 45);
    let ack = |granted| Some(RecallAck { round, granted: Amount::new(granted) });
    let report = SpendingReport { heard: ack(40), ..fixture.spent(0, 5) };
    fixture.sync(a, vec![report], vec![]);
    assert!(fixture.account().awaits_ack(a));
    fixture.sync(a, vec![SpendingReport { heard: ack(45), ..report }], vec![]);
    assert!(!fixture.account().awaits_ack(a));
}

#[test]
fn an_acknowledgement_of_an_earlier_round_does_not_count() {
    let (mut fixture, [a, b, _]) = three_holders();
    let first = fixture.round();
    acknowledge_without_return(&mut fixture, [a, b]);
    let ack = Some(RecallAck { round: first, granted: Amount::new(40) });
    let report = SpendingReport { heard: ack, ..fixture.spent(10, 0) };
    fixture.sync(a, vec![report], vec![]);
    assert!(fixture.account().awaits_ack(a));
}

#[test]
fn only_returns_up_to_the_acknowledgement_raise_the_round_total() {
    let (mut fixture, [a, b, _]) = three_holders();
    acknowledge_without_return(&mut fixture, [a, b]);
    let second = fixture.round();
    fixture.report(a, 10, 5);
    fixture.acknowledge(a, 10, 7);
    fixture.report(a, 10, 12);
    fixture.acknowledge(b, 10, 3);
    assert_eq!(fixture.evidence(second), Some((10, vec![])));
    fixture.report(a, 10, 20);
    assert_eq!(
        fixture.evidence(second),
        Some((10, vec![])),
        "what it has shown is true of an instant that is over"
    );
}

#[test]
fn a_session_that_dies_is_not_waited_for() {
    let (mut fixture, [a, b, _]) = three_holders();
    let first = fixture.round();
    fixture.acknowledge(a, 40, 0);
    assert_eq!(fixture.round(), first);
    fixture.apply(Command::ExpireSession { session: b });
    assert!(fixture.round() > first, "it was called for before the first was over");
    assert!(!fixture.account().is_round_under_way());
}

#[test]
fn a_session_that_dies_during_a_round_is_doubtful_in_that_round_only() {
    let (mut fixture, [a, b, c]) = three_aware_holders();
    let from = proves_from(&fixture.send(c, urgent(&[last_call(3, 30)])));
    assert_eq!(fixture.round(), from);
    fixture.acknowledge(a, 10, 0);
    fixture.apply(Command::ExpireSession { session: b });
    assert_eq!((fixture.round(), fixture.account().is_round_under_way()), (from, false));
    // The dead session's grant may have been unreserved when the round began.
    let doubtful: Vec<_> = fixture.account().evidence_from(from).next().unwrap().doubtful().collect();
    assert_eq!(doubtful, [(b, Amount::new(30))]);
    assert_eq!(
        fixture.availability(30, Some(from)),
        Availability::Held { doubtful: Amount::new(30), lost: Amount::ZERO }
    );
    fixture.send(c, urgent(&[last_call(3, 30)]));
    assert_eq!(fixture.round().get(), from.get() + 1);
    assert!(!fixture.account().awaits_ack(b));
    fixture.acknowledge(a, 10, 0);
    assert_eq!(
        fixture.evidence(from),
        Some((0, vec![])),
        "what a dead session holds is in doubt, not unreserved"
    );
    assert_eq!(
        fixture.availability(30, Some(from)),
        Availability::Held { doubtful: Amount::ZERO, lost: Amount::new(30) }
    );
}

#[test]
fn a_denied_request_is_served_from_returns_if_the_next_round_is_inconclusive() {
    let (mut fixture, [a, b, c]) = three_aware_holders();
    fixture.send(c, urgent(&[last_call(3, 30)]));
    acknowledge_without_return(&mut fixture, [a, b]);
    fixture.report(a, 10, 30);
    assert_eq!((fixture.served(c), fixture.balances().2), (vec![], 30), "the denial stands");
    let from = proves_from(&fixture.send(c, urgent(&[last_call(3, 30)])));
    fixture.apply(Command::ExpireSession { session: b });
    assert_eq!(fixture.evidence(from), Some((30, vec![b])));
    fixture.send(c, urgent(&[last_call(3, 30)]));
    assert_eq!(
        (fixture.served(c), fixture.balances().2),
        (vec![3], 0),
        "the denial can no longer be delivered"
    );
}

#[test]
fn a_session_that_dies_after_its_answer_leaves_no_doubt() {
    let (mut fixture, [a, b, c]) = three_aware_holders();
    let from = proves_from(&fixture.send(c, urgent(&[last_call(3, 30)])));
    fixture.acknowledge(a, 10, 0);
    fixture.apply(Command::ExpireSession { session: a });
    assert!(fixture.account().awaits_ack(b));
    fixture.acknowledge(b, 10, 0);
    assert_eq!(fixture.evidence(from), Some((0, vec![])));
}

#[test]
fn a_jobs_refund_raises_the_round_total() {
    let (mut fixture, [a, b, c]) = three_aware_holders();
    let open = opening(&mut fixture, (c, 0), 20, 20);
    fixture.apply(open);
    let from = proves_from(&fixture.send(c, urgent(&[last_call(3, 30)])));
    fixture.acknowledge(a, 10, 0);
    settle(&mut fixture, JobId { session: c, number: 0 }, 5);
    fixture.acknowledge(b, 10, 0);
    assert_eq!(fixture.evidence(from), Some((15, vec![])));
}

#[test]
fn a_crash_settlement_raises_the_round_total_and_stays_doubtful() {
    let (mut fixture, [a, b, c]) = three_aware_holders();
    let from = proves_from(&fixture.send(c, urgent(&[last_call(3, 30)])));
    fixture.acknowledge(a, 10, 0);
    fixture.open(2, 2, Evidence::Intact { generation: 2, marks: vec![] });
    assert_eq!(fixture.evidence(from), Some((30, vec![b])));
    assert_eq!(fixture.availability(30, Some(from)), Availability::Open);
}

#[test]
fn an_overdue_round_is_followed_by_another_one_in_which_the_silent_session_is_doubtful() {
    let (mut fixture, [a, b, c]) = three_holders();
    let first = fixture.round();
    fixture.acknowledge(a, 10, 0);
    let overdue = |round| GrantRequest { urgency: Urgency::Overdue(round), ..queued(&[last_call(2, 30)]) };
    fixture.send(c, overdue(Round::new(first.get() + 7)));
    assert_eq!(fixture.round(), first, "a round that is not under way cannot be overdue");
    fixture.send(c, overdue(first));
    let second = fixture.round();
    assert!(second > first);
    fixture.acknowledge(a, 10, 0);
    assert!(fixture.account().awaits_ack(b));
    assert_eq!(fixture.evidence(second), Some((0, vec![b])));
    fixture.send(c, overdue(first));
    assert_eq!(fixture.round(), second, "that one is over, and another one is on its way");
}

#[test]
fn a_silent_session_is_not_served_until_it_syncs_again() {
    let (mut fixture, [a, b, c]) = three_holders();
    fixture.send(b, queued(&[entry(1, 10)]));
    fixture.send(c, queued(&[last_call(2, 30), entry(3, 10)]));
    let overdue = GrantRequest { urgency: Urgency::Overdue(fixture.round()), ..queued(&[entry(3, 10)]) };
    fixture.acknowledge(a, 10, 0);
    fixture.send(c, overdue);
    fixture.acknowledge(a, 10, 10);
    assert_eq!((fixture.served(b), fixture.served(c)), (vec![], vec![3]), "it came earlier, and is silent");
    fixture.acknowledge(b, 0, 10);
    assert_eq!(fixture.served(b), [1], "it stands where it stood");
}

#[test]
fn requests_of_silent_sessions_keep_no_budget_in_central_mode() {
    let (mut fixture, [a, b, c]) = three_holders();
    fixture.send(b, queued(&[entry(1, 10)]));
    fixture
        .send(c, GrantRequest { urgency: Urgency::Overdue(fixture.round()), ..queued(&[last_call(4, 1)]) });
    assert!(fixture.account().central().unwrap().is_silent(b));
    fixture.limit(1_000);
    fixture.send(a, queued(&[entry(2, 10)]));
    assert_eq!((fixture.is_central(), fixture.account().queue_len()), (false, 0));
}

/// Lets both holders acknowledge two rounds. In the second, the first holder returns 20. Returns that round.
fn a_round_that_brings_twenty(fixture: &mut Fixture, [a, b]: [SessionId; 2]) -> Round {
    acknowledge_without_return(fixture, [a, b]);
    let round = fixture.round();
    fixture.acknowledge(a, 10, 20);
    fixture.acknowledge(b, 10, 0);
    round
}

#[test]
fn a_request_that_is_too_large_leaves_all_of_it_to_the_next() {
    let (mut fixture, [a, b, c]) = three_holders();
    acknowledge_without_return(&mut fixture, [a, b]);
    // The current round began before the last request arrived.
    fixture.send(c, urgent(&[last_call(2, 30), last_call(3, 30)]));
    let round = a_round_that_brings_twenty(&mut fixture, [a, b]);
    let shown = fixture.account().evidence_from(round).next().unwrap();
    assert_eq!(shown.at_most.get(), 20);
    let left = |session, id| shown.left_for(session, quorate_domain::PlaceId::new(id)).get();
    assert_eq!(left(a, 1), 20, "none of its own session stood before it");
    assert_eq!(left(c, 2), 20);
    assert_eq!(left(c, 3), 20, "the one before it needs more than there is, and takes nothing");
}

#[test]
fn earlier_requests_reduce_the_remainder_unless_they_are_too_large() {
    let (mut fixture, [a, b, c]) = three_holders();
    let calls = [last_call(2, 100), last_call(3, 8), last_call(4, 8), last_call(5, 8), last_call(6, 8)];
    fixture.send(c, urgent(&calls));
    let round = a_round_that_brings_twenty(&mut fixture, [a, b]);
    let shown = fixture.account().evidence_from(round).next().unwrap();
    let left = |id| shown.left_for(c, quorate_domain::PlaceId::new(id)).get();
    assert_eq!(
        [2, 3, 4, 5, 6].map(left),
        [20, 20, 12, 7, 7],
        "where less than eight was there, it was seven at most"
    );
    assert_eq!(left(9), 7, "it was not mentioned, and stood behind those that were");
}

#[test]
fn a_round_that_counted_on_doubt_shows_nothing_once_the_doubt_was_taken_as_spent() {
    let (mut fixture, [a, b, c]) = three_aware_holders();
    fixture.apply(Command::ExpireSession { session: b });
    let from = proves_from(&fixture.send(c, urgent(&[last_call(3, 30)])));
    fixture.acknowledge(a, 10, 0);
    let lost = Amount::new(30);
    assert_eq!(fixture.availability(30, Some(from)), Availability::Held { doubtful: Amount::ZERO, lost });
    fixture.apply(resolve(b, fixture.account().window().id, 40));
    assert_eq!(
        fixture.availability(30, Some(from)),
        Availability::Open,
        "they may have been unreserved all the time"
    );
}

#[test]
fn a_return_is_not_granted_to_a_request_that_the_same_message_withdraws() {
    let (mut fixture, [a, b]) = Fixture::with_grant(10, 10);
    fixture.send(a, queued(&[last_call(2, 6)]));
    fixture.send(b, urgent(&[last_call(1, 4)]));
    let ack = RecallAck { round: fixture.round(), granted: Amount::new(10) };
    let report = SpendingReport { heard: Some(ack), ..fixture.spent(0, 10) };
    fixture.sync(a, vec![report], vec![queued(&[])]);
    assert_eq!((fixture.served(a), fixture.served(b)), (vec![], vec![1]));
    assert_eq!(fixture.balances(), (0, 4, 6));
}

/// Returns whether a last call of 1 is served from a pool of 2, behind a last call of 30 whose session holds
/// nothing and has stopped syncing. The second holder misses every round.
fn is_served_behind_an_abandoned_last_call((mut fixture, [a, _, c]): (Fixture, [SessionId; 3])) -> bool {
    fixture.send(c, urgent(&[last_call(3, 30)]));
    fixture.acknowledge(a, 38, 2);
    assert_eq!(fixture.balances().2, 2);
    for _ in 0..3 {
        let urgency = Urgency::Overdue(fixture.round());
        fixture.send(a, GrantRequest { urgency, ..queued(&[last_call(1, 1)]) });
    }
    fixture.served(a) == [1]
}

#[test]
fn an_abandoned_last_call_is_skipped_if_the_silent_holder_knew_of_the_recall() {
    assert!(is_served_behind_an_abandoned_last_call(three_aware_holders()));
}

/// This gap in L2 stays below level 5, because replicas of all releases must agree (I9).
#[test]
fn an_abandoned_last_call_blocks_the_queue_if_the_silent_holder_never_knew_of_the_recall() {
    assert!(!is_served_behind_an_abandoned_last_call(three_holders()));
}

#[test]
fn at_level_5_an_abandoned_last_call_is_skipped_whatever_the_silent_holder_knew() {
    let (mut fixture, sessions) = three_holders();
    fixture.ledger.begin_level_5();
    assert!(is_served_behind_an_abandoned_last_call((fixture, sessions)));
}
