//! The rejection of queued requests, and the proof that a denial needs.

use super::wallet_fixture::*;
use quorate_domain::{MonoTime, PlaceId, Refill};
use quorate_ledger::{Command, Kind};
use quorate_wallet::*;

/// Returns a budget of 100 that the other session holds entirely, and a request with a deadline at 10 ms.
fn one_waits(tokens: u64) -> (Cluster, PlaceId) {
    let mut cluster = Cluster::new(100, 100_000, Kind::Lifetime);
    cluster.other_asks(TEAM, 100);
    let id = cluster.wallet.queue([TEAM].into(), cost(tokens), at(1), at(10));
    cluster.sync(at(1));
    (cluster, id)
}

fn rejections(cluster: &Cluster, as_of: Option<MonoTime>, now: MonoTime) -> Vec<(PlaceId, Option<Cause>)> {
    let cause = |refusal| match refusal {
        Refusal::Denied { cause, budget, .. } if budget == TEAM.budget => Some(cause),
        Refusal::Denied { .. } | Refusal::Unavailable => None,
    };
    let refused = cluster.wallet.reject_queued(&cluster.ledger, as_of, now);
    refused.into_iter().map(|(id, refusal)| (id, cause(refusal))).collect()
}

#[test]
fn too_big_and_spent_are_denied_at_once_by_an_up_to_date_replica() {
    for (tokens, used, cause) in [(101, 0, Cause::TooBig), (50, 51, Cause::Spent)] {
        let (mut cluster, id) = one_waits(tokens);
        cluster.other_reports(TEAM, used, 0);
        assert!(cluster.wallet.needs_barrier(&cluster.ledger, at(2)));
        assert_eq!(rejections(&cluster, None, at(2)), []);
        assert_eq!(rejections(&cluster, Some(at(0)), at(2)), [], "the replica may be behind");
        assert_eq!(rejections(&cluster, Some(at(1)), at(2)), [(id, Some(cause))]);
    }
}

#[test]
fn an_unservable_request_is_not_sent_to_the_ledger() {
    let (cluster, id) = one_waits(101);
    assert_eq!(cluster.ledger_account(TEAM).queue_len(), 0);
    assert!(cluster.wallet.leave(id));
}

#[test]
fn held_is_denied_only_at_the_last_call_and_with_proof() {
    let (mut cluster, id) = one_waits(10);
    assert!(!cluster.wallet.needs_barrier(&cluster.ledger, at(9)), "others may return something");
    assert_eq!(rejections(&cluster, Some(at(9)), at(9)), []);
    assert_eq!(rejections(&cluster, Some(at(10)), at(10)), [], "there is no proof yet");
    cluster.sync(at(10)).unwrap();
    assert_eq!(rejections(&cluster, Some(at(11)), at(11)), [], "the round awaits an acknowledgement");
    cluster.other_reports(TEAM, 0, 0);
    assert_eq!(rejections(&cluster, Some(at(9)), at(9)), [], "its deadline has not passed");
    assert_eq!(rejections(&cluster, None, at(12)), [(id, Some(Cause::Held))], "a round needs no barrier");
}

#[test]
fn a_request_is_served_from_the_returns_of_a_round() {
    let (mut cluster, id) = one_waits(10);
    cluster.sync(at(10)).unwrap();
    cluster.other_reports(TEAM, 0, 10);
    cluster.follow(at(11));
    assert_eq!(rejections(&cluster, Some(at(11)), at(11)), []);
    assert_eq!(ids(&serve(&cluster.wallet, at(11))), [id]);
}

#[test]
fn the_grant_of_a_silent_holder_counts_as_doubtful_shortly_after_the_last_call() {
    let (mut cluster, id) = one_waits(10);
    cluster.sync(at(10)).unwrap();
    assert_eq!(rejections(&cluster, None, at(259)), []);
    let refused = cluster.wallet.reject_queued(&cluster.ledger, None, at(260));
    let [(refused, Refusal::Denied { cause: Cause::Held, doubtful, .. })] = refused[..] else {
        panic!("{refused:?}")
    };
    assert_eq!((refused, doubtful.get()), (id, 100));
}

#[test]
fn a_silent_holder_does_not_block_proof_for_a_later_request() {
    let (mut cluster, first) = one_waits(10);
    cluster.sync(at(10)).unwrap();
    cluster.wallet.leave(first);
    let stuck = cluster.ledger_account(TEAM).round().unwrap();
    let id = cluster.wallet.queue([TEAM].into(), cost(10), at(20), at(20));
    cluster.sync(at(20)).unwrap();
    assert!(cluster.sync(at(21)).is_none(), "the next round is called for already");
    cluster.sync(at(120)).unwrap();
    assert!(cluster.ledger_account(TEAM).round().unwrap() > stuck, "it is waited for no longer");
    assert_eq!(rejections(&cluster, None, at(269)), []);
    assert_eq!(rejections(&cluster, None, at(270)), [(id, Some(Cause::Held))]);
}

#[test]
fn a_denial_due_to_dead_sessions_reports_the_amount_in_doubt() {
    let (mut cluster, id) = one_waits(10);
    cluster.other_reports(TEAM, 60, 0);
    cluster.apply(Command::ExpireSession { session: cluster.other });
    let refused = cluster.wallet.reject_queued(&cluster.ledger, Some(at(2)), at(2));
    let [(refused, Refusal::Denied { cause: Cause::InDoubt, doubtful, .. })] = refused[..] else {
        panic!("{refused:?}")
    };
    assert_eq!((refused, doubtful.get()), (id, 40));
}

#[test]
fn a_request_that_reaches_a_budget_after_its_deadline_gets_the_full_proof_timeout() {
    let mut cluster = Cluster::new(100, 100_000, Kind::Lifetime);
    cluster.other_asks(TEAM, 100);
    cluster.run(&[KEY], 10, at(1)).cancel();
    let id = cluster.wallet.queue([KEY, TEAM].into(), cost(10), at(1), at(10));
    assert_eq!(ids(&serve(&cluster.wallet, at(500))), [], "it has what it needs of the key's");
    assert_eq!(rejections(&cluster, None, at(999)), []);
    assert_eq!(rejections(&cluster, None, at(1_000)), [(id, None)]);
}

#[test]
fn a_granted_request_is_not_rejected_while_the_journal_is_written() {
    let (mut cluster, id) = one_waits(10);
    cluster.sync(at(10)).unwrap();
    cluster.other_reports(TEAM, 90, 10);
    cluster.follow(at(11));
    for now in [at(11), at(300), at(600)] {
        assert_eq!(rejections(&cluster, Some(now), now), []);
    }
    assert_eq!(ids(&serve(&cluster.wallet, at(600))), [id]);
}

/// Returns a request with a deadline at 900 ms and a designated grant of 10. By the last response, the rate
/// limit's grants lapsed at about 500 ms.
fn granted_after_a_lapse() -> (Cluster, PlaceId) {
    let mut cluster = Cluster::new(100, 100_000, Kind::Bucket(Refill::Second));
    cluster.other_asks(TEAM, 100);
    let id = cluster.wallet.queue([TEAM].into(), cost(10), at(1), at(900));
    cluster.sync(at(1)).unwrap();
    cluster.other_reports(TEAM, 0, 10);
    cluster.follow(at(950));
    assert_eq!(ids(&serve(&cluster.wallet, at(950))), []);
    (cluster, id)
}

#[test]
fn a_granted_request_is_rejected_as_unavailable_if_its_lapsed_grant_is_not_renewed() {
    let (cluster, id) = granted_after_a_lapse();
    assert_eq!(rejections(&cluster, None, at(1_399)), [], "it may be renewed");
    assert_eq!(rejections(&cluster, None, at(1_400)), [(id, None)]);
    assert!(cluster.wallet.leave(id));
    assert_eq!(cluster.returned(TEAM), 10);
}

#[test]
fn a_granted_request_is_served_once_its_lapsed_grant_is_renewed() {
    let (mut cluster, id) = granted_after_a_lapse();
    cluster.sync(at(951)).unwrap();
    assert_eq!(rejections(&cluster, Some(at(1_400)), at(1_400)), []);
    assert_eq!(ids(&serve(&cluster.wallet, at(1_400))), [id]);
}

#[test]
fn a_granted_request_is_not_rejected_before_the_wallet_sees_the_grant() {
    let (mut cluster, _) = one_waits(10);
    cluster.sync(at(10)).unwrap();
    cluster.other_reports(TEAM, 90, 10);
    assert_eq!(rejections(&cluster, Some(at(11)), at(11)), []);
}

#[test]
fn an_unreachable_ledger_causes_unavailable_and_never_a_denial() {
    for tokens in [10, 101] {
        let (cluster, id) = one_waits(tokens);
        let (none, before_timeout) = (None, at(509));
        assert_eq!(rejections(&cluster, none, at(100)), []);
        let early = rejections(&cluster, none, before_timeout);
        assert!(early.is_empty(), "{early:?}");
        assert_eq!(rejections(&cluster, none, at(510)), [(id, None)]);
    }
}

/// Returns a team rate limit that the other session has just spent entirely.
fn empty_bucket(limit: u64, refill: Refill) -> Cluster {
    let mut cluster = Cluster::new(limit, 100_000, Kind::Bucket(refill));
    cluster.other_asks(TEAM, limit);
    cluster.other_reports(TEAM, limit, 0);
    cluster
}

#[test]
fn an_unservable_request_is_denied_and_does_not_count_against_later_ones() {
    let mut cluster = empty_bucket(100, Refill::Minute);
    let deadline = at(30_001);
    let large = cluster.wallet.queue([TEAM].into(), cost(90), at(1), deadline);
    let fits = cluster.wallet.queue([TEAM].into(), cost(45), at(1), deadline);
    let behind = cluster.wallet.queue([TEAM].into(), cost(5), at(1), deadline);
    let late = cluster.wallet.queue([TEAM].into(), cost(1), at(1), deadline);
    let asks = cluster.sync(at(1)).unwrap().asks;
    let asked: Vec<PlaceId> = asks[0].places.iter().map(|place| place.id).collect();
    assert_eq!(asked, [fits, behind], "fifty refill in half a minute");
    let spent = [(large, Some(Cause::Spent)), (late, Some(Cause::Spent))];
    assert_eq!(rejections(&cluster, Some(at(1)), at(2)), spent);
}

#[test]
fn a_queue_may_exceed_the_capacity_if_enough_refills_within_its_wait_timeout() {
    let mut cluster = empty_bucket(10, Refill::Second);
    let queue = |cluster: &Cluster| cluster.wallet.queue([TEAM].into(), cost(1), at(1), at(2_001));
    let queued: Vec<PlaceId> = (0..21).map(|_| queue(&cluster)).collect();
    cluster.sync(at(1)).unwrap();
    let last = [(queued[20], Some(Cause::Spent))];
    assert_eq!(rejections(&cluster, Some(at(1)), at(2)), last, "twenty refill in two seconds");
}

#[test]
fn the_next_deadline_is_the_earliest_in_the_queue() {
    let (cluster, id) = one_waits(10);
    cluster.wallet.queue([TEAM].into(), cost(1), at(2), at(7));
    assert_eq!(cluster.wallet.next_deadline(), Some(at(7)));
    cluster.wallet.leave(id);
    assert_eq!(cluster.wallet.queue_len(), 1);
}
