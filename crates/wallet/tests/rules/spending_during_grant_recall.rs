//! Recalled accounts: they spend only designated grants, and return everything else.

use super::wallet_fixture::*;
use quorate_domain::{Amount, Period};
use quorate_ledger::{Command, Kind, Sync, View};
use quorate_wallet::*;

/// Returns a team budget of 1,000 in grant mode. This node holds a grant and has reserved 10 of it.
fn cluster_with_grant() -> (Cluster, Reservation) {
    let mut cluster = Cluster::new(1_000, 100_000, Kind::Lifetime);
    let reservation = cluster.run(&[TEAM], 10, at(1));
    assert!(cluster.free(TEAM) > 100 && !cluster.account(TEAM).is_recalled());
    (cluster, reservation)
}

/// Returns that cluster after the other session has taken the whole pool, which begins a recall.
fn closed() -> (Cluster, Reservation) {
    let (mut cluster, reservation) = cluster_with_grant();
    cluster.other_asks(TEAM, cluster.pool(TEAM));
    assert!(cluster.follow(at(2)));
    cluster.sync(at(2)).unwrap();
    (cluster, reservation)
}

/// Returns a recalled account with nothing in flight, and an empty pool.
fn drained() -> Cluster {
    let (mut cluster, reservation) = closed();
    cluster.other_asks(TEAM, cluster.pool(TEAM));
    drop(reservation);
    cluster.follow(at(3));
    cluster.sync(at(3)).unwrap();
    assert_eq!((cluster.free(TEAM), cluster.pool(TEAM)), (0, 0));
    cluster
}

/// Queues a request and sends it to the ledger.
fn one_waits(cluster: &mut Cluster, tokens: u64) -> quorate_domain::PlaceId {
    let id = cluster.queue(&[TEAM], tokens, at(4));
    cluster.sync(at(4)).unwrap();
    id
}

/// Lets the other session report `returned` as its total return.
fn other_returns(cluster: &mut Cluster, returned: u64) {
    cluster.other_reports(TEAM, 0, returned);
}

#[test]
fn a_recalled_account_reserves_nothing_and_returns_its_unused_grant_at_once() {
    let (mut cluster, reservation) = cluster_with_grant();
    cluster.run_again();
    let free = cluster.free(TEAM);
    cluster.wallet.reserve(&[TEAM], cost(10), at(1)).unwrap().cancel();
    cluster.other_asks(TEAM, cluster.pool(TEAM));
    assert!(cluster.follow(at(2)), "a sync is due");
    assert!(cluster.account(TEAM).is_recalled() && reservation.is_recalled());
    assert_eq!((cluster.free(TEAM), cluster.returned(TEAM)), (0, free));
    assert_short(&cluster.wallet, 1, at(2));
    let sent = cluster.sync(at(2)).unwrap();
    assert_eq!(sent.reports[0].returned, Amount::new(free));
    assert_eq!(cluster.pool(TEAM), free);
    assert!(!cluster.follow(at(3)), "the return was reported");
}

#[test]
fn a_recalled_account_acknowledges_the_round_and_keeps_its_reservations() {
    let (mut cluster, reservation) = cluster_with_grant();
    cluster.other_asks(TEAM, cluster.pool(TEAM));
    cluster.follow(at(2));
    let round = cluster.ledger_account(TEAM).round().unwrap();
    let ack = cluster.sync(at(2)).unwrap().reports[0].heard.unwrap();
    assert_eq!((ack.round, ack.granted), (round, cluster.account(TEAM).granted()));
    assert!(!cluster.ledger_account(TEAM).is_round_under_way());
    assert_eq!(cluster.account(TEAM).in_flight(), Amount::new(10));
    drop(reservation);
}

#[test]
fn a_refund_to_a_recalled_account_is_returned_on_settlement() {
    let (mut cluster, reservation) = closed();
    let (returned, pool) = (cluster.returned(TEAM), cluster.pool(TEAM));
    let _within = reservation.settle(&cost(4));
    assert_eq!((cluster.returned(TEAM), cluster.free(TEAM)), (returned + 6, 0));
    assert!(cluster.follow(at(5)), "others may wait for it");
    cluster.sync(at(5)).unwrap();
    assert_eq!(cluster.pool(TEAM), pool + 6);
}

#[test]
fn a_request_that_was_granted_its_need_by_name_takes_it_once_the_journal_holds_a_watermark() {
    let mut cluster = drained();
    let (first, second) = (one_waits(&mut cluster, 30), one_waits(&mut cluster, 20));
    other_returns(&mut cluster, 30);
    assert!(cluster.wallet.serve(at(5)).is_empty());
    cluster.follow(at(5));
    assert!(cluster.wallet.serve(at(5)).is_empty(), "the journal has no watermark for it");
    assert!(cluster.wallet.needs_flush());
    let served = serve(&cluster.wallet, at(5));
    assert_eq!(ids(&served), [first]);
    let account = cluster.account(TEAM);
    assert_eq!((account.in_flight().get(), account.spent_bound().get()), (30, 40));
    other_returns(&mut cluster, 50);
    cluster.follow(at(6));
    assert_eq!(ids(&serve(&cluster.wallet, at(6))), [second]);
}

#[test]
fn a_designated_grant_serves_only_its_own_request() {
    let mut cluster = drained();
    let large = cluster.queue(&[TEAM], 30, at(4));
    let small = cluster.queue(&[TEAM], 20, at(4));
    // The ledger learns of the second request only.
    cluster.wallet.leave(large);
    cluster.sync(at(4)).unwrap();
    let early = cluster.queue(&[TEAM], 20, at(4));
    other_returns(&mut cluster, 20);
    cluster.follow(at(5));
    assert_eq!(ids(&serve(&cluster.wallet, at(5))), [small]);
    assert!(cluster.wallet.reserve(&[TEAM], cost(1), at(5)).is_err());
    assert!(cluster.wallet.leave(early));
}

#[test]
fn a_designated_grant_is_returned_when_its_request_leaves() {
    let mut cluster = drained();
    let id = one_waits(&mut cluster, 30);
    let before = cluster.returned(TEAM);
    other_returns(&mut cluster, 30);
    cluster.follow(at(5));
    assert!(cluster.wallet.leave(id));
    assert_eq!(cluster.returned(TEAM), before + 30);
    cluster.sync(at(5)).unwrap();
    assert_eq!((cluster.pool(TEAM), cluster.ledger_account(TEAM).queue_len()), (30, 0));
}

#[test]
fn a_grant_for_a_request_that_has_left_is_returned() {
    let mut cluster = drained();
    let id = one_waits(&mut cluster, 30);
    let before = cluster.returned(TEAM);
    assert!(cluster.wallet.leave(id));
    other_returns(&mut cluster, 30);
    assert!(cluster.follow(at(5)));
    assert_eq!(cluster.returned(TEAM), before + 30);
}

#[test]
fn an_older_view_changes_nothing() {
    let (mut cluster, reservation) = cluster_with_grant();
    let before = cluster.ledger.clone();
    cluster.other_asks(TEAM, cluster.pool(TEAM));
    cluster.follow(at(2));
    let closed = (cluster.account(TEAM).granted(), cluster.account(TEAM).statement());
    cluster.wallet.follow(&before, at(3));
    assert!(cluster.account(TEAM).is_recalled());
    assert_eq!((cluster.account(TEAM).granted(), cluster.account(TEAM).statement()), closed);
    drop(reservation);
}

#[test]
fn a_response_older_than_the_current_view_does_not_end_the_recall() {
    let (mut cluster, reservation) = cluster_with_grant();
    let id = cluster.queue(&[TEAM], 600, at(1));
    let message = cluster.wallet.next_sync(&cluster.ledger, true, at(1)).unwrap();
    cluster.limit(TEAM, 10_000);
    let answers = cluster.deliver(&message);
    cluster.limit(TEAM, 100);
    cluster.follow(at(2));
    assert!(cluster.account(TEAM).is_recalled());
    cluster.wallet.apply_response(&cluster.ledger, &message, &answers, (at(1), at(3)));
    assert!(cluster.account(TEAM).is_recalled());
    assert_eq!(cluster.free(TEAM), 0);
    cluster.wallet.leave(id);
    drop(reservation);
}

#[test]
fn an_account_has_headroom_again_after_the_recall_ends() {
    let mut cluster = drained();
    cluster.limit(TEAM, 100_000);
    // The next grant request ends central mode.
    cluster.other_asks(TEAM, 10);
    assert!(!cluster.ledger_account(TEAM).is_central());
    cluster.follow(at(5));
    assert!(!cluster.account(TEAM).is_recalled());
    cluster.run(&[TEAM], 10, at(6)).cancel();
    assert!(cluster.free(TEAM) > 0, "a refund stays here");
    cluster.wallet.reserve(&[TEAM], cost(1), at(7)).unwrap().cancel();
}

#[test]
fn a_designated_grant_becomes_headroom_when_the_recall_ends() {
    let mut cluster = drained();
    let id = one_waits(&mut cluster, 30);
    other_returns(&mut cluster, 30);
    cluster.follow(at(5));
    flush(&cluster.wallet, at(5));
    assert_eq!(cluster.free(TEAM), 0);
    cluster.limit(TEAM, 100_000);
    cluster.other_asks(TEAM, 10);
    cluster.follow(at(6));
    assert_eq!(cluster.free(TEAM), 30);
    assert_eq!(ids(&serve(&cluster.wallet, at(6))), [id]);
}

#[test]
fn a_request_that_was_granted_room_just_before_central_mode_began_asks_for_it_again() {
    let mut cluster = Cluster::new(1_000, 100_000, Kind::Lifetime);
    let id = one_waits(&mut cluster, 10);
    assert!(cluster.free(TEAM) >= 10);
    cluster.other_asks(TEAM, cluster.pool(TEAM));
    cluster.follow(at(5));
    assert_eq!(cluster.free(TEAM), 0, "it was part of a grant, which any request could spend");
    let sent = cluster.sync(at(5)).unwrap();
    assert_eq!(listed(&sent), [id.get()], "a recall voids the requests made in grant mode");
}

#[test]
fn a_request_is_resent_if_a_recall_begins_before_its_response_arrives() {
    let (mut cluster, reservation) = cluster_with_grant();
    cluster.limit(TEAM, 100_000);
    let id = cluster.queue(&[TEAM], cluster.free(TEAM) + 1, at(1));
    let message = cluster.wallet.next_sync(&cluster.ledger, true, at(1)).unwrap();
    let answers = cluster.deliver(&message);
    assert!(!cluster.ledger_account(TEAM).is_central() && message.sync.asks[0].places[0].id == id);
    cluster.other_asks(TEAM, cluster.pool(TEAM));
    cluster.follow(at(2));
    cluster.wallet.apply_response(&cluster.ledger, &message, &answers, (at(1), at(3)));
    assert!(cluster.account(TEAM).is_recalled());
    assert_eq!(listed(&cluster.sync(at(4)).unwrap()), [id.get()]);
    drop(reservation);
}

/// The replica shows the end of one recall and the start of the next in a single step.
#[test]
fn a_designated_grant_does_not_carry_over_to_the_next_recall() {
    let mut cluster = drained();
    let id = one_waits(&mut cluster, 30);
    other_returns(&mut cluster, 30);
    cluster.follow(at(5));
    assert_eq!(cluster.wallet.awaited_budget(id), None);
    let since = |cluster: &Cluster| cluster.ledger_account(TEAM).central().unwrap().since();
    let (first, returned) = (since(&cluster), cluster.returned(TEAM));
    cluster.limit(TEAM, 100_000);
    cluster.other_asks(TEAM, 10);
    assert!(!cluster.ledger_account(TEAM).is_central());
    cluster.limit(TEAM, 100);
    assert!(since(&cluster) > first);
    cluster.follow(at(6));
    assert_eq!(cluster.returned(TEAM), returned + 30);
    assert_eq!(cluster.wallet.awaited_budget(id), Some(TEAM.budget));
    assert!(serve(&cluster.wallet, at(6)).is_empty());
    assert_eq!(listed(&cluster.sync(at(6)).unwrap()), [id.get()]);
}

#[test]
fn the_queue_holds_its_partial_reservations_and_designated_grants() {
    let mut cluster = Cluster::new(1_000, 100, Kind::Lifetime);
    cluster.other_asks(KEY, 60);
    let id = cluster.queue(&[TEAM, KEY], 5, at(1));
    let state = |cluster: &Cluster| (cluster.wallet.awaited_budget(id), cluster.wallet.held_by_queue());
    assert_eq!(state(&cluster), (Some(TEAM.budget), vec![]));
    cluster.sync(at(1)).unwrap();
    assert!(serve(&cluster.wallet, at(1)).is_empty());
    let taken = (TEAM.budget, cluster.account(TEAM).window().id, Amount::new(5));
    assert_eq!(state(&cluster), (Some(KEY.budget), vec![taken]));
    cluster.sync(at(2)).unwrap();
    cluster.other_reports(KEY, 0, 60);
    cluster.follow(at(3));
    let granted = (KEY.budget, cluster.account(KEY).window().id, Amount::new(50));
    assert_eq!(state(&cluster), (None, vec![taken, granted]));
    assert_eq!(ids(&serve(&cluster.wallet, at(3))), [id]);
    assert!(cluster.wallet.held_by_queue().is_empty());
}

#[test]
fn a_request_takes_one_budget_after_the_other_and_holds_what_it_has_while_it_waits() {
    let mut cluster = Cluster::new(1_000, 100, Kind::Lifetime);
    cluster.other_asks(KEY, 60);
    let id = cluster.queue(&[TEAM, KEY], 5, at(1));
    let sent = cluster.sync(at(1)).unwrap();
    assert_eq!(sent.asks.len(), 1, "it does not ask for the second before it has the first");
    assert!(serve(&cluster.wallet, at(1)).is_empty());
    assert_eq!(cluster.account(TEAM).in_flight(), Amount::new(5));
    cluster.sync(at(2)).unwrap();
    assert_eq!(cluster.ledger_account(KEY).queue_len(), 1);
    cluster.other_reports(KEY, 0, 60);
    cluster.follow(at(3));
    let served = serve(&cluster.wallet, at(3));
    assert_eq!(ids(&served), [id]);
    assert_eq!(
        (cluster.account(TEAM).in_flight(), cluster.account(KEY).in_flight()),
        (Amount::new(5), Amount::new(50))
    );
}

#[test]
fn a_request_that_leaves_gives_back_all_it_had() {
    let mut cluster = Cluster::new(1_000, 100, Kind::Lifetime);
    cluster.other_asks(KEY, 60);
    let id = cluster.queue(&[TEAM, KEY], 5, at(1));
    cluster.sync(at(1)).unwrap();
    assert!(serve(&cluster.wallet, at(1)).is_empty());
    let free = cluster.free(TEAM);
    assert!(cluster.wallet.leave(id));
    let account = cluster.account(TEAM);
    assert_eq!((account.in_flight(), account.statement().used), (Amount::ZERO, Amount::ZERO));
    assert_eq!(cluster.free(TEAM), free + 5);
    assert!(!cluster.wallet.leave(id), "it has left already");
}

#[test]
fn a_designated_request_without_a_watermark_moves_to_the_next_window() {
    let mut cluster = Cluster::new(100, 0, Kind::Fixed(Period::Minute));
    cluster.other_asks(TEAM, 100);
    let id = one_waits(&mut cluster, 30);
    other_returns(&mut cluster, 30);
    let view = View::of(cluster.ledger_account(TEAM), cluster.wallet.session());
    assert_eq!(view.served, [(id, Amount::new(30))]);
    cluster.follow(at(5));
    // The request is no longer listed, since it lacks only a watermark.
    while cluster.sync(at(6)).is_some() {}
    cluster.pass(60_000);
    assert!(serve(&cluster.wallet, at(60_010)).is_empty(), "the grant is over");
    let mut served = vec![];
    for millis in 60_011..60_020 {
        cluster.sync(at(millis));
        served.append(&mut serve(&cluster.wallet, at(millis)));
    }
    assert_eq!(ids(&served), [id], "the next window must be requested for it");
}

#[test]
fn a_request_is_listed_again_if_a_recall_began_between_two_deliveries_of_its_message() {
    let mut cluster = Cluster::new(1_000, 100_000, Kind::Lifetime);
    let id = cluster.queue(&[TEAM], 10, at(1));
    let message = cluster.wallet.next_sync(&cluster.ledger, true, at(1)).unwrap();
    cluster.deliver(&message);
    cluster.other_asks(TEAM, cluster.pool(TEAM));
    let answers = cluster.deliver(&message);
    cluster.wallet.apply_response(&cluster.ledger, &message, &answers, (at(1), at(2)));
    assert!(cluster.account(TEAM).is_recalled());

    cluster.follow(at(2));
    while cluster.sync(at(2)).is_some() {}
    assert_eq!(ids(&serve(&cluster.wallet, at(2))), [id]);
}

#[test]
fn a_request_is_listed_again_if_the_response_shows_neither_a_recall_nor_a_grant_for_it() {
    let mut cluster = Cluster::new(1_000, 100_000, Kind::Lifetime);
    let id = cluster.queue(&[TEAM], 10, at(1));
    let message = cluster.wallet.next_sync(&cluster.ledger, true, at(1)).unwrap();
    // This stands for a first delivery whose request was dropped by the end of a recall.
    cluster.apply(Command::Sync(Sync { asks: vec![], ..message.sync.clone() }));
    let answers = cluster.deliver(&message);
    cluster.wallet.apply_response(&cluster.ledger, &message, &answers, (at(1), at(2)));
    assert_eq!(ids(&serve(&cluster.wallet, at(2))), []);

    assert_eq!(listed(&cluster.sync(at(2)).unwrap()), [id.get()]);
    assert_eq!(ids(&serve(&cluster.wallet, at(2))), [id]);
}
