//! Compares fresh samples with the quality floor. Each is judged after its router was fitted, so it is a fair test.

use super::calibrate::UNSEEN_FAILURES;
use quorate_catalog::Fraction;
use quorate_catalog::learning::{Example, Fixed};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The standard errors by which samples must be below the floor. Every run of latest samples is tested again
/// and again, so a usual limit would raise false alarms.
const Z_ALARM: f64 = 4.0;
/// The limit for samples in which a target's own score has fallen by [`Z_FALL`] standard errors. Without it, new
/// routers would absorb a part of the loss, and the rest would take thousands of samples to show.
const Z_AFTER_FALL: f64 = 2.0;
const Z_FALL: f64 = 5.0;
const SAMPLES_MIN: usize = 20;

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
    let mut tool_loops = BTreeSet::new();
    let independent = examples.iter().rev().filter(|it| it.tool_loop.is_none_or(|it| tool_loops.insert(it)));
    let samples: Vec<_> = independent.filter(|it| it.client.is_some()).map(Arc::as_ref).collect();
    let (mut sum, mut squares, mut falls) = (0.0, UNSEEN_FAILURES, None);
    samples.iter().enumerate().filter_map(|(at, it)| Some((at, it.margin?.get()))).any(|(at, margin)| {
        (sum, squares) = (sum + margin, squares + margin * margin);
        // The spread is taken around zero, where the mean lies if the floor just holds.
        let is_below = |z: f64| at + 1 >= SAMPLES_MIN && sum < -z * f64::sqrt(squares);
        is_below(Z_ALARM)
            || (is_below(Z_AFTER_FALL) && falls.get_or_insert_with(|| score_falls(&samples))[at])
    })
}

/// Returns for each sample whether some target has scored clearly lower since then than before.
fn score_falls(latest_first: &[&Example]) -> Vec<bool> {
    let (mut falls, total) = (vec![false; latest_first.len()], latest_first.len() as f64);
    for target in 0..latest_first.first().map_or(0, |it| it.scores.len()) {
        let scores = || latest_first.iter().map(|it| corrected_score(it, target, Fraction::percent(0)));
        let mean = scores().sum::<f64>() / total;
        let variance = scores().map(|score| (score - mean).powi(2)).sum::<f64>() / total;
        let (mut count, mut sum) = (0.0, 0.0);
        for (has_fallen, score) in falls.iter_mut().zip(scores()) {
            (count, sum) = (count + 1.0, sum + score - mean);
            *has_fallen |=
                sum < -Z_FALL * f64::sqrt(variance * count * (1.0 - count / total) + UNSEEN_FAILURES);
        }
    }
    falls
}
