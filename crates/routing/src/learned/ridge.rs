//! Ridge regression over prompt features, solved by conjugate gradients.

use super::features::{BUCKETS, LENGTH_FEATURES, QUESTION, bucket_values, by_range, lengths};
use quorate_catalog::learning::PromptFeatures;

/// The number of weights: first those of the words, then those of the lengths.
pub(super) const WIDTH: usize = BUCKETS + LENGTH_FEATURES;
const PENALTY: f64 = 15.0;
/// An instruction gets a weight if this many examples have it and as many lack it, and if their losses differ by
/// this many standard errors.
const INSTRUCTION_MIN: f64 = 10.0;
const INSTRUCTION_Z: f64 = 4.0;
const STEPS_MAX: usize = 40;
/// The solver stops when the squared residual has shrunk to this share.
const RESIDUAL_SHARE: f64 = 1e-8;

/// One row of the design matrix.
#[derive(Clone, Copy)]
pub(super) struct Row<'a> {
    /// The buckets of each range, and their value.
    ranges: [(&'a [u16], f64); 3],
    lengths: [f64; LENGTH_FEATURES],
}

impl<'a> Row<'a> {
    pub(super) fn of(prompt: &'a PromptFeatures) -> Self {
        let ranges = by_range(prompt);
        let values = bucket_values(ranges.map(<[u16]>::len));
        Self { ranges: std::array::from_fn(|at| (ranges[at], values[at])), lengths: lengths(prompt) }
    }

    pub(super) fn predict(&self, weights: &[f64]) -> f64 {
        let of_range = |(words, value): (&[u16], f64)| {
            words.iter().map(|word| weights[usize::from(*word)]).sum::<f64>() * value
        };
        self.ranges.into_iter().map(of_range).sum::<f64>() + dot(&self.lengths, &weights[BUCKETS..])
    }

    fn add_to(&self, sum: &mut [f64], factor: f64) {
        for (words, value) in self.ranges {
            words.iter().for_each(|word| sum[usize::from(*word)] += factor * value);
        }
        add_scaled(&mut sum[BUCKETS..], &self.lengths, factor);
    }
}

/// The buckets that get a weight: all words of questions, and some instructions.
///
/// An instruction counts only if it clearly matters. Today's date may be in all current requests and in few examples, so
/// a chance weight would shift every prediction, and the calibration would not notice.
pub(super) struct Columns(Vec<bool>);

impl Columns {
    /// Takes each example's prompt and loss.
    pub(super) fn of(examples: &[(&PromptFeatures, f64)]) -> Self {
        let (n_all, mut sums) = (examples.len() as f64, vec![(0.0, 0.0); BUCKETS]);
        let mean = examples.iter().map(|(_, loss)| loss).sum::<f64>() / n_all;
        let variance = examples.iter().map(|(_, loss)| (loss - mean).powi(2)).sum::<f64>() / n_all;
        for (prompt, loss) in examples {
            for bucket in by_range(prompt).into_iter().flatten() {
                let (count, excess) = &mut sums[usize::from(*bucket)];
                (*count, *excess) = (*count + 1.0, *excess + loss - mean);
            }
        }
        let matters = |(count, excess): (f64, f64)| {
            let error = (variance * count * (1.0 - count / n_all)).sqrt();
            count.min(n_all - count) >= INSTRUCTION_MIN && excess.abs() > INSTRUCTION_Z * error
        };
        Self((0..BUCKETS).map(|bucket| QUESTION.contains(&bucket) || matters(sums[bucket])).collect())
    }

    pub(super) fn has(&self, bucket: usize) -> bool {
        self.0.get(bucket) == Some(&true)
    }

    /// Returns a prompt without its other buckets.
    pub(super) fn select(&self, prompt: &PromptFeatures) -> PromptFeatures {
        let words = prompt.words.iter().copied().filter(|word| self.has(usize::from(*word))).collect();
        PromptFeatures { words, ..*prompt }
    }
}

/// Returns the weights that best predict each row's value.
pub(super) fn solve(rows: &[(Row<'_>, f64)]) -> Vec<f64> {
    let (mut weights, mut residual) = (vec![0.0; WIDTH], vec![0.0; WIDTH]);
    rows.iter().for_each(|(row, value)| row.add_to(&mut residual, *value));
    let (mut direction, mut error) = (residual.clone(), dot(&residual, &residual));
    let error_max = error * RESIDUAL_SHARE;
    for _ in 0..STEPS_MAX {
        if error <= error_max {
            break;
        }
        let mut image: Vec<_> = direction.iter().map(|value| value * PENALTY).collect();
        rows.iter().for_each(|(row, _)| row.add_to(&mut image, row.predict(&direction)));
        let step = error / dot(&direction, &image);
        add_scaled(&mut weights, &direction, step);
        add_scaled(&mut residual, &image, -step);
        let previous = std::mem::replace(&mut error, dot(&residual, &residual));
        direction
            .iter_mut()
            .zip(&residual)
            .for_each(|(value, left)| *value = left + *value * error / previous);
    }
    weights
}

pub(super) fn add_scaled(sum: &mut [f64], more: &[f64], factor: f64) {
    sum.iter_mut().zip(more).for_each(|(sum, more)| *sum += factor * more);
}

fn dot(one: &[f64], other: &[f64]) -> f64 {
    one.iter().zip(other).map(|(one, other)| one * other).sum()
}
