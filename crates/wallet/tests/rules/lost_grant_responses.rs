//! Grants whose response was lost. The wallet finds them in its replica, so none stays outstanding for ever
//! (I5).

use super::wallet_fixture::*;
use quorate_domain::{Amount, Period, WindowId};
use quorate_ledger::{Command, Expected, Kind, View};

/// The interval of the scan for lost grants.
const SEARCH_MS: u64 = 5_000;

/// Returns a per-minute budget. The wallet has just scanned.
fn cluster() -> Cluster {
    let cluster = Cluster::new(100_000, 0, Kind::Fixed(Period::Minute));
    cluster.follow(at(SEARCH_MS));
    cluster
}

/// Obtains a grant for a queued request, but loses the response. The request then leaves.
fn lose_response(cluster: &mut Cluster, millis: u64) {
    let free = cluster.wallet.account(TEAM.budget).map_or(0, |account| account.free().get());
    let granted = granted(cluster);
    let id = cluster.queue(&[TEAM], free + 1, at(millis));
    let message = cluster.wallet.next_sync(&cluster.ledger, true, at(millis)).unwrap();
    cluster.deliver(&message);
    cluster.wallet.sync_failed(&message);
    cluster.wallet.leave(id);
    assert!(self::granted(cluster) > granted);
}

/// Returns the ledger's total granted to the node in the open window.
fn granted(cluster: &Cluster) -> Amount {
    View::of(cluster.ledger_account(TEAM), cluster.wallet.session()).granted
}

/// Returns the outstanding grants of a window, or `None` once the ledger has dropped it.
fn outstanding(cluster: &Cluster, window: WindowId) -> Option<Amount> {
    Some(cluster.ledger.budget(TEAM.budget).unwrap().account(window)?.outstanding())
}

/// Advances log time by a minute, serves a request at `now`, and syncs until nothing is left to send.
fn next_minute(cluster: &mut Cluster, now: u64) {
    cluster.pass(60_000);
    cluster.queue(&[TEAM], 10, at(now));
    while cluster.sync(at(now)).is_some() {}
    let served = serve(&cluster.wallet, at(now));
    assert_eq!(served.len(), 1);
    served.into_iter().for_each(|(_, reservation)| reservation.cancel());
    while cluster.sync(at(now)).is_some() {}
}

/// Scans early in the second minute, and asserts that nothing of `window` stays outstanding.
fn assert_next_scan_returns_all(cluster: &mut Cluster, window: WindowId) {
    cluster.follow(at(60_200));
    while cluster.sync(at(60_200)).is_some() {}
    assert_eq!(outstanding(cluster, window), Some(Amount::ZERO));
}

#[test]
fn a_grant_with_a_lost_response_is_found_and_can_be_spent() {
    let mut cluster = cluster();
    lose_response(&mut cluster, SEARCH_MS + 1);
    let granted = granted(&cluster);
    assert!(cluster.wallet.account(TEAM.budget).is_none());
    cluster.follow(at(2 * SEARCH_MS - 1));
    assert!(cluster.wallet.account(TEAM.budget).is_none(), "it is searched for now and then");
    cluster.follow(at(2 * SEARCH_MS));
    assert_eq!(cluster.account(TEAM).granted(), granted);
    // The next response sets the grant's validity.
    cluster.run(&[TEAM], 100, at(2 * SEARCH_MS + 1)).cancel();
}

#[test]
fn a_grant_with_a_lost_response_in_an_ended_window_is_found_and_returned() {
    let mut cluster = cluster();
    let _within = cluster.run(&[TEAM], 10, at(SEARCH_MS + 1)).settle(&cost(7));
    let first = cluster.ledger_account(TEAM).window().id;
    let known = cluster.account(TEAM).granted();
    lose_response(&mut cluster, SEARCH_MS + 2);
    next_minute(&mut cluster, 60_100);
    let stray = outstanding(&cluster, first).unwrap();
    assert!(!stray.is_zero(), "of {known} the ledger has all back, and more was granted");
    assert_eq!(cluster.wallet.settled_windows(), [(TEAM.budget, first)]);
    assert_next_scan_returns_all(&mut cluster, first);
    let account = cluster.ledger.budget(TEAM.budget).unwrap().account(first).unwrap();
    assert_eq!(account.used(), Amount::new(7), "and what was spent of it stays spent");
    assert_eq!(
        cluster.wallet.settled_windows(),
        [(TEAM.budget, first)],
        "the journal need not hold it any longer"
    );
}

#[test]
fn a_grant_is_found_and_returned_of_a_window_the_node_never_knew_of() {
    let mut cluster = cluster();
    let first = cluster.ledger_account(TEAM).window().id;
    lose_response(&mut cluster, SEARCH_MS + 1);
    next_minute(&mut cluster, 60_100);
    assert!(!outstanding(&cluster, first).unwrap().is_zero());
    assert_next_scan_returns_all(&mut cluster, first);
}

#[test]
fn a_scan_that_finds_nothing_sends_nothing_and_reopens_no_account() {
    let mut cluster = cluster();
    cluster.run(&[TEAM], 10, at(SEARCH_MS + 1)).cancel();
    next_minute(&mut cluster, 60_100);
    let accounts = cluster.wallet.accounts().len();
    cluster.follow(at(60_200));
    assert!(cluster.sync(at(60_200)).is_none());
    assert_eq!(cluster.wallet.accounts().len(), accounts);
}

#[test]
fn a_second_loss_in_the_same_window_is_found_too() {
    let mut cluster = cluster();
    let first = cluster.ledger_account(TEAM).window().id;
    lose_response(&mut cluster, SEARCH_MS + 1);
    cluster.follow(at(2 * SEARCH_MS));
    while cluster.sync(at(2 * SEARCH_MS)).is_some() {}
    let found = cluster.account(TEAM).granted();
    lose_response(&mut cluster, 2 * SEARCH_MS + 1);
    next_minute(&mut cluster, 60_100);
    assert!(!outstanding(&cluster, first).unwrap().is_zero(), "more than {found} was granted");
    assert_next_scan_returns_all(&mut cluster, first);
}

#[test]
fn an_account_whose_budget_is_gone_is_forgotten_with_its_mark_and_its_request_still_ends() {
    let mut cluster = cluster();
    let runs = cluster.run(&[TEAM], 10, at(SEARCH_MS));
    let window = cluster.account(TEAM).window().id;
    cluster.apply(Command::RemoveBudget { budget: TEAM.budget, expected: Expected::Any });
    let mut searches = 0;
    while cluster.wallet.account(TEAM.budget).is_some() {
        searches += 1;
        assert!(searches <= 16, "a part of them each time, and all in a minute and a half");
        cluster.follow(at((1 + searches) * SEARCH_MS));
    }
    assert!(cluster.wallet.settled_windows().contains(&(TEAM.budget, window)));
    assert!(runs.settle(&cost(7)).is_durable());
    assert!(cluster.wallet.is_at_rest());
}

#[test]
fn the_next_scan_drops_a_deleted_budget_and_a_later_one_the_records_of_its_last_request() {
    let mut cluster = cluster();
    let runs = cluster.run(&[TEAM], 10, at(SEARCH_MS));
    let records = [(TEAM.budget, cluster.account(TEAM).window().id)];
    cluster.apply(Command::RemoveBudget { budget: TEAM.budget, expected: Expected::Any });
    cluster.follow(at(2 * SEARCH_MS));
    assert!(cluster.wallet.accounts().is_empty());
    assert_eq!(cluster.wallet.settled_windows(), records);
    cluster.follow(at(3 * SEARCH_MS));
    assert_eq!(cluster.wallet.settled_windows(), []);

    // The settlement writes to the tally, and its overrun to the journal.
    assert!(cluster.wallet.record_or_owe(&mut runs.settle(&cost(20))).is_empty());
    assert_eq!(flush(&cluster.wallet, at(3 * SEARCH_MS)), 1);
    cluster.follow(at(4 * SEARCH_MS));
    assert_eq!(cluster.wallet.settled_windows(), records);
    cluster.follow(at(5 * SEARCH_MS));
    assert!(!cluster.wallet.has_settled_windows());
}

#[test]
fn the_scan_drops_a_deleted_budget_although_the_ledger_has_forgotten_the_session() {
    let mut cluster = cluster();
    cluster.run(&[TEAM], 10, at(SEARCH_MS)).cancel();
    let session = cluster.wallet.session();
    cluster.apply(Command::RemoveBudget { budget: TEAM.budget, expected: Expected::Any });
    cluster.apply(Command::ExpireSession { session });
    assert!(cluster.ledger.session(session).is_none());
    cluster.follow(at(2 * SEARCH_MS));
    assert!(cluster.wallet.accounts().is_empty());
}
