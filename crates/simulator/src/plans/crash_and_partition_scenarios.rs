//! Scripted plans in which a crash or a partition hits one critical moment.
//!
//! They cover a message from a dead process, a crash between a response and the journal write, a lost
//! node with jobs, and a partitioned node that keeps spending its share of a rate limit.

use crate::plans::plan_format::{Direction, DiskFate, Fault, FaultKind, KindPlan, Plan, RequestPlan, Timing};
use crate::plans::shared_parts_of_scripted_plans::{SMALL, plan, small, timing};
use quorate_domain::Refill;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The node that crashes or is partitioned.
const VICTIM: usize = 0;
/// A node that stays healthy.
const SURVIVOR: usize = 1;
/// The approximate time of the fault.
const MOMENT_US: u64 = 1_000_000;
/// The capacity of the rate limit.
const CAPACITY: u64 = 1_000;

/// Returns a scripted plan for 8 of every 64 seeds.
pub(crate) fn of(seed: u64) -> Option<Plan> {
    match seed % 64 {
        3 => Some(stale_opening(seed)),
        9 => Some(lose_node_with_jobs(seed)),
        19 => Some(crash_after_overrun(seed)),
        25 => Some(renew_lapsed_grant(seed)),
        35 => Some(spend_expired_grant(seed)),
        41 => Some(lower_while_refilling(seed)),
        51 => Some(spend_grant_in_doubt(seed)),
        57 => Some(spend_while_silent(seed)),
        _ => None,
    }
}

/// Crashes a node while it opens a session. The node restarts, opens another session and spends, and then its
/// first command arrives.
fn stale_opening(seed: u64) -> Plan {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let crash =
        |at_us| Fault { at_us, what: FaultKind::Crash { node: VICTIM, for_us: 5_000, disk: DiskFate::Kept } };
    let again_at = MOMENT_US + 5_000 + rng.random_range(1..4_000);
    let requests = (0..40).map(|number| small(number * 50_000, VICTIM, 4, 60_000)).collect();
    let timing = Timing { doubled: 300, ..timing(4_000, 300) };
    plan(seed, 2_000, timing, requests, vec![crash(MOMENT_US), crash(again_at)])
}

/// Crashes a node just after a provider has billed beyond the bound, while the node journals the overrun of
/// two budgets.
fn crash_after_overrun(seed: u64) -> Plan {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let ends = MOMENT_US + rng.random_range(0..2_000);
    let on_both_budgets = |request| RequestPlan { path: vec![0, 1], ..request };
    let overran = |number: u64| on_both_budgets(small(ends - 200_000 - number, VICTIM, 25, 200_000));
    // The first request obtains a grant and raises the watermark.
    let first = std::iter::once(on_both_budgets(small(100_000, VICTIM, 0, 1_000)));
    let requests = first.chain((0..rng.random_range(1..4)).map(overran)).collect();
    let mute = FaultKind::CutOff { node: VICTIM, for_us: 70_000, which: Direction::From };
    let crash = FaultKind::Crash { node: VICTIM, for_us: 80_000, disk: DiskFate::Kept };
    let faults = vec![
        Fault { at_us: ends - 5_000, what: mute },
        Fault { at_us: ends + rng.random_range(1..15_000), what: crash },
    ];
    let timing = Timing { sync_us: 30_000, ..timing(2_000, 0) };
    let plan = plan(seed, 2_000, timing, requests, faults);
    let budgets = [plan.budgets.clone(), plan.budgets.clone()].concat();
    Plan { budgets, ..plan }
}

/// Partitions a node and declares it dead. One refill period later its grant counts as spent, and refills.
/// The node then tries to spend the grant, so its drifting clock must have expired the grant in time.
fn spend_expired_grant(seed: u64) -> Plan {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let declared = MOMENT_US + rng.random_range(0..300_000);
    let spends_at = declared + 3_500_000 + rng.random_range(0..1_000_000);
    let drift_ppm = rng.random_range(-450_000..=450_000);
    Plan { drift_ppm: vec![drift_ppm, 0], ..cut_off(seed, Refill::Second, declared, spends_at) }
}

/// Does the same while the grant is still valid, so the ledger must not have refilled it yet.
fn spend_grant_in_doubt(seed: u64) -> Plan {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let declared = MOMENT_US + rng.random_range(0..1_000_000);
    cut_off(seed, Refill::Minute, declared, 18_000_000 + rng.random_range(0..8_000_000))
}

/// Partitions a node without declaring it dead. It spends while its grant is still valid, so the ledger must not
/// have written that off yet.
fn spend_while_silent(seed: u64) -> Plan {
    let mut plan = spend_grant_in_doubt(seed);
    plan.faults.retain(|fault| !matches!(fault.what, FaultKind::Expire { .. }));
    plan
}

/// Partitions a node until its grant is written off, and another node has spent the refill. The node then renews
/// the grant, and a long request frees all of it.
fn renew_lapsed_grant(seed: u64) -> Plan {
    let back_at = 100_000_000;
    let long = RequestPlan { bound: CAPACITY / 4, ..small(100_000, VICTIM, 0, back_at + 350_000) };
    // The second request leaves a grant request that the node repeats.
    let mut requests = vec![long, small(back_at - 3_000_000, VICTIM, 0, 1_000)];
    requests.extend((1..85).map(|number| small(back_at - number * 5_000, SURVIVOR, SMALL, 1_000)));
    requests.extend((0..25).map(|number| small(back_at + 500_000 + number * 500, VICTIM, SMALL, 1_000)));
    let what = FaultKind::CutOff { node: VICTIM, for_us: back_at - MOMENT_US, which: Direction::Both };
    let mut plan = plan(seed, CAPACITY, timing(1_000, 0), requests, vec![Fault { at_us: MOMENT_US, what }]);
    plan.budgets[0].kind = KindPlan::Bucket(Refill::Minute);
    plan
}

/// Lowers a rate limit while requests wait for its refill, so that one entry refills, grants and lowers.
fn lower_while_refilling(seed: u64) -> Plan {
    let waiting =
        |number| RequestPlan { patience_us: 3_000_000, ..small(MOMENT_US + number, VICTIM, SMALL, 1_000) };
    let at_us = MOMENT_US + ChaCha8Rng::seed_from_u64(seed).random_range(100_000..400_000);
    let lower = Fault { at_us, what: FaultKind::SetLimit { budget: 0, limit: 180 } };
    let mut plan = plan(seed, 200, timing(1_000, 0), (0..30).map(waiting).collect(), vec![lower]);
    plan.budgets[0].kind = KindPlan::Bucket(Refill::Second);
    plan
}

/// Loses the disk of a node with requests in flight. Its jobs are settled before or after the operator resolves
/// its session, and another node then spends the rest.
fn lose_node_with_jobs(seed: u64) -> Plan {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut job = |node| {
        let takes_us = if rng.random_bool(0.5) { 1_000 } else { 3_000_000 };
        RequestPlan { is_job: true, ..small(100_000, node, rng.random_range(0..SMALL), takes_us) }
    };
    let mut requests = vec![job(VICTIM), job(VICTIM), job(SURVIVOR)];
    requests.extend((0..4).map(|number| small(MOMENT_US - 100_000 + number, VICTIM, SMALL, 300_000)));
    requests.extend((0..40).map(|number| small(4_000_000 + number * 20_000, SURVIVOR, SMALL, 1_000)));
    let what = FaultKind::Crash { node: VICTIM, for_us: 80_000, disk: DiskFate::Lost };
    plan(seed, 400, timing(1_000, 0), requests, vec![Fault { at_us: MOMENT_US, what }])
}

/// Partitions a node that holds part of a rate limit, and declares it dead. Later that node and another both
/// spend as much as they can.
fn cut_off(seed: u64, refill: Refill, declared: u64, spends_at: u64) -> Plan {
    let part = |number: u64, at_us, node, bound| RequestPlan {
        bound,
        actual: Some(bound),
        patience_us: 300_000,
        ..small(at_us + number, node, 0, 2_000)
    };
    // A node holds only what it uses, so this request runs into the partition, and then frees its bound.
    let first = RequestPlan {
        actual: Some(0),
        takes_us: spends_at - declared + 399_000,
        ..part(0, declared - 400_000, VICTIM, CAPACITY / 5)
    };
    let held = (0..130).map(|number| part(number * 100, spends_at, VICTIM, 4));
    let rest = (0..24).map(|number| part(number * 100, spends_at - 50_000, SURVIVOR, CAPACITY / 25));
    let requests = std::iter::once(first).chain(held).chain(rest).collect();
    let for_us = spends_at + 2_000_000 - declared;
    let which = Direction::Both;
    let faults = vec![
        Fault { at_us: declared - 100_000, what: FaultKind::CutOff { node: VICTIM, for_us, which } },
        Fault { at_us: declared, what: FaultKind::Expire { node: VICTIM } },
    ];
    let mut plan = plan(seed, CAPACITY, timing(1_000, 0), requests, faults);
    plan.budgets[0].kind = KindPlan::Bucket(refill);
    Plan { nodes: 2, ..plan }
}
