//! Raises the sample rate while a route knows little, and for traffic that its router does not know.

use super::vocabulary;
use quorate_catalog::learning::RouteLearning;

const FACTOR_MAX: f64 = 10.0;
/// Up to this many examples the whole factor applies. It has fallen to one at about three times as many.
const EARLY_EXAMPLES: f64 = 400.0;

/// Returns by how much the rate may rise, for a familiar request and for an unfamiliar one.
#[must_use]
pub fn sampling_factors(state: &RouteLearning) -> [f64; 2] {
    let examples = &state.examples;
    // A file's examples come first, and do not show the instructions that clients add.
    let has_samples =
        examples.iter().nth_back(vocabulary::EXAMPLES_MIN).is_some_and(|it| it.client.is_some());
    let early = FACTOR_MAX * (EARLY_EXAMPLES / examples.len() as f64).powi(2);
    [if has_samples { early.clamp(1.0, FACTOR_MAX) } else { FACTOR_MAX }, FACTOR_MAX]
}
