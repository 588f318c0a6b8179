//! Estimates how likely a cached response is wrong, by Bayesian logistic regression on checked candidates.
//!
//! vCache fits a curve per entry, which needs dozens of checks of each. One model per partition, with the
//! record of nearby entries as a feature, serves hits long before that.

use std::collections::VecDeque;

/// The weights: one for a constant, and one for each feature.
const N: usize = 6;
/// The prior says in which direction each feature points, and leaves the level of the risk to the checks. Its
/// means were fitted on two thirds of BANKING77's intents.
const PRIOR_MEAN: Vector = [0.0, 1.2, -0.9, 0.7, 0.8, 0.4];
const PRIOR_VARIANCE: Vector = [4.0, 0.15, 0.15, 0.15, 0.15, 0.15];
/// Older checks are forgotten, so that the model follows a change of the traffic.
const CHECKS_MAX: usize = 4_000;
const REFIT_EVERY: usize = 32;
const NEWTON_STEPS: usize = 8;

/// The distance; the weights of the neighbours in the candidate's group, in other groups and in groups that
/// disagree with it; and the share of nearby checks that failed. Earlier releases pass on exactly five
/// numbers. Calibration files store them, so a new meaning needs a new version of that format.
pub(super) type Features = [f32; N - 1];
type Vector = [f64; N];

/// The checks so far, and the Laplace approximation of the posterior.
#[derive(Default)]
pub(super) struct ErrorModel {
    checks: VecDeque<(Features, bool)>,
    unfitted: usize,
    /// The mean and the covariance. `None` before the first fit.
    posterior: Option<(Vector, [Vector; N])>,
}

fn dot(one: &Vector, other: &Vector) -> f64 {
    one.iter().zip(other).map(|(a, b)| a * b).sum()
}

fn with_constant(features: &Features) -> Vector {
    std::array::from_fn(|i| i.checked_sub(1).map_or(1.0, |at| features[at].into()))
}

fn sigmoid(x: f64) -> f64 {
    1.0 / (1.0 + (-x).exp())
}

impl ErrorModel {
    /// Returns the probability of an error, one standard deviation on the cautious side.
    pub(super) fn risk(&mut self, features: &Features) -> f64 {
        if self.unfitted >= REFIT_EVERY {
            (self.unfitted, self.posterior) = (0, self.fit());
        }
        let (Some((mean, covariance)), x) = (&self.posterior, with_constant(features)) else { return 1.0 };
        sigmoid(dot(mean, &x) + dot(&covariance.map(|row| dot(&row, &x)), &x).max(0.0).sqrt())
    }

    pub(super) fn observe(&mut self, features: Features, is_wrong: bool) {
        if self.checks.len() == CHECKS_MAX {
            self.checks.pop_front();
        }
        self.checks.push_back((features, is_wrong));
        self.unfitted += 1;
    }

    pub(super) fn is_trained(&self) -> bool {
        self.checks.len() >= REFIT_EVERY
    }

    pub(super) fn checks(&self) -> impl Iterator<Item = (Features, bool)> {
        self.checks.iter().copied()
    }

    /// Newton's method from zero, where it does not overshoot.
    fn fit(&self) -> Option<(Vector, [Vector; N])> {
        let (mut mean, mut covariance) = ([0.0; N], [[0.0; N]; N]);
        for _ in 0..NEWTON_STEPS {
            let mut gradient: Vector = std::array::from_fn(|i| (mean[i] - PRIOR_MEAN[i]) / PRIOR_VARIANCE[i]);
            let mut hessian = identity();
            (0..N).for_each(|i| hessian[i][i] /= PRIOR_VARIANCE[i]);
            for (features, is_wrong) in &self.checks {
                let x = with_constant(features);
                let p = sigmoid(dot(&mean, &x));
                for i in 0..N {
                    gradient[i] += (p - f64::from(u8::from(*is_wrong))) * x[i];
                    (0..N).for_each(|j| hessian[i][j] += p * (1.0 - p) * x[i] * x[j]);
                }
            }
            covariance = inverse(hessian);
            (0..N).for_each(|i| mean[i] -= dot(&covariance[i], &gradient));
        }
        mean.iter().all(|weight| weight.is_finite()).then_some((mean, covariance))
    }

    pub(super) fn bytes(&self) -> usize {
        self.checks.capacity() * size_of::<(Features, bool)>()
    }
}

fn identity() -> [Vector; N] {
    std::array::from_fn(|i| std::array::from_fn(|j| f64::from(u8::from(i == j))))
}

/// Gauss-Jordan elimination. A positive definite matrix needs no pivoting.
fn inverse(mut matrix: [Vector; N]) -> [Vector; N] {
    let mut inverse = identity();
    for pivot in 0..N {
        let scale = matrix[pivot][pivot];
        let (row, inverse_row) = (matrix[pivot].map(|it| it / scale), inverse[pivot].map(|it| it / scale));
        for i in 0..N {
            let factor = matrix[i][pivot];
            for j in 0..N {
                matrix[i][j] -= factor * row[j];
                inverse[i][j] -= factor * inverse_row[j];
            }
        }
        (matrix[pivot], inverse[pivot]) = (row, inverse_row);
    }
    inverse
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_risk_starts_at_one_and_approaches_the_observed_rates_from_above() {
        let (near, far, mut model) =
            ([-1.0, 0.0, 0.0, 0.0, 0.0], [1.0, 0.0, 0.0, 0.0, 0.0], ErrorModel::default());
        assert!(model.risk(&near) > 0.99);
        for round in 0..1_600 {
            model.observe(near, round % 50 == 0);
            model.observe(far, round % 2 == 0);
        }
        assert!((0.02..0.03).contains(&model.risk(&near)), "{}", model.risk(&near));
        assert!((0.50..0.53).contains(&model.risk(&far)), "{}", model.risk(&far));
    }
}
