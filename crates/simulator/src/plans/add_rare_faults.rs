//! Adds rarer faults to some plans. They use a separate random stream, so they change nothing else in a plan.

use crate::plans::plan_format::{Direction, DiskFate, Fault, FaultKind, KindPlan, Plan, RequestPlan};
use quorate_domain::{Refill, Unit};
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The largest clock drift. G3 assumes that monotonic clocks are accurate to one part in a thousand.
const DRIFT_PPM: i64 = 1_000;
/// Derives the separate stream's seed from the plan's.
const SEED_SALT: u64 = 0x7_20B1E;

/// Adds each of these with some probability: missing usage reports, clock drift, snapshot installs, jobs
/// and a long silence.
pub(crate) fn add_to(mut plan: Plan) -> Plan {
    let mut rng = ChaCha8Rng::seed_from_u64(plan.seed ^ SEED_SALT);
    if rng.random_bool(0.1) {
        for request in plan.requests.iter_mut().filter(|request| request.actual <= Some(request.bound)) {
            request.actual = request.actual.filter(|_| rng.random_bool(0.7));
        }
    }
    if rng.random_bool(0.2) {
        plan.drift_ppm = (0..plan.nodes).map(|_| rng.random_range(-DRIFT_PPM..=DRIFT_PPM)).collect();
    }
    if rng.random_bool(0.2) {
        let snapshots: Vec<_> = (0..rng.random_range(1..=6)).map(|_| snapshot(&mut rng, &plan)).collect();
        plan.faults.extend(snapshots);
        plan.faults.sort_by_key(|fault| fault.at_us);
    }
    if rng.random_bool(0.3) {
        let share = rng.random_range(0.02..0.4);
        plan.requests.iter_mut().for_each(|request| request.is_job = rng.random_bool(share));
    }
    if rng.random_bool(0.08) {
        add_silence(&mut rng, &mut plan);
    }
    plan
}

/// Silences a node for about as long as it takes to write off its share of a rate limit. The requests repeat
/// when it is back.
fn add_silence(rng: &mut impl Rng, plan: &mut Plan) {
    if let Some(budget) = plan.budgets.iter_mut().find(|budget| budget.unit != Unit::Permits) {
        budget.kind = KindPlan::Bucket(Refill::Second);
    }
    let RequestPlan { node, at_us, .. } = plan.requests[rng.random_range(0..plan.requests.len())];
    let for_us = rng.random_range(5_000_000..9_000_000);
    let what = match rng.random_range(0..5) {
        0 => FaultKind::Crash { node, for_us, disk: DiskFate::Kept },
        1 => FaultKind::CutOff { node, for_us, which: Direction::From },
        2 => FaultKind::CutOff { node, for_us, which: Direction::Both },
        _ => FaultKind::Pause { node, for_us },
    };
    plan.faults.push(Fault { at_us: at_us + rng.random_range(0..4 * plan.timing.message_us), what });
    if rng.random_bool(0.2) {
        plan.faults.push(Fault { at_us: at_us + for_us - 100_000, what: FaultKind::Expire { node } });
    }
    plan.faults.sort_by_key(|fault| fault.at_us);
    let again = plan.requests.clone().into_iter().map(|it| RequestPlan { at_us: it.at_us + for_us, ..it });
    plan.requests.extend(again);
    plan.requests.sort_by_key(|request| request.at_us);
}

/// Returns a snapshot install just after a request arrives, when its node has asked for a grant.
fn snapshot(rng: &mut impl Rng, plan: &Plan) -> Fault {
    let request = &plan.requests[rng.random_range(0..plan.requests.len())];
    let at_us = request.at_us + rng.random_range(0..=2 * plan.timing.message_us);
    Fault { at_us, what: FaultKind::Snapshot { node: request.node } }
}
