//! The order and the share of background requests.

use super::wallet_fixture::{Cluster, TEAM, at, cost};
use quorate_domain::{Amount, BudgetId, Refill, SessionId, Unit};
use quorate_ledger::Kind;
use quorate_wallet::{BackgroundQueue, Demand, LimitLoad, Turn};
use std::time::Duration;

const A: BudgetId = BudgetId::new(1);
const B: BudgetId = BudgetId::new(2);

fn demand(budget: BudgetId, amount: u64) -> Demand {
    Demand { amounts: vec![(budget, Amount::new(amount))], share_ppm: 200_000 }
}

fn permits(limit: u64, here: u64, elsewhere: u64) -> LimitLoad {
    let [limit, here, elsewhere] = [limit, here, elsewhere].map(Amount::new);
    LimitLoad { limit, here, elsewhere, nodes: 1, unit: Unit::Permits, period: None, spent: Amount::ZERO }
}

fn per_minute(limit: u64, spent: u64) -> LimitLoad {
    LimitLoad {
        unit: Unit::Requests,
        period: Some(Refill::Minute.span()),
        spent: Amount::new(spent),
        ..permits(limit, 0, 0)
    }
}

fn take_all(queue: &mut BackgroundQueue, amount: u64, load: LimitLoad, millis: u64) -> Vec<Turn> {
    std::iter::from_fn(|| queue.try_take(&demand(A, amount), |_| Some(load), at(millis))).take(999).collect()
}

fn served(queue: &mut BackgroundQueue, load: LimitLoad, millis: u64) -> Vec<u64> {
    queue.serve(|_| Some(load), at(millis)).into_iter().map(|(number, _)| number).collect()
}

#[test]
fn permits_are_taken_up_to_half_of_the_limit_and_never_fewer_than_the_share() {
    for (limit, here, elsewhere, expected) in [
        (100, 0, 0, 50),
        (100, 10, 0, 40),
        (100, 10, 15, 25),
        (100, 100, 0, 20),
        (100, 0, 100, 20),
        (1, 1, 0, 1),
    ] {
        let turns = take_all(&mut BackgroundQueue::default(), 1, permits(limit, here, elsewhere), 0);
        assert_eq!(turns.len(), expected, "{here} + {elsewhere} of {limit}");
    }
}

#[test]
fn the_time_that_turns_queue_for_a_permit_does_not_lower_the_share() {
    // The last case would need more turns than half of the limit.
    for (wait, run, expected) in
        [(0, 5_000, 20), (14_000, 60_000, 20), (2_000, 5_000, 20), (5_000, 5_000, 20), (2_000, 500, 10)]
    {
        let (mut queue, load) = (BackgroundQueue::default(), permits(100, 100, 0));
        let (mut turns, mut running) = (Vec::<(u64, Turn)>::new(), Vec::new());
        for millis in (0..1_480_000).step_by(100) {
            for (_, turn) in turns.extract_if(.., |(start, _)| *start + run <= millis) {
                queue.note_times(&turn, Duration::from_millis(wait), Duration::from_millis(run));
                queue.release(turn);
            }
            turns.extend(take_all(&mut queue, 1, load, millis).into_iter().map(|turn| (millis + wait, turn)));
            let started = turns.iter_mut().filter(|(start, _)| *start <= millis);
            running.push(started.map(|(_, turn)| queue.mark_reserved(turn)).collect::<Vec<()>>().len());
            assert!(turns.len() as u64 <= (21 + 20 * wait / run).min(50), "{wait} ms, for {run} ms");
        }
        let average = (running.iter().sum::<usize>() + running.len() / 2) / running.len();
        assert_eq!(average, expected, "{wait} ms, for {run} ms");
    }
}

#[test]
fn one_short_call_after_a_long_wait_adds_only_one_turn() {
    let (mut queue, load) = (BackgroundQueue::default(), permits(100, 100, 0));
    let turn = take_all(&mut queue, 1, load, 0).remove(0);
    queue.note_times(&turn, Duration::from_secs(14), Duration::from_millis(10));
    queue.release(turn);
    assert_eq!(take_all(&mut queue, 1, load, 14_010).len(), 2);
}

#[test]
fn a_turn_that_the_wallet_holds_counts_once() {
    let mut queue = BackgroundQueue::default();
    let mut turns = take_all(&mut queue, 1, permits(100, 20, 0), 0);
    turns.iter_mut().for_each(|turn| queue.mark_reserved(turn));
    assert_eq!(take_all(&mut queue, 1, permits(100, 30, 0), 0).len(), 20);
}

#[test]
fn a_spent_rate_limit_gives_exactly_the_share_whatever_the_size_of_requests() {
    // A request without a bound counts as 600.
    for (amount, peers, expected) in [(1, 0, 12_000), (100, 0, 120), (100, 2, 40), (6_000, 0, 2), (0, 0, 20)]
    {
        let (mut queue, mut count) = (BackgroundQueue::default(), 0);
        for millis in (0..60_000).step_by(20).chain([59_999]) {
            (0..peers).for_each(|peer| queue.note_peer(SessionId::new(peer), &[A], at(millis)));
            for mut turn in take_all(&mut queue, amount, per_minute(60_000, 60_000), millis) {
                queue.mark_reserved(&mut turn);
                queue.release(turn);
                count += 1;
            }
        }
        assert_eq!(count, expected, "{amount} each");
    }
}

#[test]
fn a_share_of_tokens_counts_what_was_used_and_limits_what_is_reserved() {
    let load = LimitLoad { unit: Unit::Tokens, ..per_minute(60_000, 60_000) };
    for (used, expected) in [(100, 1_150..=1_200), (2_000, 60..=61), (0, 3_000..=3_600)] {
        let (mut queue, mut count) = (BackgroundQueue::default(), 0);
        let mut running: Vec<(u64, Turn)> = Vec::new();
        for millis in (0..600_000).step_by(20) {
            for (_, mut turn) in running.extract_if(.., |(end, _)| *end <= millis) {
                queue.mark_reserved(&mut turn);
                queue.settle(&mut turn, &cost(used));
                queue.release(turn);
                count += 1;
            }
            running.extend(
                take_all(&mut queue, 1_000, load, millis).into_iter().map(|turn| (millis + 2_000, turn)),
            );
            assert!(running.len() <= 12);
        }
        assert!(expected.contains(&count), "{count} requests of {used}");
    }
}

#[test]
fn a_burst_leaves_half_of_a_bucket_and_an_unused_share_is_not_saved_up() {
    for (spent, expected) in [(0, 30), (20, 10), (60, 1)] {
        assert_eq!(
            take_all(&mut BackgroundQueue::default(), 1, per_minute(60, spent), 900_000).len(),
            expected
        );
    }
}

#[test]
fn a_turn_that_reserves_nothing_is_refunded() {
    let (mut queue, load) = (BackgroundQueue::default(), per_minute(60, 60));
    let turn = take_all(&mut queue, 1, load, 0).remove(0);
    queue.release(turn);
    assert_eq!(take_all(&mut queue, 1, load, 0).len(), 1);
}

#[test]
fn a_node_divides_by_all_nodes_at_first_and_then_by_those_that_it_hears_from() {
    let (mut queue, load) = (BackgroundQueue::default(), LimitLoad { nodes: 3, ..permits(60, 0, 0) });
    queue.note_peer(SessionId::new(7), &[A], at(0));
    queue.note_peer(SessionId::new(8), &[B], at(0));
    assert_eq!(
        [0, 100, 999, 1_000].map(|millis| take_all(&mut queue, 1, load, millis).len()),
        [10, 5, 0, 15]
    );
}

#[test]
fn a_node_announces_a_limit_until_its_requests_have_ended() {
    let mut queue = BackgroundQueue::default();
    let turn = take_all(&mut queue, 1, permits(1, 0, 0), 0).remove(0);
    assert_eq!(queue.active_limits(at(5_000)), [A]);
    queue.release(turn);
    assert_eq!(queue.active_limits(at(5_000)), []);
}

#[test]
fn small_requests_do_not_overtake_a_large_one_but_other_limits_are_served() {
    let (mut queue, load) = (BackgroundQueue::default(), per_minute(600, 200));
    queue.join(3, vec![demand(A, 1)]);
    queue.join(2, vec![demand(A, 500)]);
    queue.join(1, vec![demand(A, 2)]);
    queue.join(4, vec![demand(A, 1), demand(B, 1)]);
    assert_eq!(served(&mut queue, load, 0), [1, 4]);
    assert!(take_all(&mut queue, 1, load, 0).is_empty());
    assert_eq!(served(&mut queue, load, 999), [0; 0]);
    assert_eq!(served(&mut queue, load, 1_000), [2]);
    queue.leave(3);
    assert!(!queue.has_waiting());
}

#[test]
fn the_load_counts_spending_once_and_other_nodes_grants_only_after_a_recall() {
    let mut cluster = Cluster::new(6_000, 1, Kind::Bucket(Refill::Minute));
    let load = |cluster: &Cluster| {
        let load = LimitLoad::of(TEAM.budget, &cluster.ledger, &cluster.wallet).unwrap();
        [load.spent, load.here, load.elsewhere].map(Amount::get)
    };
    cluster.other_asks(TEAM, 100);
    let reservation = cluster.run(&[TEAM], 10, at(0));
    assert_eq!(load(&cluster), [0, 10, 0]);
    let _overrun = reservation.settle(&cost(7));
    assert_eq!(load(&cluster), [0, 7, 0]);
    cluster.sync(at(1));
    assert_eq!(load(&cluster), [7, 0, 0]);
    cluster.pass(50);
    cluster.other_asks(TEAM, 4_000);
    assert_eq!(load(&cluster), [2, 0, 4_100]);

    let lifetime = Cluster::new(6_000, 1, Kind::Lifetime);
    assert_eq!(LimitLoad::of(TEAM.budget, &lifetime.ledger, &lifetime.wallet), None);
}

#[test]
fn a_request_above_the_whole_share_of_tokens_holds_up_no_other() {
    let load = |spent| LimitLoad { unit: Unit::Tokens, ..per_minute(60_000, spent) };
    let mut queue = BackgroundQueue::default();
    queue.join(1, vec![demand(A, 40_000)]);
    queue.join(2, vec![demand(A, 100)]);
    assert_eq!(served(&mut queue, load(55_000), 0), [2]);
    assert_eq!(served(&mut queue, load(55_000), 60_000), [0; 0]);
    assert_eq!(take_all(&mut BackgroundQueue::default(), 40_000, load(20_000), 0).len(), 1);
}
