//! Generates the plan of a seed.

use crate::plans::plan_format::{
    BudgetPlan, Direction, DiskFate, Fault, KindPlan, Making, Plan, RequestPlan, Timing, What,
};
use crate::plans::{crash_scenarios, extra_faults, recall_race_scenarios};
use quorate_domain::{Refill, Unit};
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// What a request costs is drawn below this.
const BOUND_MAX: u64 = 40;

impl Plan {
    /// The plan of a seed.
    #[must_use]
    pub fn of(seed: u64) -> Self {
        let scenario = recall_race_scenarios::of(seed).or_else(|| crash_scenarios::of(seed));
        let plan = scenario.unwrap_or_else(|| extra_faults::more(Self::drawn(seed)));
        // Drawn apart, so that the rest of the plan is the same with and without.
        let mut apart = ChaCha8Rng::seed_from_u64(!seed);
        let is_for_an_end_user = apart.random_bool(0.3);
        let plan = if is_for_an_end_user { plan.for_an_end_user() } else { plan };
        if apart.random_bool(0.5) { plan.by_estimates(&mut apart) } else { plan }
    }

    fn drawn(seed: u64) -> Self {
        let mut draw = ChaCha8Rng::seed_from_u64(seed);
        let nodes = draw.random_range(1..=5);
        let length_us = draw.random_range(1_000_000..8_000_000);
        let timing = timing(&mut draw);
        let budgets: Vec<_> = (0..draw.random_range(1..=4)).map(|_| budget(&mut draw)).collect();
        let count = draw.random_range(20..250);
        let kinds = Habits::of(&mut draw, length_us);
        let mut requests: Vec<_> =
            (0..count).map(|_| request(&mut draw, &kinds, nodes, budgets.len(), length_us)).collect();
        requests.sort_by_key(|request| request.at_us);
        let n_faults = if draw.random_bool(0.4) { 0 } else { draw.random_range(1..=8) };
        let mut faults: Vec<_> = (0..n_faults)
            .map(|_| {
                let at_us = strikes_at(&mut draw, &requests, length_us);
                fault(&mut draw, nodes, &budgets, at_us)
            })
            .collect();
        let again: Vec<_> = faults.iter().filter_map(|fault| crash_again(&mut draw, fault)).collect();
        faults.extend(again);
        let unheard: Vec<_> = faults.iter().filter_map(|fault| unheard(&mut draw, fault)).collect();
        faults.extend(unheard);
        faults.sort_by_key(|fault| fault.at_us);
        let starts_at_ms = 60_000 - draw.random_range(0..length_us / 1_000).min(59_000);
        Self { seed, nodes, starts_at_ms, budgets, timing, requests, faults, drift_ppm: Vec::new() }
    }
}

/// What the requests of a run have in common.
struct Habits {
    bound_max: u64,
    takes_us: u64,
    patience_us: u64,
    uses_all: bool,
    cutting: f64,
    leaving: f64,
    overrunning: f64,
    overspending: f64,
    /// Most requests come within moments of one of these instants, so that they meet; none if they come evenly.
    rushes: Vec<u64>,
}

/// A rush lasts about as long as a few messages take.
const RUSH_US: u64 = 60_000;
/// A fault that aims at the end of a request strikes so long after it at most: before all is written and reported.
const AIM_US: u64 = 40_000;

impl Habits {
    fn of(draw: &mut impl Rng, length_us: u64) -> Self {
        Self {
            bound_max: *pick(draw, &[1, 4, 10, BOUND_MAX]),
            takes_us: *pick(draw, &[2_000, 50_000, 400_000]),
            patience_us: *pick(draw, &[0, 0, 20_000, 500_000, 3_000_000]),
            uses_all: draw.random_bool(0.3),
            cutting: *pick(draw, &[0.0, 0.0, 0.5, 1.0]),
            leaving: *pick(draw, &[0.0, 0.1, 0.5]),
            overrunning: *pick(draw, &[0.0, 0.0, 0.02, 0.3]),
            overspending: *pick(draw, &[0.0, 0.0, 0.5]),
            rushes: rushes(draw, length_us),
        }
    }
}

fn rushes(draw: &mut impl Rng, length_us: u64) -> Vec<u64> {
    let count = *pick(draw, &[0, 2, 6]);
    (0..count).map(|_| draw.random_range(0..length_us)).collect()
}

fn comes_at(draw: &mut impl Rng, habits: &Habits, length_us: u64) -> u64 {
    if habits.rushes.is_empty() || draw.random_bool(0.2) {
        return draw.random_range(0..length_us);
    }
    *pick(draw, &habits.rushes) + draw.random_range(0..RUSH_US)
}

fn strikes_at(draw: &mut impl Rng, requests: &[RequestPlan], length_us: u64) -> u64 {
    if draw.random_bool(0.5) {
        return draw.random_range(0..length_us);
    }
    let aim = pick(draw, requests);
    aim.at_us + aim.takes_us + draw.random_range(0..AIM_US)
}

/// A node that has just come back dies again: while it opens its session, as likely as not.
fn crash_again(draw: &mut impl Rng, fault: &Fault) -> Option<Fault> {
    let What::Crash { node, for_us, .. } = fault.what else { return None };
    draw.random_bool(0.5).then(|| Fault {
        at_us: fault.at_us + for_us + draw.random_range(1..20_000),
        what: What::Crash { node, for_us: 5_000, disk: disk(draw, 0.5) },
    })
}

fn disk(draw: &mut impl Rng, kept: f64) -> DiskFate {
    if draw.random_bool(kept) {
        return DiskFate::Kept;
    }
    if draw.random_bool(0.5) {
        DiskFate::Lost
    } else {
        DiskFate::RolledBack { older: *pick(draw, &[0, 0, 3, 30]) }
    }
}

/// A node whose session is declared dead is cut off, and goes on with what it holds.
fn unheard(draw: &mut impl Rng, fault: &Fault) -> Option<Fault> {
    let What::Expire { node } = fault.what else { return None };
    draw.random_bool(0.7).then(|| Fault {
        at_us: fault.at_us.saturating_sub(draw.random_range(0..20_000)),
        what: What::CutOff { node, for_us: 3_000_000, which: Direction::Both },
    })
}

fn pick<'a, T>(draw: &mut impl Rng, among: &'a [T]) -> &'a T {
    &among[draw.random_range(0..among.len())]
}

fn timing(draw: &mut impl Rng) -> Timing {
    Timing {
        message_us: *pick(draw, &[200, 2_000, 20_000]),
        sync_us: *pick(draw, &[200, 3_000, 30_000]),
        lost: *pick(draw, &[0, 0, 20, 100]),
        doubled: *pick(draw, &[0, 50, 200]),
        late: *pick(draw, &[0, 0, 20, 100]),
    }
}

fn budget(draw: &mut impl Rng) -> BudgetPlan {
    let unit = *pick(draw, &[Unit::Tokens, Unit::Tokens, Unit::Requests, Unit::Permits]);
    let limit = match unit {
        Unit::Requests => draw.random_range(3..60),
        Unit::Permits => draw.random_range(1..12),
        Unit::Tokens | Unit::NanoUsd => *pick(draw, &[30, 100, 400, 2_000]) + draw.random_range(0..30),
    };
    let kind = match draw.random_range(0..10) {
        0..=2 if unit != Unit::Permits => KindPlan::Minutes,
        3..=4 if unit != Unit::Permits => KindPlan::Bucket(Refill::Minute),
        5..=6 if unit != Unit::Permits => KindPlan::Bucket(Refill::Second),
        _ => KindPlan::Lifetime,
    };
    BudgetPlan { kind, unit, limit, reserve: quorate_ledger::Reserve::Bound, making: Making::Written }
}

fn request(
    draw: &mut impl Rng,
    habits: &Habits,
    nodes: usize,
    budgets: usize,
    length_us: u64,
) -> RequestPlan {
    let bound = draw.random_range(1..=habits.bound_max);
    let actual = if habits.uses_all { bound } else { draw.random_range(0..=bound) };
    let overrun = if draw.random_bool(habits.overrunning) { draw.random_range(1..=bound) } else { 0 };
    let all = draw.random_bool(0.5);
    let mut path: Vec<usize> = (0..budgets).filter(|_| all || draw.random_bool(0.6)).collect();
    if path.is_empty() {
        path.push(draw.random_range(0..budgets));
    }
    RequestPlan {
        at_us: comes_at(draw, habits, length_us),
        node: draw.random_range(0..nodes),
        path,
        bound,
        cut_to: draw.random_bool(habits.cutting).then(|| draw.random_range(1..=bound)),
        expected: bound,
        actual: Some(if overrun > 0 { bound + overrun } else { actual }),
        takes_us: draw.random_range(1..=habits.takes_us),
        patience_us: habits.patience_us,
        leaves_after_us: draw.random_bool(habits.leaving).then(|| draw.random_range(0..=habits.takes_us)),
        may_overspend: draw.random_bool(habits.overspending),
    }
}

fn fault(draw: &mut impl Rng, nodes: usize, budgets: &[BudgetPlan], at_us: u64) -> Fault {
    let node = draw.random_range(0..nodes);
    let for_us = *pick(draw, &[5_000, 80_000, 300_000, 2_000_000]);
    let budget = draw.random_range(0..budgets.len());
    let what = match draw.random_range(0..12) {
        0..=2 => What::Crash { node, for_us, disk: disk(draw, 0.8) },
        3..=4 => {
            let which = *pick(draw, &[Direction::To, Direction::From, Direction::Both]);
            What::CutOff { node, for_us, which }
        }
        5 => What::Pause { node, for_us },
        6 => What::NoLeader { for_us: for_us.min(600_000) },
        7 => What::ClockJump { by_ms: *pick(draw, &[-3_600_000, -1_500, 400, 59_000, 3_600_000]) },
        8..=9 => What::SetLimit { budget, limit: draw.random_range(0..=budgets[budget].limit * 2) },
        10 => What::Expire { node },
        _ => What::Drain { node, for_us },
    };
    Fault { at_us, what }
}
