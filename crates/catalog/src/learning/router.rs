//! A fitted router: its weights, and the quality that each of its settings was measured to have.

use super::evidence::Fixed;
use crate::Fraction;
use serde::{Deserialize, Serialize};

/// A model that chooses a target for a prompt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Router {
    /// What it was fitted to.
    pub inputs: FitInputs,
    /// The index of the target that quality is compared with.
    pub best: usize,
    /// One for each target that is cheaper than the best, the dearest first.
    pub predictors: Vec<Predictor>,
    /// Its settings, from all requests at the best target to all at the cheapest.
    pub curve: Vec<OperatingPoint>,
}

/// The facts whose change makes a router outdated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FitInputs {
    /// The price of each target.
    pub prices: Vec<ListPrice>,
    /// The assumed share of wrong scores among the judge's.
    pub judge_error_rate: Fraction,
    /// The number of examples.
    pub examples: usize,
    /// The number of ratings that count.
    pub ratings: usize,
    /// The route's total of samples, including those that it no longer keeps.
    pub samples: u64,
}

/// A target's price in billionths of a dollar for a million tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListPrice {
    /// The price of prompt tokens.
    pub input: u64,
    /// The price of output tokens.
    pub output: u64,
}

impl ListPrice {
    /// Returns a model's price, after its discount.
    #[must_use]
    pub fn of(prices: &crate::Prices) -> Self {
        let of_million = |rate| {
            let listed =
                quorate_domain::PicoUsdPerToken::cost_of(&[(quorate_domain::Tokens::new(1_000_000), rate)]);
            prices.factor.map_or(listed, |factor| factor.of_money(listed)).get()
        };
        Self { input: of_million(prices.input), output: of_million(prices.output) }
    }

    /// Returns one figure by which targets are compared. Prompts are taken to be three times as long as responses.
    #[must_use]
    pub const fn blended(self) -> u64 {
        self.input.saturating_mul(3).saturating_add(self.output)
    }

    /// Returns the index of the highest price, or of the first among equals.
    pub fn dearest(prices: impl Iterator<Item = Self>) -> usize {
        prices
            .enumerate()
            .min_by_key(|(_, price)| std::cmp::Reverse(price.blended()))
            .map_or(0, |(index, _)| index)
    }
}

/// A linear model of how much lower than the best target a cheaper one scores.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Predictor {
    /// The index of the cheaper target.
    pub target: usize,
    /// The share of the best target's price that it saves.
    pub saving: Fixed,
    /// The weights of the constant and of the length features.
    pub lengths: Vec<Fixed>,
    /// The weight of each hash bucket, in ten-thousandths.
    pub words: Vec<i16>,
}

/// One setting of a router, measured on examples that the weights had not seen. The figures are relative to
/// sending every request to the best target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatingPoint {
    /// The loss of score that is accepted for saving the best target's whole price.
    pub tolerance: Fixed,
    /// The share of requests that go to the best target.
    pub best_share: Fixed,
    /// The cost.
    pub cost: Fixed,
    /// The quality.
    pub quality: Fixed,
    /// Its lower confidence bound. It never rises along the curve.
    pub quality_low: Fixed,
    /// Its upper confidence bound.
    pub quality_high: Fixed,
}

impl Router {
    /// Returns the cheapest setting whose quality is at least `floor`, with confidence.
    #[must_use]
    pub fn point_for(&self, floor: f64) -> Option<&OperatingPoint> {
        OperatingPoint::cheapest_above(&self.curve, floor)
    }
}

impl OperatingPoint {
    /// Does what [`Router::point_for`] does, for any curve.
    #[must_use]
    pub fn cheapest_above(curve: &[Self], floor: f64) -> Option<&Self> {
        curve[..curve.partition_point(|point| point.quality_low.get() >= floor)].last()
    }
}
