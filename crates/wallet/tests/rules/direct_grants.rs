//! Direct grants, and accounts that are evicted and restored.

use super::wallet_fixture::*;
use quorate_domain::MonoTime;
use quorate_ledger::{Command, DirectRequest, DirectResponse, Kind, Outcome};
use quorate_wallet::{DirectMessage, Wallet};

fn cluster() -> Cluster {
    let cluster = Cluster::new(100_000, 1, Kind::Lifetime);
    cluster.wallet.enable_direct_grants();
    cluster
}

fn send(
    cluster: &mut Cluster,
    requests: Vec<DirectRequest>,
    now: MonoTime,
) -> (DirectMessage, Vec<DirectResponse>) {
    let message = cluster.wallet.direct_message(requests, now).unwrap();
    let outcome = cluster.apply(Command::SyncDirectly(Box::new(message.sync.clone())));
    let Outcome::SyncedDirectly { responses, .. } = outcome else { panic!("{outcome:?}") };
    cluster.wallet.apply_direct_response(&cluster.ledger, &message, &responses, now);
    (message, responses)
}

fn grant(cluster: &mut Cluster, now: MonoTime) -> (DirectMessage, Vec<DirectResponse>) {
    send(cluster, vec![Wallet::direct_request(TEAM, &cost(100).into())], now)
}

fn spend(cluster: &Cluster, tokens: u64, now: MonoTime) {
    drop(cluster.wallet.reserve(&[TEAM], cost(100), now).unwrap().settle(&cost(tokens)));
}

#[test]
fn a_direct_grant_needs_no_journal_write_and_leaves_nothing_behind() {
    let mut cluster = cluster();
    for (visit, start) in [(1, 0), (2, 100_000)] {
        assert!(cluster.wallet.is_cold(TEAM.budget));
        grant(&mut cluster, at(start));
        spend(&cluster, 30, at(start));
        cluster.sync(at(start + 250)).unwrap();
        assert_eq!(cluster.pool(TEAM), 100_000 - 30 * visit);
        cluster.follow(at(start + 500));
        assert!(cluster.wallet.accounts().is_empty() && !cluster.wallet.is_cold(TEAM.budget));
        assert!(!cluster.wallet.needs_flush() && cluster.wallet.settled_windows().is_empty());

        for later in [40_000, 80_000] {
            cluster.follow(at(start + later));
        }
        send(&mut cluster, vec![], at(start + 80_000));
        assert!(cluster.ledger.session(cluster.wallet.session()).unwrap().holds.is_empty());
    }
}

#[test]
fn neither_a_lagging_replica_nor_a_late_response_revives_a_spent_grant() {
    let mut cluster = cluster();
    let (message, responses) = grant(&mut cluster, at(0));
    let lagging = cluster.ledger.clone();
    spend(&cluster, 100, at(0));
    cluster.sync(at(250)).unwrap();
    for (replica, now, n_accounts) in [(&lagging, at(500), 1), (&cluster.ledger, at(1_000), 0)] {
        cluster.wallet.follow(replica, now);
        cluster.wallet.apply_direct_response(replica, &message, &responses, now);
        assert_short(&cluster.wallet, 1, now);
        assert_eq!(cluster.wallet.accounts().len(), n_accounts);
    }
}

#[test]
fn the_journal_keeps_the_record_of_an_account_that_was_restored_before_it_was_dropped() {
    let mut cluster = cluster();
    cluster.queue(&[TEAM], 100, at(0));
    cluster.sync(at(0)).unwrap();
    drop(serve(&cluster.wallet, at(0)).remove(0).1.settle(&cost(30)));
    cluster.sync(at(0)).unwrap();
    cluster.sync(at(61_000)).unwrap();
    flush(&cluster.wallet, at(61_000));
    cluster.follow(at(62_000));
    assert!(cluster.wallet.accounts().is_empty());

    grant(&mut cluster, at(62_000));
    assert_eq!(cluster.wallet.settled_windows(), []);
    spend(&cluster, 5, at(62_000));
    cluster.sync(at(63_000)).unwrap();
    cluster.follow(at(63_000));
    assert_eq!((cluster.wallet.settled_windows().len(), cluster.pool(TEAM)), (1, 100_000 - 35));
}

#[test]
fn an_evicted_account_returns_with_as_large_a_grant_as_its_first() {
    let mut cluster = cluster();
    for start in [0, 100_000] {
        assert!(cluster.wallet.accounts().is_empty());
        cluster.queue(&[TEAM], 100, at(start));
        cluster.sync(at(start)).unwrap();
        assert_eq!(cluster.free(TEAM), 6_400);
        drop(serve(&cluster.wallet, at(start)).remove(0).1.settle(&cost(30)));
        cluster.sync(at(start)).unwrap();
        cluster.sync(at(start + 61_000)).unwrap();
        flush(&cluster.wallet, at(start + 61_000));
        cluster.follow(at(start + 62_000));
    }
}

#[test]
fn a_grant_that_the_replica_shows_first_waits_for_its_response_or_for_a_recall() {
    for (now, is_lost) in [(at(250), false), (at(5_000), false), (at(250), true)] {
        let mut cluster = cluster();
        let requests = vec![Wallet::direct_request(TEAM, &cost(100).into())];
        let message = cluster.wallet.direct_message(requests, now).unwrap();
        let outcome = cluster.apply(Command::SyncDirectly(Box::new(message.sync.clone())));
        let Outcome::SyncedDirectly { responses, .. } = outcome else { panic!("{outcome:?}") };
        cluster.follow(now);
        assert!(cluster.wallet.next_sync(&cluster.ledger, true, now).is_none());
        if is_lost {
            cluster.other_asks(TEAM, 100_000);
            assert!(cluster.follow(now));
            assert_eq!(cluster.returned(TEAM), 100);
        } else {
            cluster.wallet.apply_direct_response(&cluster.ledger, &message, &responses, now);
            spend(&cluster, 30, now);
        }
    }
}
