//! The content of sync messages, and the conditions for sending it again.

use super::wallet_fixture::*;
use quorate_domain::{Amount, Period};
use quorate_ledger::{Command, Expected, Kind, QUEUE_ENTRIES_MAX, Urgency};

/// Returns a budget of 100 that the other session holds entirely.
fn spent_out() -> Cluster {
    let mut cluster = Cluster::new(100, 100_000, Kind::Lifetime);
    cluster.other_asks(TEAM, 100);
    cluster
}

#[test]
fn an_unchanged_queue_is_not_sent_again() {
    let mut cluster = spent_out();
    cluster.queue(&[TEAM], 10, at(1));
    assert_eq!(listed(&cluster.sync(at(1)).unwrap()), [1]);
    assert!(cluster.sync(at(2)).is_none());
    cluster.queue(&[TEAM], 10, at(3));
    assert_eq!(listed(&cluster.sync(at(3)).unwrap()), [1, 2], "each message lists the whole queue");
    assert!(cluster.sync(at(4)).is_none());
}

#[test]
fn a_message_with_an_unknown_outcome_is_sent_again() {
    for is_heard in [false, true] {
        let mut cluster = spent_out();
        cluster.queue(&[TEAM], 10, at(1));
        let message = cluster.wallet.next_sync(&cluster.ledger, true, at(1)).unwrap();
        if is_heard {
            cluster.deliver(&message);
        }
        cluster.wallet.sync_failed(&message);
        let again = cluster.sync(at(2)).unwrap();
        assert_eq!((listed(&again), again.sequence), (vec![1], message.sync.sequence + 1));
        assert_eq!(cluster.ledger_account(TEAM).queue_len(), 1);
    }
}

#[test]
fn entries_of_a_failed_message_are_withdrawn_after_the_requests_leave() {
    let mut cluster = spent_out();
    let id = cluster.queue(&[TEAM], 10, at(1));
    let message = cluster.wallet.next_sync(&cluster.ledger, true, at(1)).unwrap();
    cluster.deliver(&message);
    cluster.wallet.sync_failed(&message);
    cluster.wallet.leave(id);
    let sent = cluster.sync(at(2)).unwrap();
    assert_eq!((listed(&sent), sent.asks.len()), (vec![], 1));
    assert_eq!(cluster.ledger_account(TEAM).queue_len(), 0);
}

#[test]
fn an_emptied_queue_is_cleared_with_one_message() {
    let mut cluster = spent_out();
    let id = cluster.queue(&[TEAM], 10, at(1));
    cluster.sync(at(1)).unwrap();
    cluster.wallet.leave(id);
    let sent = cluster.sync(at(2)).unwrap();
    assert_eq!((listed(&sent), sent.asks.len()), (vec![], 1));
    assert_eq!(cluster.ledger_account(TEAM).queue_len(), 0);
    assert!(cluster.sync(at(3)).is_none());
}

#[test]
fn a_report_is_resent_only_until_it_is_confirmed() {
    let mut cluster = Cluster::new(1_000, 100_000, Kind::Lifetime);
    let _within = cluster.run(&[TEAM], 10, at(1)).settle(&cost(10));
    cluster.run_again();
    while cluster.wallet.next_sync(&cluster.ledger, false, at(1)).is_some() {
        cluster.sync(at(1)).unwrap();
    }
    let _within = cluster.wallet.reserve(&[TEAM], cost(5), at(2)).unwrap().settle(&cost(5));
    assert!(
        cluster.wallet.next_sync(&cluster.ledger, false, at(2)).is_none(),
        "a report can wait until it is due"
    );
    let message = cluster.wallet.next_sync(&cluster.ledger, true, at(2)).unwrap();
    cluster.wallet.sync_failed(&message);
    assert_eq!(cluster.sync(at(3)).unwrap().reports[0].used, Amount::new(15));
    assert!(cluster.sync(at(4)).is_none());
}

#[test]
fn a_recall_acknowledgement_is_resent_until_it_is_confirmed() {
    let mut cluster = Cluster::new(1_000, 100_000, Kind::Lifetime);
    let reservation = cluster.run(&[TEAM], 10, at(1));
    cluster.other_asks(TEAM, cluster.pool(TEAM));
    assert!(cluster.follow(at(2)));
    let message = cluster.wallet.next_sync(&cluster.ledger, true, at(2)).unwrap();
    assert!(message.sync.reports[0].heard.is_some());
    cluster.wallet.sync_failed(&message);
    assert!(cluster.follow(at(3)));
    assert_eq!(cluster.sync(at(3)).unwrap().reports[0].heard, message.sync.reports[0].heard);
    assert!(!cluster.follow(at(4)));
    drop(reservation);
}

#[test]
fn a_long_queue_is_truncated_with_last_calls_first() {
    let mut cluster = spent_out();
    for _ in 0..QUEUE_ENTRIES_MAX + 5 {
        cluster.queue(&[TEAM], 10, at(1));
    }
    let expired = cluster.wallet.queue([TEAM].into(), cost(10), at(1), at(1));
    let listed = listed(&cluster.sync(at(1)).unwrap());
    assert_eq!(listed.len(), QUEUE_ENTRIES_MAX);
    assert_eq!(listed[..3], [expired.get(), 1, 2]);
}

#[test]
fn a_last_call_demands_proof_and_another_round_when_the_one_under_way_is_overdue() {
    let mut cluster = spent_out();
    cluster.wallet.queue([TEAM].into(), cost(10), at(1), at(10));
    assert_eq!(cluster.sync(at(1)).unwrap().asks[0].urgency, Urgency::CanWait);
    let sent = cluster.sync(at(10)).unwrap();
    assert_eq!((sent.asks[0].urgency, sent.asks[0].places[0].is_last_call), (Urgency::Proof, true));
    let round = cluster.ledger_account(TEAM).round().unwrap();
    assert!(cluster.sync(at(11)).is_none(), "its round is under way");
    assert!(cluster.sync(at(110)).is_none());
    assert_eq!(cluster.sync(at(111)).unwrap().asks[0].urgency, Urgency::Overdue(round));
    assert!(cluster.ledger_account(TEAM).round().unwrap() > round);
    assert!(cluster.sync(at(112)).is_none());
}

#[test]
fn queued_requests_are_resent_to_the_next_window_at_once() {
    let mut cluster = Cluster::new(100, 0, Kind::Fixed(Period::Minute));
    cluster.other_asks(TEAM, 100);
    let id = cluster.queue(&[TEAM], 10, at(1));
    cluster.sync(at(1)).unwrap();
    let first = cluster.ledger_account(TEAM).window().id;
    cluster.pass(60_000);
    // The first response says that the window has ended.
    assert_eq!(cluster.sync(at(60_001)).unwrap().asks[0].window, Some(first));
    let sent = cluster.sync(at(60_002)).expect("the new window does not know the queue");
    assert_eq!((listed(&sent), sent.asks[0].window), (vec![id.get()], None));
    assert_eq!(ids(&serve(&cluster.wallet, at(60_003))), [id]);
}

#[test]
fn a_deleted_budget_does_not_limit_queued_requests() {
    let mut cluster = spent_out();
    let id = cluster.queue(&[TEAM], 10, at(1));
    let message = cluster.wallet.next_sync(&cluster.ledger, true, at(1)).unwrap();
    let (budget, expected) = (TEAM.budget, Expected::Any);
    cluster.apply(Command::RemoveBudget { budget, expected });
    let answers = cluster.deliver(&message);
    cluster.wallet.apply_response(&cluster.ledger, &message, &answers, (at(1), at(2)));
    cluster.follow(at(2));
    let served = cluster.wallet.serve(at(2));
    assert_eq!(ids(&served), [id]);
    assert!(served[0].1.is_empty());
}

#[test]
fn a_queued_request_skips_a_budget_that_the_replica_has_deleted() {
    let mut cluster = spent_out();
    let id = cluster.queue(&[TEAM], 10, at(1));
    cluster.sync(at(1)).unwrap();
    assert_eq!(cluster.wallet.awaited_budget(id), Some(TEAM.budget));
    cluster.apply(Command::RemoveBudget { budget: TEAM.budget, expected: Expected::Any });
    cluster.follow(at(2));
    assert_eq!(ids(&serve(&cluster.wallet, at(2))), [id]);
}

#[test]
fn more_than_there_is_is_not_asked_for_ahead_of_need_again_and_again() {
    let mut cluster = Cluster::new(100, 100_000, Kind::Lifetime);
    let reservation = cluster.run(&[TEAM], 10, at(1));
    let limit = 100 - cluster.pool(TEAM);
    cluster.limit(TEAM, limit);
    drop(reservation);
    let entries =
        (2..60).filter(|millis| cluster.sync(at(*millis)).is_some_and(|sent| !sent.asks.is_empty()));
    assert!(entries.count() <= 1, "the pool is empty, and no request is queued");
}

#[test]
fn a_deleted_budget_is_not_skipped_until_the_local_replica_has_deleted_it() {
    let mut cluster = Cluster::new(100, 1_000, Kind::Lifetime);
    let behind = cluster.ledger.clone();
    let id = cluster.queue(&[TEAM], 10, at(1));
    let message = cluster.wallet.next_sync(&behind, true, at(1)).unwrap();
    let (budget, expected) = (TEAM.budget, Expected::Any);
    cluster.apply(Command::RemoveBudget { budget, expected });
    let answers = cluster.deliver(&message);
    cluster.wallet.apply_response(&behind, &message, &answers, (at(1), at(2)));
    cluster.wallet.follow(&behind, at(2));
    assert_eq!(
        ids(&serve(&cluster.wallet, at(2))),
        [],
        "it would be let in again by the budget that is gone"
    );
    cluster.follow(at(3));
    assert_eq!(ids(&serve(&cluster.wallet, at(3))), [id]);
}
