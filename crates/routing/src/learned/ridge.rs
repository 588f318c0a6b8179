//! Ridge regression over prompt features, solved by conjugate gradients.

use super::features::{BUCKETS, LENGTH_FEATURES, lengths, word_value};
use quorate_catalog::learning::PromptFeatures;

/// The number of weights: first those of the words, then those of the lengths.
pub(super) const WIDTH: usize = BUCKETS + LENGTH_FEATURES;
const PENALTY: f64 = 15.0;
const STEPS_MAX: usize = 40;
/// The solver stops when the squared residual has shrunk to this share.
const RESIDUAL_SHARE: f64 = 1e-8;

/// One row of the design matrix.
#[derive(Clone, Copy)]
pub(super) struct Row<'a> {
    words: &'a [u16],
    word_value: f64,
    lengths: [f64; LENGTH_FEATURES],
}

impl<'a> Row<'a> {
    pub(super) fn of(prompt: &'a PromptFeatures) -> Self {
        Self { words: &prompt.words, word_value: word_value(prompt), lengths: lengths(prompt) }
    }

    pub(super) fn predict(&self, weights: &[f64]) -> f64 {
        let words: f64 = self.words.iter().map(|word| weights[usize::from(*word) % BUCKETS]).sum();
        words * self.word_value + dot(&self.lengths, &weights[BUCKETS..])
    }

    fn add_to(&self, sum: &mut [f64], factor: f64) {
        for word in self.words {
            sum[usize::from(*word) % BUCKETS] += factor * self.word_value;
        }
        add_scaled(&mut sum[BUCKETS..], &self.lengths, factor);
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
