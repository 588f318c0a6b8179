//! Advance grants: requested while the open window is in use, and spendable once the journal records the next
//! window's start.

use super::wallet_fixture::*;
use quorate_domain::{Amount, BootId, MonoTime, NodeId, Period, WindowId};
use quorate_ledger::*;
use quorate_wallet::{JournalBatch, ReserveError, SyncMessage};
use std::thread;
use std::time::Duration;

const MINUTE: u64 = 60_000;
/// A time by which every budget's next window is requested. That happens 5 to 25 seconds before the open one
/// ends.
const SOON: u64 = MINUTE - 4_900;
const NEXT: WindowId = WindowId::beginning(quorate_domain::LogTime::from_millis(MINUTE));

/// Returns a cluster that has served one request in the first minute.
fn in_use() -> Cluster {
    let mut cluster = Cluster::new(1_000, 1_000, Kind::Fixed(Period::Minute));
    let _overrun = cluster.run(&[TEAM], 10, at(1)).settle(&cost(10));
    cluster.sync(at(1));
    cluster
}

fn pass_to(cluster: &mut Cluster, from: u64, to: u64) -> MonoTime {
    cluster.pass(to - from);
    cluster.apply(Command::Tick);
    at(to)
}

/// Returns that cluster shortly before the second minute, with an advance grant for it.
fn granted_ahead() -> Cluster {
    let mut cluster = in_use();
    let now = pass_to(&mut cluster, 1, SOON);
    let asks = cluster.sync(now).unwrap().asks;
    assert_eq!(asks.iter().map(|ask| ask.window).collect::<Vec<_>>(), [Some(NEXT)]);
    flush(&cluster.wallet, now);
    cluster
}

/// Advances log time to the start of the second minute.
fn log_reaches_next(cluster: &mut Cluster) -> MonoTime {
    let now = pass_to(cluster, SOON, MINUTE);
    cluster.follow(now);
    now
}

/// Advances log time to the second minute, and journals that.
fn begins(cluster: &mut Cluster) -> MonoTime {
    let now = log_reaches_next(cluster);
    flush(&cluster.wallet, now);
    now
}

/// Crashes the wallet's node and opens its next session from these journal writes. Returns the second
/// minute's pool.
fn free_after_a_crash(mut cluster: Cluster, journal: &[JournalBatch]) -> u64 {
    cluster.apply(Command::Tick);
    let session = cluster.wallet.session();
    let begun = journal.last().unwrap().begun;
    let marks = journal.iter().flat_map(JournalBatch::written);
    let evidence =
        Evidence::Intact { generation: 9, marks: marks.filter(|mark| begun.allows(mark)).collect() };
    let (node, boot, previous) = (NodeId::new(2), BootId::new(9), session);
    cluster.apply(Command::OpenSession(OpenSession { node, boot, previous, evidence }));
    cluster.pool(TEAM)
}

#[test]
fn an_advance_grant_is_spendable_without_a_sync_once_its_window_begins() {
    let mut cluster = granted_ahead();
    let now = begins(&mut cluster);
    let reservation = cluster.wallet.reserve(&[TEAM], cost(10), now).unwrap();
    assert_eq!(reservation.taken().map(|(_, window, _)| window).collect::<Vec<_>>(), [NEXT]);
}

#[test]
fn an_advance_grant_is_not_spent_before_log_time_reaches_its_window() {
    let cluster = granted_ahead();
    // The open window's grant has ended by this node's clock, but log time has not advanced.
    let refused = cluster.wallet.reserve(&[TEAM], cost(10), at(MINUTE)).map(|_| ());
    assert_eq!(refused, Err(ReserveError::Short(TEAM.budget)));
    assert_eq!(cluster.account(TEAM).window().id, WindowId::LIFETIME, "the first window begins at zero");
}

#[test]
fn an_advance_grant_is_not_spent_before_one_journal_write_records_the_window_start() {
    let mut cluster = granted_ahead();
    assert!(!cluster.wallet.needs_flush());
    let now = log_reaches_next(&mut cluster);
    assert_short(&cluster.wallet, 10, now);
    assert!(cluster.wallet.needs_flush());
    let marks = cluster.wallet.marks(now);
    assert_eq!((marks.lines.len(), marks.is_empty(), marks.begun.upto), (0, false, NEXT.start()));
    cluster.wallet.journalled(&marks, now);
    assert!(cluster.wallet.reserve(&[TEAM], cost(10), now).is_ok());
    assert!(cluster.wallet.marks(now).is_empty());
}

#[test]
fn a_node_that_dies_before_a_window_begins_is_charged_nothing_of_it_however_late_it_returns() {
    let mut cluster = in_use();
    let now = pass_to(&mut cluster, 1, SOON);
    cluster.sync(now);
    let ahead = cluster.wallet.marks(now);
    assert!(ahead.lines.iter().any(|line| line.account.window().id == NEXT && !line.spent_bound.is_zero()));
    cluster.wallet.journalled(&ahead, now);
    cluster.pass(MINUTE - SOON + 1_000);
    assert_eq!(free_after_a_crash(cluster, &[ahead]), 1_000);
}

#[test]
fn a_crash_after_the_window_start_is_journalled_is_charged_its_watermark() {
    let mut cluster = in_use();
    let now = pass_to(&mut cluster, 1, SOON);
    cluster.sync(now);
    let ahead = cluster.wallet.marks(now);
    cluster.wallet.journalled(&ahead, now);
    let now = log_reaches_next(&mut cluster);
    let begun = cluster.wallet.marks(now);
    cluster.wallet.journalled(&begun, now);
    let bound =
        cluster.wallet.reserve(&[TEAM], cost(10), now).map(|_| cluster.account(TEAM).spent_bound().get());
    assert_eq!(
        bound.map(|bound| (bound > 0, free_after_a_crash(cluster, &[ahead, begun]))),
        Ok((true, 1_000 - bound.unwrap()))
    );
}

#[test]
fn a_skipped_next_window_does_not_replace_a_later_one() {
    let mut cluster = granted_ahead();
    // The node stalls until the third minute, and the first response that it gets is for that window.
    let now = pass_to(&mut cluster, SOON, 2 * MINUTE + 1);
    let _overrun = cluster.run(&[TEAM], 10, now).settle(&cost(10));
    let open = cluster.account(TEAM).window().id;
    assert_eq!(open.start().millis(), 2 * MINUTE);
    cluster.follow(now);
    flush(&cluster.wallet, now);
    cluster.follow(now);
    assert_eq!(cluster.account(TEAM).window().id, open);
    assert!(cluster.wallet.reserve(&[TEAM], cost(10), now).is_ok());
}

#[test]
fn a_request_that_waits_over_the_edge_is_served_from_what_was_granted_ahead() {
    let mut cluster = granted_ahead();
    let id = cluster.queue(&[TEAM], 10, at(MINUTE));
    assert_eq!(ids(&serve(&cluster.wallet, at(MINUTE))), []);
    let now = begins(&mut cluster);
    assert_eq!(ids(&serve(&cluster.wallet, now)), [id]);
}

#[test]
fn an_unused_advance_grant_is_returned() {
    let mut cluster = granted_ahead();
    begins(&mut cluster);
    let idle = at(2 * MINUTE - 1);
    cluster.sync(idle);
    let granted = cluster.account(TEAM).granted();
    cluster.sync(idle);
    assert!(!granted.is_zero());
    assert_eq!(cluster.ledger.budget(TEAM.budget).unwrap().current().outstanding(), Amount::ZERO);
}

#[test]
fn a_node_that_leaves_gives_back_what_it_was_granted_ahead() {
    let mut cluster = granted_ahead();
    cluster.wallet.fence();
    cluster.wallet.give_back_all();
    cluster.sync(at(SOON));
    let next = cluster.ledger.budget(TEAM.budget).unwrap().next().unwrap();
    assert_eq!((next.outstanding(), cluster.wallet.is_at_rest()), (Amount::ZERO, true));
}

#[test]
fn an_idle_budget_gets_no_advance_grant() {
    const HOUR: u64 = 60 * MINUTE;
    for (last_used, asked) in [(HOUR - 50_000, 1), (HOUR - 70_000, 0)] {
        let mut cluster = Cluster::new(1_000, 1_000, Kind::Fixed(Period::Hour));
        cluster.pass(last_used - 1);
        let _overrun = cluster.run(&[TEAM], 10, at(last_used)).settle(&cost(10));
        cluster.sync(at(last_used));
        let now = pass_to(&mut cluster, last_used, HOUR - 4_900);
        let asks = cluster.sync(now).map(|sync| sync.asks).unwrap_or_default();
        assert_eq!(asks.len(), asked, "{asks:?}");
    }
}

#[test]
fn a_late_response_does_not_reopen_an_ended_window() {
    let mut cluster = granted_ahead();
    let now = at(MINUTE);
    cluster.queue(&[TEAM], 10, now);
    let message = cluster.wallet.next_sync(&cluster.ledger, true, now).unwrap();
    cluster.pass(MINUTE - SOON - 1);
    // The ledger applies the message in the last millisecond of the first minute.
    let answers = cluster.deliver(&message);
    cluster.pass(1);
    let now = at(MINUTE + 1);
    cluster.apply(Command::Tick);
    cluster.follow(now);
    assert_eq!(serve(&cluster.wallet, now).len(), 1);
    cluster.wallet.apply_response(&cluster.ledger, &message, &answers, (at(MINUTE), now));
    assert_eq!(cluster.account(TEAM).window().id, NEXT);
    while cluster.sync(now).is_some() {}
    let budget = cluster.ledger.budget(TEAM.budget).unwrap();
    assert_eq!(budget.account(WindowId::LIFETIME).unwrap().outstanding(), Amount::ZERO);
}

#[test]
fn the_first_watermark_of_a_window_is_journalled_with_its_start() {
    let mut cluster = Cluster::new(1_000, 10_000, Kind::Fixed(Period::Minute));
    cluster.pass(60_000);
    cluster.queue(&[TEAM], 10, at(1));
    cluster.sync(at(1)).unwrap();
    let marks = cluster.wallet.marks(at(1));
    let [mark] = &marks.lines[..] else { panic!("one account is to be spent from: {marks:?}") };
    assert!(mark.account.window().id.start().millis() >= 60_000);
    assert!(marks.begun.upto >= mark.account.window().id.start(), "its mark would prove nothing: {marks:?}");
}

/// The local replica is behind, so the node learns of the window from the grant response.
#[test]
fn a_response_opens_a_window_for_the_journal_even_if_the_replica_is_behind() {
    let mut cluster = Cluster::new(1_000, 1_000, Kind::Fixed(Period::Minute));
    let (behind, now) = (cluster.ledger.clone(), at(MINUTE));
    cluster.pass(MINUTE);
    cluster.queue(&[TEAM], 10, now);
    while serve(&cluster.wallet, now).is_empty() {
        let message = cluster.wallet.next_sync(&behind, false, now).expect("a request is queued");
        let answers = cluster.deliver(&message);
        assert!(!answers.iter().any(|answer| matches!(answer, Answer::WindowOver { .. })));
        cluster.wallet.apply_response(&behind, &message, &answers, (now, now));
    }
    assert_eq!(cluster.wallet.marks(now).begun.upto, NEXT.start());
}

/// Applies a response over and over while the journal writer rolls the window, each time at another moment.
fn assert_one_open_account_after_races(respond: impl Fn() -> (Cluster, SyncMessage, Vec<Answer>)) {
    for micros in 0..200 {
        let (cluster, message, answers) = respond();
        let (wallet, now) = (&cluster.wallet, at(MINUTE));
        // The journal writer rolls the windows of queued requests.
        cluster.queue(&[TEAM], 10, now);
        let marks = wallet.marks(now);
        thread::scope(|scope| {
            let journal_writer = scope.spawn(|| {
                thread::sleep(Duration::from_micros(micros));
                wallet.journalled(&marks, now);
            });
            while !journal_writer.is_finished() {
                wallet.apply_response(&cluster.ledger, &message, &answers, (at(SOON), now));
            }
        });
        assert_eq!(wallet.account(TEAM.budget).map(|open| open.window().id), Some(NEXT));
        assert_eq!(wallet.accounts().iter().filter(|it| it.window().id == NEXT).count(), 1);
    }
}

#[test]
fn an_advance_grant_that_is_seen_again_while_its_window_rolls_opens_no_second_account() {
    assert_one_open_account_after_races(|| {
        let mut cluster = in_use();
        let soon = pass_to(&mut cluster, 1, SOON);
        let message = cluster.wallet.next_sync(&cluster.ledger, true, soon).unwrap();
        let answers = cluster.deliver(&message);
        cluster.wallet.apply_response(&cluster.ledger, &message, &answers, (soon, soon));
        log_reaches_next(&mut cluster);
        (cluster, message, answers)
    });
}

#[test]
fn news_of_a_windows_end_does_not_retire_the_account_that_has_just_rolled_in() {
    assert_one_open_account_after_races(|| {
        let mut cluster = granted_ahead();
        cluster.queue(&[TEAM], 900, at(SOON));
        let message = cluster.wallet.next_sync(&cluster.ledger, true, at(SOON)).unwrap();
        log_reaches_next(&mut cluster);
        let answers = cluster.deliver(&message);
        assert!(matches!(answers[..], [Answer::WindowOver { .. }]));
        (cluster, message, answers)
    });
}

/// Lets the wallet open the third minute, whose id it returns.
fn opens_third(cluster: &mut Cluster, from: u64) -> WindowId {
    let now = pass_to(cluster, from, 2 * MINUTE);
    cluster.run(&[TEAM], 10, now).cancel();
    let third = cluster.account(TEAM).window().id;
    assert!(third > NEXT);
    third
}

#[test]
fn late_news_of_a_windows_end_does_not_retire_the_account_of_a_later_one() {
    let mut cluster = in_use();
    let id = cluster.queue(&[TEAM], 900, at(1));
    let message = cluster.wallet.next_sync(&cluster.ledger, true, at(1)).unwrap();
    cluster.wallet.leave(id);
    pass_to(&mut cluster, 1, MINUTE);
    let answers = cluster.deliver(&message);
    assert!(matches!(answers[..], [Answer::WindowOver { current, .. }] if current.id == NEXT));
    let third = opens_third(&mut cluster, MINUTE);
    cluster.wallet.apply_response(&cluster.ledger, &message, &answers, (at(1), at(2 * MINUTE)));
    assert_eq!(cluster.wallet.account(TEAM.budget).map(|open| open.window().id), Some(third));
}

#[test]
fn a_lost_advance_grant_in_an_old_replica_does_not_replace_the_account_of_a_later_window() {
    let mut cluster = in_use();
    let soon = pass_to(&mut cluster, 1, SOON);
    let message = cluster.wallet.next_sync(&cluster.ledger, true, soon).unwrap();
    cluster.deliver(&message);
    cluster.wallet.sync_failed(&message);
    let replica = cluster.ledger.clone();
    let third = opens_third(&mut cluster, SOON);
    for now in [at(2 * MINUTE), at(2 * MINUTE + 1)] {
        cluster.wallet.follow(&replica, now);
        flush(&cluster.wallet, now);
    }
    assert_eq!(cluster.account(TEAM).window().id, third);
}

#[test]
fn a_lost_grant_in_an_old_replica_does_not_reopen_a_finished_window() {
    let mut cluster = in_use();
    let (first, rest) = (cluster.account(TEAM), cluster.free(TEAM));
    cluster.queue(&[TEAM], rest, at(1));
    let _overrun = serve(&cluster.wallet, at(1)).remove(0).1.settle(&cost(rest));
    let id = cluster.queue(&[TEAM], 10, at(1));
    let message = cluster.wallet.next_sync(&cluster.ledger, true, at(1)).unwrap();
    cluster.deliver(&message);
    cluster.wallet.sync_failed(&message);
    let replica = cluster.ledger.clone();
    let message = cluster.wallet.next_sync(&replica, true, at(1)).unwrap();
    cluster.wallet.leave(id);
    let now = pass_to(&mut cluster, 1, MINUTE);
    let answers = cluster.deliver(&message);
    assert!(matches!(answers[..], [Answer::WindowOver { .. }]));
    cluster.wallet.apply_response(&replica, &message, &answers, (at(1), now));
    cluster.wallet.sync_failed(&cluster.wallet.next_sync(&replica, true, now).unwrap());
    assert!(cluster.wallet.accounts().is_empty());

    cluster.wallet.follow(&replica, now);
    assert!(cluster.wallet.account(TEAM.budget).is_none());
    assert_eq!(
        first.granted(),
        View::of(replica.budget(TEAM.budget).unwrap().current(), cluster.wallet.session()).granted
    );
}
