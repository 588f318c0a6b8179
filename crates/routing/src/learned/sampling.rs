//! Raises the sample rate while a route knows little, and for traffic that its router does not know.

const FACTOR_MAX: f64 = 10.0;
/// Up to this many examples the whole factor applies. It has fallen to one at about three times as many.
const EARLY_EXAMPLES: f64 = 400.0;

/// Returns the share of requests to sample while the learning budget allows it. It is at least `rate`.
#[must_use]
pub fn boosted_rate(rate: f64, n_examples: usize, is_unfamiliar: bool) -> f64 {
    let early = FACTOR_MAX * (EARLY_EXAMPLES / n_examples.max(1) as f64).powi(2);
    rate * if is_unfamiliar { FACTOR_MAX } else { early.clamp(1.0, FACTOR_MAX) }
}
