//! Ridge regression over prompt features, solved by conjugate gradients.

use super::features::{BUCKETS, LENGTH_FEATURES, QUESTION, bucket_values, by_range, lengths};
use quorate_catalog::learning::PromptFeatures;

/// The number of weights: first those of the words, then those of the lengths.
pub(super) const WIDTH: usize = BUCKETS + LENGTH_FEATURES;
const PENALTY: f64 = 15.0;
/// An instruction gets a weight if at least this many examples have it, and at most this percentage of them.
const INSTRUCTION_MIN: usize = 5;
const SHARED_PERCENT: usize = 90;
/// The logarithm of the number of examples for each that has a word, at which the word's scale is one.
const TYPICAL_RARITY: f64 = 3.0;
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

/// The scale of each column. A smaller one holds a weight closer to zero, and a column without any has no weight.
///
/// A question's word counts for less the more examples have it, so text that all share counts for nothing. An
/// instruction counts if it tells some examples from the others.
pub(super) struct Columns(Vec<f64>);

impl Columns {
    pub(super) fn of<'a>(prompts: impl ExactSizeIterator<Item = &'a PromptFeatures>) -> Self {
        let (n_prompts, mut counts) = (prompts.len(), vec![0; BUCKETS]);
        prompts.flat_map(by_range).flatten().for_each(|bucket| counts[usize::from(*bucket)] += 1);
        let scale = |(bucket, count): (usize, usize)| {
            if QUESTION.contains(&bucket) {
                return (((n_prompts + 1) as f64 / (count + 1) as f64).ln() / TYPICAL_RARITY).sqrt();
            }
            f64::from((INSTRUCTION_MIN..=n_prompts * SHARED_PERCENT / 100).contains(&count))
        };
        Self(counts.into_iter().enumerate().map(scale).chain([1.0; LENGTH_FEATURES]).collect())
    }

    /// Returns whether a bucket is a word of questions, or an instruction that counts.
    pub(super) fn has(&self, bucket: usize) -> bool {
        QUESTION.contains(&bucket) || bucket < BUCKETS && self.0[bucket] > 0.0
    }

    fn scaled(&self, mut values: Vec<f64>) -> Vec<f64> {
        values.iter_mut().zip(&self.0).for_each(|(value, scale)| *value *= scale);
        values
    }

    /// Returns a prompt without its other buckets.
    pub(super) fn select(&self, prompt: &PromptFeatures) -> PromptFeatures {
        let words = prompt.words.iter().copied().filter(|word| self.has(usize::from(*word))).collect();
        PromptFeatures { words, ..*prompt }
    }
}

/// Returns the weights that best predict each row's value.
pub(super) fn solve(rows: &[(Row<'_>, f64)], columns: &Columns) -> Vec<f64> {
    let (mut weights, mut residual) = (vec![0.0; WIDTH], vec![0.0; WIDTH]);
    rows.iter().for_each(|(row, value)| row.add_to(&mut residual, *value));
    let mut residual = columns.scaled(residual);
    let (mut direction, mut error) = (residual.clone(), dot(&residual, &residual));
    let error_max = error * RESIDUAL_SHARE;
    for _ in 0..STEPS_MAX {
        if error <= error_max {
            break;
        }
        let (scaled, mut image) = (columns.scaled(direction.clone()), vec![0.0; WIDTH]);
        rows.iter().for_each(|(row, _)| row.add_to(&mut image, row.predict(&scaled)));
        let mut image = columns.scaled(image);
        add_scaled(&mut image, &direction, PENALTY);
        let step = error / dot(&direction, &image);
        add_scaled(&mut weights, &direction, step);
        add_scaled(&mut residual, &image, -step);
        let previous = std::mem::replace(&mut error, dot(&residual, &residual));
        direction
            .iter_mut()
            .zip(&residual)
            .for_each(|(value, left)| *value = left + *value * error / previous);
    }
    columns.scaled(weights)
}

pub(super) fn add_scaled(sum: &mut [f64], more: &[f64], factor: f64) {
    sum.iter_mut().zip(more).for_each(|(sum, more)| *sum += factor * more);
}

fn dot(one: &[f64], other: &[f64]) -> f64 {
    one.iter().zip(other).map(|(one, other)| one * other).sum()
}
