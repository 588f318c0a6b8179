//! Compares fresh samples with the quality floor. Each is judged after its router was fitted, so it is a fair test.

use super::calibrate::UNSEEN_FAILURES;
use quorate_catalog::Fraction;
use quorate_catalog::learning::{Example, Fixed};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The standard errors by which samples must be below the floor. Every run of latest samples is tested again
/// and again, so a usual limit would raise false alarms.
const Z_ALARM: f64 = 4.0;
const SAMPLES_MIN: f64 = 20.0;

/// Returns a target's score. A judge that errs makes all targets look alike, so its scores are spread out again.
pub(super) fn corrected_score(example: &Example, target: usize, judge_error_rate: Fraction) -> f64 {
    let score = example.scores.get(target).map_or(0.0, |score| score.get());
    let error = if example.client.is_some() { judge_error_rate.get() } else { 0.0 };
    (score - error) / (1.0 - 2.0 * error)
}

/// Returns by how much the chosen target scored above the floor.
#[must_use]
pub fn margin(
    example: &Example,
    chosen: usize,
    best: usize,
    floor: Fraction,
    judge_error_rate: Fraction,
) -> Fixed {
    let [chosen, best] = [chosen, best].map(|target| corrected_score(example, target, judge_error_rate));
    // A corrected score can be negative. Two equally bad replies must not count against the router.
    Fixed::new(chosen - best + (1.0 - floor.get()) * best.max(0.0))
}

/// Returns whether the samples since any point in time are clearly below the floor.
#[must_use]
pub fn has_drifted(examples: &[Arc<Example>]) -> bool {
    let (mut count, mut sum, mut squares) = (0.0, 0.0, UNSEEN_FAILURES);
    let mut tool_loops = BTreeSet::new();
    let independent = examples.iter().rev().filter(|it| it.tool_loop.is_none_or(|it| tool_loops.insert(it)));
    independent.filter_map(|example| example.margin).map(Fixed::get).any(|margin| {
        (count, sum, squares) = (count + 1.0, sum + margin, squares + margin * margin);
        // The spread is taken around zero, where the mean lies if the floor just holds.
        count >= SAMPLES_MIN && sum < -Z_ALARM * f64::sqrt(squares)
    })
}
