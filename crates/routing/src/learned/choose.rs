//! Chooses a request's target with a fitted router.

use super::features::{lengths, word_value};
use quorate_catalog::Prices;
use quorate_catalog::learning::{Predictor, PromptFeatures, Router};
use quorate_domain::{PicoUsdPerToken, Tokens};

/// The unit of a word's stored weight.
pub(super) const WORD_UNIT: f64 = 1e-4;
/// The length that is assumed for a response.
pub(super) const OUTPUT: Tokens = Tokens::new(500);

/// Returns the index of the target for a prompt, such that the route as a whole keeps the quality `floor`.
#[must_use]
pub fn choose(router: &Router, prompt: &PromptFeatures, floor: f64) -> usize {
    let losses = router.predictors.iter().map(|predictor| (predictor, predicted_loss(predictor, prompt)));
    router.point_for(floor).and_then(|point| best_trade(losses, point.tolerance.get())).unwrap_or(router.best)
}

/// Predicts how much lower than the best target a cheaper one scores.
#[must_use]
pub fn predicted_loss(predictor: &Predictor, prompt: &PromptFeatures) -> f64 {
    let weights = prompt.words.iter().filter_map(|word| predictor.words.get(usize::from(*word)));
    let of_words = f64::from(weights.map(|weight| i32::from(*weight)).sum::<i32>());
    let of_lengths =
        predictor.lengths.iter().zip(lengths(prompt)).map(|(weight, value)| weight.get() * value);
    of_words * WORD_UNIT * word_value(prompt) + of_lengths.sum::<f64>()
}

/// Returns the target whose saving most outweighs its loss, or `None` if no saving does.
pub(super) fn best_trade<'a>(
    losses: impl Iterator<Item = (&'a Predictor, f64)>,
    tolerance: f64,
) -> Option<usize> {
    let net = losses.map(|(predictor, loss)| (predictor.target, loss - tolerance * predictor.saving.get()));
    net.filter(|(_, net)| *net < 0.0).min_by(|one, other| one.1.total_cmp(&other.1)).map(|(target, _)| target)
}

/// Returns whether a turn costs less at another target, although only the current one has its prompt cached.
#[must_use]
pub fn moving_pays(current: &Prices, other: &Prices, prompt: Tokens) -> bool {
    let cost = |prices: &Prices, input: Option<PicoUsdPerToken>| {
        let listed =
            PicoUsdPerToken::cost_of(&[(prompt, input.unwrap_or(prices.input)), (OUTPUT, prices.output)]);
        prices.factor.map_or(listed, |factor| factor.of_money(listed))
    };
    cost(other, other.cache_write.max(Some(other.input))) < cost(current, current.cached_input)
}
