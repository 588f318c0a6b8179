//! Tests of the order that each strategy gives.

use super::*;
use proptest::prelude::{any, prop, prop_assert, prop_assert_eq, proptest};
use proptest::strategy::Strategy as _;
use quorate_domain::Name;
use std::collections::BTreeMap;

const ALL: [Strategy; 6] = [
    Strategy::Ordered,
    Strategy::Weighted,
    Strategy::LeastLatency,
    Strategy::LeastBusy,
    Strategy::Cheapest,
    Strategy::Consistent,
];

pub(crate) fn targets(weights: &[u32]) -> Vec<Target> {
    let target = |(index, weight): (usize, &u32)| Target {
        weight: *weight,
        ..Target::new(Name::parse(&format!("m{index}")).unwrap())
    };
    weights.iter().enumerate().map(target).collect()
}

fn index_of(model: &Name) -> usize {
    model.as_str()[1..].parse().unwrap()
}

fn choice(strategy: Strategy, number: u64) -> TargetChoice {
    let lots = SeededRng::of_request(number);
    TargetChoice { strategy, lots, affinity: None, breadth: Breadth::All, difficulty: 0 }
}

fn healthy(measure: Option<u64>) -> Option<TargetStats> {
    Some(TargetStats { is_too_small: false, standing: TargetStatus::Healthy, rank: 0, measure })
}

/// Counts how many of 4,000 requests try each target first.
fn firsts(strategy: Strategy, weights: &[u32], measures: &[Option<u64>]) -> Vec<u32> {
    let targets = targets(weights);
    let mut counts = vec![0; targets.len()];
    for number in 0..4_000 {
        let stats = |model: &Name| healthy(measures.get(index_of(model)).copied().flatten());
        let order = choice(strategy, number).order(&targets, stats);
        counts[usize::from(order.indices()[0])] += 1;
    }
    counts
}

fn assert_shares(counts: &[u32], expected: &[u32]) {
    let is_near = |(count, expected): (&u32, &u32)| count.abs_diff(*expected) <= 150;
    assert!(counts.iter().zip(expected).all(is_near), "{counts:?}, expected {expected:?}");
}

#[test]
fn weights_are_shares_of_the_requests() {
    let counts = firsts(Strategy::Weighted, &[1, 0, 3], &[]);
    assert_shares(&counts, &[1_000, 0, 3_000]);
    assert_eq!(counts[1], 0);
}

#[test]
fn the_faster_of_two_random_targets_comes_first_except_when_exploring() {
    let counts = firsts(Strategy::LeastLatency, &[1, 1], &[Some(900), Some(100)]);
    assert_shares(&counts, &[125, 3_875]);
    let counts = firsts(Strategy::LeastLatency, &[1, 1, 1], &[Some(300), Some(100), Some(200)]);
    assert_shares(&counts, &[83, 2_583, 1_333]);
}

#[test]
fn a_target_without_a_measurement_gets_an_equal_share() {
    assert_shares(&firsts(Strategy::LeastLatency, &[1, 1], &[Some(900), None]), &[2_000, 2_000]);
}

#[test]
fn the_least_busy_per_weight_comes_first_and_ties_are_random() {
    assert_eq!(firsts(Strategy::LeastBusy, &[1, 1], &[Some(5), Some(4)]), [0, 4_000]);
    assert_eq!(firsts(Strategy::LeastBusy, &[3, 1], &[Some(10), Some(4)]), [4_000, 0]);
    assert_shares(&firsts(Strategy::LeastBusy, &[1, 1], &[Some(0), Some(0)]), &[2_000, 2_000]);
}

#[test]
fn the_cheapest_comes_first_and_the_next_cheapest_after_it() {
    let measure = |model: &Name| healthy([Some(7), Some(2), None, Some(5)][index_of(model)]);
    let order = choice(Strategy::Cheapest, 0).order(&targets(&[1; 4]), measure);
    assert_eq!(order.indices(), [1, 3, 0, 2]);
}

#[test]
fn a_target_of_weight_zero_is_only_a_fallback_unless_the_strategy_is_ordered() {
    for strategy in ALL {
        let counts = firsts(strategy, &[0, 1, 1], &[Some(1), Some(2), Some(2)]);
        assert_eq!(counts[0] == 0, strategy != Strategy::Ordered, "{strategy:?}: {counts:?}");
    }
}

#[test]
fn a_hard_prompt_comes_to_a_target_for_easy_ones_only_after_all_others() {
    let mut targets = targets(&[1; 4]);
    for (target, most) in targets.iter_mut().zip([Some(30), Some(60), None, Some(100)]) {
        target.difficulty_max = most;
    }
    for (difficulty, expected) in [(30, [0, 1, 2, 3]), (31, [1, 2, 3, 0]), (100, [2, 3, 1, 0])] {
        let choice = TargetChoice { difficulty, ..choice(Strategy::Ordered, 0) };
        assert_eq!(choice.order(&targets, |_| healthy(None)).indices(), expected, "{difficulty}");
    }
    let price = |model: &Name| healthy([Some(1), Some(2), Some(9), Some(8)][index_of(model)]);
    let hard = TargetChoice { difficulty: 61, ..choice(Strategy::Cheapest, 0) };
    assert_eq!(
        hard.order(&targets, price).indices(),
        [3, 2, 1, 0],
        "the strategy orders the capable targets"
    );
}

fn homes(targets: &[Target]) -> BTreeMap<u64, u8> {
    let home = |user: u64| {
        let affinity = Some(Affinity::of(format!("user-{user}").as_bytes()));
        let choice = TargetChoice { affinity, ..choice(Strategy::Consistent, user) };
        (user, choice.order(targets, |_| healthy(None)).indices()[0])
    };
    (0..4_000).map(home).collect()
}

#[test]
fn users_are_spread_by_weight_and_each_comes_back_to_the_same_target() {
    let homes_now = homes(&targets(&[1, 1, 2]));
    let count = |index| homes_now.values().filter(|home| **home == index).count() as u32;
    assert_shares(&[count(0), count(1), count(2)], &[1_000, 1_000, 2_000]);
    assert_eq!(homes_now, homes(&targets(&[1, 1, 2])));
}

#[test]
fn when_a_target_goes_only_its_own_users_go_elsewhere() {
    let (before, after) = (homes(&targets(&[1, 1, 1])), homes(&targets(&[1, 1])));
    let moved = before.iter().filter(|(user, home)| after[user] != **home);
    assert!(moved.clone().count() > 1_000 && moved.clone().all(|(_, home)| *home == 2));
}

#[test]
fn requests_without_a_session_are_spread_at_random() {
    assert_shares(&firsts(Strategy::Consistent, &[1, 3], &[]), &[1_000, 3_000]);
}

/// Generates a target's stats, or `None` for a target that the request excludes.
fn stats() -> impl proptest::strategy::Strategy<Value = Option<TargetStats>> {
    let standing = any::<bool>()
        .prop_map(|is_healthy| if is_healthy { TargetStatus::Healthy } else { TargetStatus::CoolingDown });
    let stats = (standing, 0_usize..3, prop::option::of(any::<u64>()));
    prop::option::weighted(
        0.8,
        stats.prop_map(|(standing, rank, measure)| TargetStats {
            is_too_small: false,
            standing,
            rank,
            measure,
        }),
    )
}

proptest! {
    #[test]
    fn every_allowed_target_appears_once_sorted_by_health_and_rank(
        known in prop::collection::vec((0_u32..4, stats()), 0..20),
        strategy in (0_usize..6).prop_map(|n| ALL[n]),
        number in any::<u64>(),
    ) {
        let weights: Vec<_> = known.iter().map(|(weight, _)| *weight).collect();
        let order = choice(strategy, number).order(&targets(&weights), |model| known[index_of(model)].1);
        let indices: Vec<_> = order.indices().iter().map(|index| usize::from(*index)).collect();
        prop_assert!(indices.is_sorted_by_key(|index| known[*index].1.map(|known| (known.standing, known.rank))));
        let mut sorted = indices.clone();
        sorted.sort_unstable();
        let is_wanted = |index: &usize| known[*index].1.is_some();
        let wanted = (0..known.len().min(RouteSpec::TARGETS_MAX)).filter(is_wanted);
        prop_assert_eq!(sorted, wanted.collect::<Vec<_>>());
    }
}
