//! Scripted plans for races that random plans almost never hit: unreserved budget moves during a recall
//! round, so that the round misses it.
//!
//! In two of them, a request for nearly a whole budget is about to be denied. One node holds a large grant,
//! and its requests end at no cost just then. Enough is always unreserved for the large request, but the
//! ledger never sees all of it at once.

use crate::plans::plan_format::{Direction, Fault, FaultKind, Plan, RequestPlan};
use crate::plans::shared_parts_of_scripted_plans::{SMALL, plan, small, timing};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const HOLDER: usize = 0;
const SPENDER: usize = 1;
/// The node that receives the large request.
const LARGE: usize = 2;
/// The approximate time of the race.
const MOMENT_US: u64 = 1_000_000;

/// Returns a scripted plan for 3 of every 16 seeds.
pub(crate) fn of(seed: u64) -> Option<Plan> {
    match seed % 16 {
        7 => Some(late_recall_response(seed)),
        11 => Some(grant_before_central_mode(seed)),
        15 => Some(unseen_spending(seed)),
        _ => None,
    }
}

/// Lets a third node, unaware of central mode, spend from its grant while the holder's refunds make up for
/// it.
fn unseen_spending(seed: u64) -> Plan {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let limit = rng.random_range(200..400);
    // The first request obtains the holder's grant.
    let held = rng.random_range(3..10);
    let mut requests = vec![small(100_000, HOLDER, 0, MOMENT_US)];
    for _ in 0..held {
        let ends = MOMENT_US + rng.random_range(20_000..80_000);
        requests.push(small(300_000, HOLDER, 0, ends - 300_000));
    }
    requests.push(small(400_000, SPENDER, 0, 1_000));
    for _ in 0..rng.random_range(1..4) {
        requests.push(small(MOMENT_US + rng.random_range(20_000..80_000), SPENDER, SMALL, 400_000));
    }
    let bound = limit - SMALL * (held + 1) - rng.random_range(0..SMALL);
    let at_us = MOMENT_US - rng.random_range(0..20_000);
    requests.push(RequestPlan { bound, actual: Some(bound), ..small(at_us, LARGE, 0, 400_000) });
    let cut_off =
        |at_us, node, which| Fault { at_us, what: FaultKind::CutOff { node, for_us: 80_000, which } };
    let faults = vec![
        cut_off(MOMENT_US - 20_000, SPENDER, Direction::To),
        cut_off(MOMENT_US + rng.random_range(0..50_000), HOLDER, Direction::From),
    ];
    plan(seed, limit, timing(20_000, 0), requests, faults)
}

/// Delays a response to one round until the next has begun, so that it omits the refunds since then.
fn late_recall_response(seed: u64) -> Plan {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let limit = rng.random_range(300..500);
    let mut requests = vec![small(100_000, HOLDER, 0, 250_000)];
    let moments: Vec<u64> = (0..8).map(|number| MOMENT_US + number * 600_000).collect();
    let ends: Vec<u64> = moments.iter().map(|moment| moment + rng.random_range(5_000..60_000)).collect();
    requests.extend(ends.iter().map(|end| small(300_000, HOLDER, 0, end - 300_000)));
    for moment in moments {
        for (at_us, excess) in [(moment, SMALL), (moment + rng.random_range(40_000..95_000), 0)] {
            let held = SMALL * ends.iter().filter(|end| **end > at_us).count() as u64;
            let bound = limit - held + excess - rng.random_range(0..SMALL);
            requests.push(RequestPlan { bound, ..small(at_us, LARGE, 0, 1_000) });
        }
    }
    plan(seed, limit, timing(4_000, 150), requests, Vec::new())
}

/// Covers a request with an ordinary grant, and starts central mode before its node has received that grant.
fn grant_before_central_mode(seed: u64) -> Plan {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let limit = rng.random_range(9_000..12_000);
    let queued = RequestPlan { bound: 200, patience_us: 3_000_000, ..small(MOMENT_US, HOLDER, 0, 1_000) };
    let at_us = MOMENT_US + rng.random_range(0..20_000);
    let large = RequestPlan { bound: limit - 1_000, ..small(at_us, LARGE, 0, 1_000) };
    let first = RequestPlan { bound: 1, ..small(100_000, HOLDER, 0, 1_000) };
    plan(seed, limit, timing(20_000, 0), vec![first, queued, large], Vec::new())
}
