//! Central mode: its start, its end, and the order in which queued requests are served.

use super::ledger_fixture::*;
use quorate_domain::{Amount, Period, PlaceId};
use quorate_ledger::*;

/// Returns a budget of 100 that the first session holds entirely, so that the others must queue.
fn spent_out<const N: usize>() -> (Fixture, [quorate_domain::SessionId; N]) {
    let (mut fixture, sessions) = Fixture::with_sessions::<N>(100);
    fixture.ask(sessions[0], 100, 100);
    (fixture, sessions)
}

#[test]
fn central_mode_begins_when_the_fair_share_covers_fewer_than_two_requests() {
    let (mut fixture, [a]) = Fixture::with_sessions(100);
    fixture.send(a, queued(&[entry(1, 25)]));
    assert!(!fixture.is_central());
    // The fair share of the remaining 75 is 37.
    fixture.send(a, queued(&[entry(2, 19)]));
    assert!(fixture.is_central());
    assert_eq!(fixture.balances(), (0, 44, 56));
}

#[test]
fn central_mode_begins_when_the_pool_cannot_cover_all_requests_and_serves_those_it_can() {
    let (mut fixture, [a]) = Fixture::with_sessions(100);
    let entries: Vec<_> = (1..=6).map(|id| entry(id, 20)).collect();
    fixture.send(a, queued(&entries));
    assert!(fixture.is_central());
    assert_eq!(fixture.served(a), [1, 2, 3, 4, 5]);
    assert_eq!(fixture.account().queue_len(), 1);
}

#[test]
fn in_central_mode_a_session_is_granted_what_its_requests_need_and_nothing_beyond() {
    let (mut fixture, [a]) = Fixture::with_sessions(100);
    assert_eq!(granted(&fixture.ask(a, 30, 1_000)), 30);
    assert!(fixture.is_central());
}

#[test]
fn returns_serve_the_queue_in_order_of_arrival_across_sessions() {
    let (mut fixture, [a, b, c]) = spent_out();
    fixture.send(b, queued(&[entry(1, 40)]));
    fixture.send(c, queued(&[entry(1, 10)]));
    fixture.send(b, queued(&[entry(1, 40), entry(2, 10)]));
    fixture.report(a, 0, 30);
    assert_eq!((fixture.granted(b), fixture.granted(c)), (0, 0), "no request overtakes the first");
    fixture.report(a, 0, 50);
    assert_eq!((fixture.granted(b), fixture.granted(c)), (40, 10));
    fixture.report(a, 0, 60);
    assert_eq!((fixture.served(b), fixture.served(c)), (vec![1, 2], vec![1]));
}

#[test]
fn a_last_call_goes_first() {
    let (mut fixture, [a, b, c]) = spent_out();
    fixture.send(b, queued(&[entry(1, 40), entry(2, 20)]));
    fixture.send(c, queued(&[last_call(1, 30)]));
    fixture.report(a, 0, 35);
    assert_eq!((fixture.served(b), fixture.served(c)), (vec![], vec![1]));
    fixture.send(b, queued(&[entry(1, 40), last_call(2, 20)]));
    fixture.report(a, 0, 50);
    assert_eq!(fixture.served(b), [2]);
}

#[test]
fn only_the_reports_of_a_stale_message_are_applied() {
    let (mut fixture, [a, b]) = spent_out();
    let old = fixture.message(a);
    fixture.send(b, urgent(&[last_call(1, 10)]));
    fixture.send(a, queued(&[entry(7, 10)]));
    let ack = Some(RecallAck { round: fixture.round(), granted: Amount::new(100) });
    assert!(fixture.account().awaits_ack(a));
    let report = SpendingReport { heard: ack, ..fixture.spent(30, 5) };
    let asks = vec![queued(&[entry(8, 1), entry(9, 1)])];
    fixture.apply(Command::Sync(Sync { reports: vec![report], asks, ..old }));
    assert_eq!(fixture.balances(), (30, 65, 5));
    assert!(fixture.account().awaits_ack(a), "something may have been granted since it answered");
    assert_eq!(fixture.account().queue_len(), 2);
}

#[test]
fn a_served_request_that_is_mentioned_again_is_not_granted_twice() {
    for limit in [1_000, 15] {
        let (mut fixture, [a]) = Fixture::with_sessions(limit);
        for entries in [&[entry(1, 10)][..], &[entry(1, 10)], &[entry(1, 10), entry(2, 5)]] {
            fixture.send(a, queued(entries));
        }
        assert_eq!((fixture.granted(a), fixture.served(a)), (15, vec![1, 2]));
        assert_eq!(fixture.is_central(), limit == 15);
    }
}

#[test]
fn a_repeated_message_asks_for_nothing_twice() {
    let (mut fixture, [a]) = Fixture::with_sessions(1_000);
    let asks = vec![GrantRequest { want: Amount::new(300), ..queued(&[entry(1, 10)]) }];
    let sync = Command::Sync(Sync { asks, ..fixture.message(a) });
    let first = granted(&answer(fixture.apply(sync.clone())));
    assert_eq!(granted(&answer(fixture.apply(sync))), first);
}

#[test]
fn an_unlisted_request_leaves_the_queue_and_blocks_no_other() {
    let (mut fixture, [a, b, c]) = spent_out();
    fixture.send(b, queued(&[entry(1, 50)]));
    fixture.send(c, queued(&[entry(1, 10)]));
    fixture.report(a, 0, 20);
    assert_eq!(fixture.granted(c), 0);
    fixture.send(b, queued(&[]));
    assert_eq!((fixture.granted(b), fixture.granted(c)), (0, 10));
}

#[test]
fn a_dead_session_leaves_the_queue() {
    let (mut fixture, [a, b, c]) = spent_out();
    fixture.send(b, queued(&[entry(1, 50)]));
    fixture.send(c, queued(&[entry(1, 10)]));
    fixture.report(a, 0, 20);
    fixture.apply(Command::ExpireSession { session: b });
    assert_eq!((fixture.granted(b), fixture.granted(c)), (0, 10));
}

#[test]
fn a_raised_limit_serves_the_queue() {
    let (mut fixture, [_, b]) = spent_out();
    fixture.send(b, queued(&[entry(1, 40)]));
    fixture.limit(139);
    assert_eq!(fixture.granted(b), 0);
    fixture.limit(140);
    assert_eq!(fixture.served(b), [1]);
    assert_eq!(fixture.balances(), (0, 140, 0));
}

#[test]
fn near_exhaustion_the_budget_is_handed_out_request_by_request_and_a_raised_limit_ends_that() {
    let (mut fixture, [a]) = Fixture::with_sessions(100);
    assert_eq!(granted(&fixture.ask(a, 30, 1_000)), 30);
    assert!(fixture.is_central());
    fixture.limit(10_000);
    assert!(granted(&fixture.ask(a, 60, 1_000)) > 90);
    assert!(!fixture.is_central());
}

#[test]
fn it_goes_back_to_grants_when_the_fair_share_covers_four_requests_of_those_that_come() {
    let (mut fixture, [a]) = Fixture::with_sessions(100);
    fixture.send(a, queued(&[entry(1, 30)]));
    fixture.report(a, 0, 30);
    fixture.limit(239);
    fixture.send(a, queued(&[entry(2, 30)]));
    assert!(fixture.is_central(), "119 of 239 are fair, and four requests need 120");
    fixture.report(a, 0, 60);
    fixture.limit(240);
    fixture.send(a, queued(&[entry(3, 30)]));
    assert!(!fixture.is_central());
}

#[test]
fn a_small_request_ends_the_central_mode_that_a_large_one_began() {
    let (mut fixture, [a, b]) = Fixture::with_sessions(1_000);
    fixture.send(b, queued(&[entry(1, 400)]));
    assert!(fixture.is_central());
    fixture.send(a, queued(&[]));
    assert!(fixture.is_central(), "no small request has arrived yet");
    assert!(granted(&fixture.ask(a, 10, 100)) > 10);
    assert!(!fixture.is_central());
}

#[test]
fn a_queued_request_keeps_a_budget_in_central_mode() {
    let (mut fixture, [a, b]) = spent_out();
    fixture.send(b, queued(&[entry(1, 500)]));
    fixture.report(a, 0, 100);
    fixture.limit(450);
    fixture.send(a, queued(&[entry(2, 1)]));
    assert!(fixture.is_central());
    assert_eq!(fixture.granted(a), 100, "the first request is not overtaken");
}

/// A session repeats its request before it learns that its queue was served, and the pool has recovered by
/// then.
#[test]
fn leaving_central_mode_grants_nothing_twice_and_stays_within_the_pool() {
    let (mut fixture, [a, b]) = Fixture::with_sessions(400);
    let tens = |ids: std::ops::RangeInclusive<u64>| ids.map(|id| entry(id, 10)).collect::<Vec<_>>();
    fixture.send(b, queued(&tens(1..=40)));
    fixture.send(a, queued(&tens(1..=20)));
    assert_eq!((fixture.is_central(), fixture.granted(a)), (true, 0));
    fixture.report(b, 10, 390);
    assert_eq!((fixture.granted(a), fixture.balances()), (200, (10, 200, 190)));
    fixture.send(a, queued(&tens(1..=21)));
    assert!(!fixture.is_central());
    assert_eq!(fixture.ledger.report(BUDGET).unwrap().excess, Amount::ZERO, "G1");
    assert_eq!(fixture.granted(a), 210);
}

#[test]
fn a_limit_cut_below_the_grants_recalls_them_until_it_is_raised() {
    let (mut fixture, [a]) = Fixture::with_sessions(1_000);
    fixture.ask(a, 100, 400);
    assert!(!fixture.is_central());
    fixture.limit(300);
    assert!(fixture.is_central() && fixture.account().awaits_ack(a));
    fixture.report(a, 100, 300);
    fixture.limit(2_000);
    fixture.ask(a, 10, 10);
    assert!(!fixture.is_central());
}

#[test]
fn an_ended_window_has_no_queue_and_the_next_one_begins_in_grant_mode() {
    let mut fixture = Fixture::with_budget(100, Kind::Fixed(Period::Minute));
    let [a, b] = [1, 2].map(|node| fixture.open(node, 1, fresh()));
    fixture.ask(a, 100, 100);
    fixture.send(b, queued(&[entry(1, 40)]));
    let first = fixture.account().window().id;
    fixture.at = 60_000;
    fixture.send(a, queued(&[entry(1, 10)]));
    fixture.sync(a, vec![spent(first, 0, 100)], vec![]);
    let over = fixture.ledger.budget(BUDGET).unwrap().account(first).unwrap();
    assert_eq!((over.queue_len(), over.outstanding()), (0, Amount::ZERO));
    assert!(!fixture.is_central());
}

#[test]
fn a_request_gets_the_available_amount_between_its_minimum_and_maximum() {
    let (mut fixture, [a, b, c]) = spent_out();
    let content = |id, need, most| QueueEntry { most: Amount::new(most), ..entry(id, need) };
    fixture.send(b, queued(&[content(1, 30, 60)]));
    fixture.report(a, 0, 20);
    assert_eq!(fixture.granted(b), 0, "less than it needs is of no use to it");
    fixture.report(a, 0, 45);
    assert_eq!(fixture.view(b).served, [(PlaceId::new(1), Amount::new(45))]);
    fixture.send(c, queued(&[content(1, 1, 20)]));
    fixture.report(a, 0, 100);
    assert_eq!(
        fixture.view(c).served,
        [(PlaceId::new(1), Amount::new(20))],
        "nor does it take more than its most"
    );
}

#[test]
fn a_queued_request_can_lower_its_minimum() {
    let (mut fixture, [a, b]) = spent_out();
    fixture.send(b, queued(&[entry(1, 60)]));
    fixture.report(a, 0, 40);
    assert_eq!(fixture.granted(b), 0);
    fixture.send(b, queued(&[QueueEntry { most: Amount::new(60), ..last_call(1, 30) }]));
    assert_eq!(fixture.granted(b), 40);
}

#[test]
fn a_request_for_zero_does_not_end_central_mode() {
    let (mut fixture, [_, b]) = spent_out();
    fixture.send(b, queued(&[entry(1, 0)]));
    assert!(fixture.is_central());
}
