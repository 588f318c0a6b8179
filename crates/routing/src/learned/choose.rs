//! Finds the targets that are good enough for a request, with a fitted router.

use super::features::{bucket_values, by_range, lengths};
use super::task::Task;
use super::vocabulary::is_familiar;
use quorate_catalog::internal::Coverage;
use quorate_catalog::learning::{OperatingPoint, Predictor, PromptFeatures, Router};
use serde::{Deserialize, Serialize};

/// The unit of a word's stored weight.
pub(super) const WORD_UNIT: f64 = 1e-4;

/// Some of a route's up to eight targets, by index. It never has the best one, which is always good enough.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetSet(u8);

impl TargetSet {
    /// Returns whether it has the target.
    #[must_use]
    pub const fn has(self, target: usize) -> bool {
        target < 8 && self.0 >> target & 1 == 1
    }

    /// Returns the targets that both sets have.
    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub(super) fn iter(self) -> impl Iterator<Item = usize> {
        (0..8).filter(move |target| self.has(*target))
    }
}

impl FromIterator<usize> for TargetSet {
    fn from_iter<I: IntoIterator<Item = usize>>(targets: I) -> Self {
        Self(targets.into_iter().filter(|target| *target < 8).fold(0, |bits, target| bits | 1 << target))
    }
}

/// A router's predictions for a familiar task, and the measurements that apply to each.
pub struct Verdict<'a> {
    router: &'a Router,
    /// The task's own comes first.
    predictions: Vec<(&'a [OperatingPoint], Vec<f64>)>,
}

/// Predicts the losses of a client's task. Returns `None` if the router has not been measured on such a task.
///
/// A router without a `coverage` takes every task for familiar.
#[must_use]
pub fn judge_task<'a>(
    router: &'a Router,
    coverage: Option<&'a Coverage>,
    task: &Task,
    client: u64,
) -> Option<Verdict<'a>> {
    let predict = |prompt: &PromptFeatures| {
        let curve = match coverage {
            Some(kinds) => {
                &kinds.iter().find(|it| is_familiar(&it.vocabularies, prompt, Some(client)))?.curve
            }
            None => &router.curve,
        };
        Some((&curve[..], router.predictors.iter().map(|it| predicted_loss(it, prompt)).collect()))
    };
    let mut predictions: Vec<_> =
        [&task.prompt].into_iter().chain(&task.earlier).map(predict).collect::<Option<_>>()?;
    predictions.extend(task.remarks.iter().filter_map(predict));
    Some(Verdict { router, predictions })
}

impl Verdict<'_> {
    /// Returns the cheaper targets with which the route keeps `floor`: the router's choice, and those that are
    /// predicted to be no worse.
    #[must_use]
    pub fn good_enough(&self, floor: f64) -> TargetSet {
        let of_text = |(curve, losses): &(&[OperatingPoint], Vec<f64>)| {
            let losses = || self.router.predictors.iter().zip(losses.iter().copied());
            let chosen = trade_at(curve, floor, losses());
            let loss_max = losses().find(|(it, _)| Some(it.target) == chosen).map(|(_, loss)| loss);
            losses().filter(|(_, loss)| Some(*loss) <= loss_max).map(|(it, _)| it.target).collect()
        };
        self.predictions.iter().map(of_text).reduce(TargetSet::and).unwrap_or_default()
    }

    /// Returns the router's own choice for the task, which its measurements are about.
    #[must_use]
    pub fn choice(&self, floor: f64) -> usize {
        let (curve, losses) = &self.predictions[0];
        trade_at(curve, floor, self.router.predictors.iter().zip(losses.iter().copied()))
            .unwrap_or(self.router.best)
    }
}

/// Returns the index of the target for a prompt, such that the route as a whole keeps the quality `floor`.
#[must_use]
pub fn choose(router: &Router, prompt: &PromptFeatures, floor: f64) -> usize {
    let losses = router.predictors.iter().map(|predictor| (predictor, predicted_loss(predictor, prompt)));
    trade_at(&router.curve, floor, losses).unwrap_or(router.best)
}

/// Predicts how much lower than the best target a cheaper one scores.
#[must_use]
pub fn predicted_loss(predictor: &Predictor, prompt: &PromptFeatures) -> f64 {
    let ranges = by_range(prompt);
    let weights = |range: usize| {
        ranges[range]
            .iter()
            .filter_map(|word| predictor.words.get(usize::from(*word)))
            .map(|it| i32::from(*it))
    };
    // The fit has left out the instructions without a weight.
    let weighted = |range| weights(range).filter(|weight| *weight != 0).count();
    let values = bucket_values([ranges[0].len(), weighted(1), weighted(2)]);
    let of_words: f64 = (0..3).map(|range| f64::from(weights(range).sum::<i32>()) * values[range]).sum();
    let of_lengths =
        predictor.lengths.iter().zip(lengths(prompt)).map(|(weight, value)| weight.get() * value);
    of_words * WORD_UNIT + of_lengths.sum::<f64>()
}

fn trade_at<'a>(
    curve: &[OperatingPoint],
    floor: f64,
    losses: impl Iterator<Item = (&'a Predictor, f64)>,
) -> Option<usize> {
    best_trade(losses, OperatingPoint::cheapest_above(curve, floor)?.tolerance.get())
}

/// Returns the target whose saving most outweighs its loss, or `None` if no saving does.
pub(super) fn best_trade<'a>(
    losses: impl Iterator<Item = (&'a Predictor, f64)>,
    tolerance: f64,
) -> Option<usize> {
    let net = losses.map(|(predictor, loss)| (predictor.target, loss - tolerance * predictor.saving.get()));
    net.filter(|(_, net)| *net < 0.0).min_by(|one, other| one.1.total_cmp(&other.1)).map(|(target, _)| target)
}
