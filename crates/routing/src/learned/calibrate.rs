//! Measures the cost and the quality of each setting of a router.
//!
//! Settings are tested from the most cautious on, and the first that fails ends the search. That keeps the
//! confidence without a correction for the number of settings.
//!
//! Source: Angelopoulos et al., "Learn then Test", fixed sequence testing.

use super::choose::best_trade;
use quorate_catalog::learning::{Fixed, OperatingPoint, Predictor};
use std::collections::BTreeMap;

/// The confidence with which a router keeps its quality floor.
pub const CONFIDENCE: f64 = 0.99;
/// The one-sided normal quantile of [`CONFIDENCE`].
pub(super) const Z: f64 = 2.326;
const STEPS: usize = 200;
/// The variance of this many complete failures is added, because a small sample may show none by chance.
pub(super) const UNSEEN_FAILURES: f64 = 3.0;

/// One example, as the calibration needs it.
pub(super) struct Case {
    /// The index of the first case of the same tool loop, or else its own.
    pub(super) group: usize,
    pub(super) client: Option<u64>,
    /// The score of each target.
    pub(super) scores: Vec<f64>,
    /// The cost of each target.
    pub(super) costs: Vec<f64>,
    /// Each predictor's loss, by weights that have not seen this example.
    pub(super) held_out_losses: Vec<f64>,
    /// Each predictor's loss, by the final weights.
    pub(super) final_losses: Vec<f64>,
}

/// Returns the settings from all requests at the best target to all at the cheapest.
pub(super) fn curve(cases: &[&Case], predictors: &[Predictor], best: usize) -> Vec<OperatingPoint> {
    let held_out = tolerances(cases.iter().map(|case| &*case.held_out_losses), predictors);
    let in_use = tolerances(cases.iter().map(|case| &*case.final_losses), predictors);
    let (mut quality_low, others) = (Fixed::new(1.0), without_largest_client(cases));
    let point = |(held_out, in_use): (f64, f64)| {
        let point = measure(cases, predictors, best, held_out);
        quality_low = quality_low.min(point.quality_low);
        // One client's good scores must not hide that the others probably miss the floor.
        if others.iter().map(|case| case.scores[best]).sum::<f64>() >= 1.0 {
            let OperatingPoint { quality, quality_high, .. } = measure(&others, predictors, best, held_out);
            quality_low = quality_low.min(Fixed::new(f64::midpoint(quality.get(), quality_high.get())));
        }
        // Folds split a prompt that is often repeated, but the final weights move all of it or none. So they
        // may move no larger a share than was measured.
        OperatingPoint { tolerance: Fixed::new(held_out.min(in_use)), quality_low, ..point }
    };
    held_out.into_iter().zip(in_use).map(point).collect()
}

fn without_largest_client<'a>(cases: &[&'a Case]) -> Vec<&'a Case> {
    let mut counts = BTreeMap::<u64, usize>::new();
    cases.iter().filter_map(|case| case.client).for_each(|client| *counts.entry(client).or_default() += 1);
    let Some((largest, _)) = counts.into_iter().max_by_key(|(_, count)| *count) else { return Vec::new() };
    cases.iter().copied().filter(|case| case.client != Some(largest)).collect()
}

/// Returns the quantiles of the tolerance at which an example moves to a cheaper target.
fn tolerances<'a>(losses: impl Iterator<Item = &'a [f64]>, predictors: &[Predictor]) -> Vec<f64> {
    let mut crossings = Vec::new();
    for losses in losses {
        // An example skips a target if a still cheaper one pays off earlier.
        let next = |&(_, from_loss, from_saving): &(f64, f64, f64)| {
            let targets = losses.iter().zip(predictors.iter().map(|it| it.saving.get()));
            let cheaper = targets.filter(|(_, saving)| *saving > from_saving);
            let moves =
                cheaper.map(|(loss, saving)| ((loss - from_loss) / (saving - from_saving), *loss, saving));
            moves.min_by(|one, other| one.0.total_cmp(&other.0))
        };
        crossings
            .extend(std::iter::successors(next(&(0.0, 0.0, 0.0)), next).map(|(tolerance, ..)| tolerance));
    }
    crossings.sort_by(f64::total_cmp);
    // Each lies halfway to the previous crossing, and below its own after it is rounded.
    let before = |at: usize| Some(f64::midpoint(*crossings.get(at)?, crossings[at.saturating_sub(1)]) - 2e-6);
    let inner = (1..STEPS).filter_map(|step| before(crossings.len() * step / STEPS));
    let [lowest, highest] = [f64::MIN, f64::MAX].map(|end| Fixed::new(end).get());
    [lowest].into_iter().chain(inner).chain([highest]).collect()
}

fn measure(cases: &[&Case], predictors: &[Predictor], best: usize, tolerance: f64) -> OperatingPoint {
    let choose =
        |case: &Case| best_trade(predictors.iter().zip(case.held_out_losses.iter().copied()), tolerance);
    let routed: Vec<_> = cases.iter().map(|case| (*case, choose(case).unwrap_or(best))).collect();
    let sum =
        |value: &dyn Fn(&Case, usize) -> f64| routed.iter().map(|(case, to)| value(case, *to)).sum::<f64>();
    let best_share = sum(&|_, to| f64::from(to == best)) / cases.len() as f64;
    // Corrected scores can be negative, so a few examples may have no positive sum.
    let best_score = sum(&|case, _| case.scores[best]).max(f64::EPSILON);
    let quality = if best_share < 1.0 { sum(&|case, to| case.scores[to]) / best_score } else { 1.0 };
    // The standard error of a ratio of two sums, by the delta method.
    let mut residuals = vec![0.0; cases.iter().map(|case| case.group + 1).max().unwrap_or(0)];
    routed
        .iter()
        .for_each(|(case, to)| residuals[case.group] += case.scores[*to] - quality * case.scores[best]);
    let squares: f64 = residuals.iter().map(|residual| residual * residual).sum();
    let error = if best_share < 1.0 { (squares + UNSEEN_FAILURES).sqrt() / best_score } else { 0.0 };
    let best_cost = sum(&|case, _| case.costs[best]);
    OperatingPoint {
        tolerance: Fixed::new(tolerance),
        best_share: Fixed::new(best_share),
        cost: Fixed::new(if best_cost > 0.0 { sum(&|case, to| case.costs[to]) / best_cost } else { 1.0 }),
        quality: Fixed::new(quality),
        quality_low: Fixed::new(quality - Z * error),
        quality_high: Fixed::new(quality + Z * error),
    }
}
