//! Fits a router to a route's examples.

use super::calibrate::{Case, Z, curve};
use super::choose::{WORD_UNIT, predicted_loss};
use super::cost::{CostModel, OUTPUT};
use super::coverage::{EXAMPLES_MIN, Members, divide};
use super::drift::corrected_score;
use super::features::{BUCKETS, QUESTION};
use super::feedback;
use super::ridge::{Columns, Row, add_scaled, solve};
use crate::seeded_rng::mix;
use quorate_catalog::Fraction;
use quorate_catalog::internal::{Coverage, TrafficKind};
use quorate_catalog::learning::{Example, FitInputs, Fixed, ListPrice, Predictor, RouteLearning, Router};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// A router is fitted again after this many new samples or ratings, or a tenth of its examples if that is more.
const NEW_EVIDENCE_MIN: usize = 50;
const FOLDS: u64 = 10;
/// A target that saves a smaller share of the price is not worth any loss.
const SAVING_MIN: f64 = 0.01;
/// Quality is a ratio to the best target's mean score, which is meaningless near zero.
const BEST_SCORE_MIN: f64 = 0.05;

/// Why no router can be fitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoFit {
    /// There are only this many examples.
    TooFew(usize),
    /// All examples have the same scores.
    NoVariation,
    /// Even the best target fails nearly every example.
    ScoresTooLow,
    /// All targets cost the same.
    EqualPrices,
}

impl fmt::Display for NoFit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooFew(count) => {
                write!(f, "there are too few examples: {count} of at least {EXAMPLES_MIN}")
            }
            Self::NoVariation => f.write_str("the scores have no variation: every example has the same ones"),
            Self::ScoresTooLow => {
                f.write_str("even the best target scores nearly zero, against the highest score")
            }
            Self::EqualPrices => f.write_str("all targets have the same price"),
        }
    }
}

impl std::error::Error for NoFit {}

/// A route's evidence, which is sufficient for a router.
pub struct Training<'a> {
    state: &'a RouteLearning,
    inputs: FitInputs,
    best: usize,
    /// The length of each target's responses.
    outputs: Vec<f64>,
}

impl<'a> Training<'a> {
    /// Checks the evidence. `prices` has one entry for each target.
    ///
    /// # Errors
    /// See [`NoFit`].
    pub fn new(
        state: &'a RouteLearning,
        prices: Vec<ListPrice>,
        judge_error_rate: Fraction,
    ) -> Result<Self, NoFit> {
        let examples = &state.examples;
        if prices.iter().all(|price| price.blended() == prices[0].blended()) {
            return Err(NoFit::EqualPrices);
        }
        if examples.len() < EXAMPLES_MIN {
            return Err(NoFit::TooFew(examples.len()));
        }
        if examples.iter().all(|example| example.scores == examples[0].scores) {
            return Err(NoFit::NoVariation);
        }
        let ratings =
            (0..prices.len()).flat_map(|target| feedback::counted(state, target)).map(|it| it.len()).sum();
        let (best, samples) = (ListPrice::dearest(prices.iter().copied()), state.totals.samples);
        let inputs = FitInputs { prices, judge_error_rate, examples: examples.len(), ratings, samples };
        let mut training = Self { outputs: vec![OUTPUT; inputs.prices.len()], state, inputs, best };
        training.best = training.clearly_better_target().unwrap_or(best);
        let best_score = training.scores(training.best).sum::<f64>() / examples.len() as f64;
        if best_score < BEST_SCORE_MIN { Err(NoFit::ScoresTooLow) } else { Ok(training) }
    }

    /// Returns whether a new router should replace the one in use.
    #[must_use]
    pub fn is_due(&self) -> bool {
        let Some(version) = self.state.active_version() else { return true };
        let (old, new) = (&version.router.inputs, &self.inputs);
        let n_new = new.samples.abs_diff(old.samples) as usize;
        let is_unfamiliar = |it: &&Arc<Example>| it.client.is_some() && it.margin.is_none();
        let is_outdated = n_new >= NEW_EVIDENCE_MIN.max(old.examples / 10)
            || self.state.examples.iter().rev().take(n_new).filter(is_unfamiliar).count() >= NEW_EVIDENCE_MIN
            || new.ratings.abs_diff(old.ratings) >= NEW_EVIDENCE_MIN
            || (&new.prices, new.judge_error_rate) != (&old.prices, old.judge_error_rate);
        is_outdated && !self.state.is_pinned
    }

    /// Fits a router. This takes up to a second for each target.
    #[must_use]
    pub fn fit(self) -> Router {
        let (predictors, cases) = self.predictors();
        let curve = curve(&Vec::from_iter(&cases), &predictors, self.best);
        Router { curve, predictors, best: self.best, inputs: self.inputs }
    }

    /// Fits a router, and measures it on each kind of traffic. Its own curve is that of the latest traffic. It is
    /// unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn fit_with_coverage(
        mut self,
        costs: &CostModel<'_>,
        earlier: Option<&Coverage>,
    ) -> (Router, Coverage) {
        let costs = CostModel { best: self.best, ..*costs };
        self.outputs =
            (0..self.outputs.len()).map(|it| costs.best_output() * costs.output_ratio(it)).collect();
        let ((predictors, cases), kinds) = (self.predictors(), divide(&self.state.examples, earlier));
        let latest = cases.len().saturating_sub(EXAMPLES_MIN);
        let main =
            (0..kinds.len()).max_by_key(|at| kinds[*at].indices.iter().filter(|it| **it >= latest).count());
        let measure = |Members { vocabularies, indices }| {
            let own: Vec<_> = indices.iter().map(|at| &cases[*at]).collect();
            TrafficKind { vocabularies, curve: curve(&own, &predictors, self.best) }
        };
        let coverage: Coverage = kinds.into_iter().map(measure).collect();
        let of_all = || curve(&Vec::from_iter(&cases), &predictors, self.best);
        let curve = main.map_or_else(of_all, |at| coverage[at].curve.clone());
        (Router { curve, predictors, best: self.best, inputs: self.inputs }, coverage)
    }

    fn predictors(&self) -> (Vec<Predictor>, Vec<Case>) {
        let price = |target: usize| self.inputs.prices[target].blended() as f64;
        let savings =
            (0..self.inputs.prices.len()).map(|target| (target, 1.0 - price(target) / price(self.best)));
        let mut cheaper: Vec<_> = savings.filter(|(_, saving)| *saving >= SAVING_MIN).collect();
        cheaper.sort_by(|one, other| one.1.total_cmp(&other.1));
        let mut groups = BTreeMap::new();
        let mut group =
            |at, example: &Example| example.tool_loop.map_or(at, |it| *groups.entry(it).or_insert(at));
        let examples = self.state.examples.iter().enumerate();
        let mut cases: Vec<_> =
            examples.map(|(at, example)| self.case(example, group(at, example))).collect();
        let predictors: Vec<_> =
            cheaper.into_iter().map(|(target, saving)| self.predictor(target, saving, &mut cases)).collect();
        (predictors, cases)
    }

    fn scores(&self, target: usize) -> impl Iterator<Item = f64> {
        self.state.examples.iter().map(move |it| corrected_score(it, target, self.inputs.judge_error_rate))
    }

    /// Returns the highest-scoring target among those that beat the current best with confidence.
    fn clearly_better_target(&self) -> Option<usize> {
        let lead = |target| {
            let gains = self.scores(target).zip(self.scores(self.best)).map(|(own, best)| own - best);
            let (sum, squares) =
                gains.fold((0.0, 0.0), |(sum, squares), gain| (sum + gain, squares + gain * gain));
            (sum > Z * f64::sqrt(squares)).then_some((target, sum))
        };
        let leads = (0..self.inputs.prices.len()).filter_map(lead);
        leads.max_by(|one, other| f64::total_cmp(&one.1, &other.1)).map(|(target, _)| target)
    }

    fn case(&self, example: &Example, group: usize) -> Case {
        let FitInputs { prices, judge_error_rate, .. } = &self.inputs;
        let prompt = f64::from(example.prompt.bytes) / 4.0;
        Case {
            group,
            client: example.client,
            scores: (0..prices.len())
                .map(|target| corrected_score(example, target, *judge_error_rate))
                .collect(),
            costs: prices
                .iter()
                .zip(&self.outputs)
                .map(|(price, output)| price.input as f64 * prompt + price.output as f64 * output)
                .collect(),
            held_out_losses: Vec::new(),
            final_losses: Vec::new(),
        }
    }

    /// Fits one set of weights for each fold, and returns their mean. Adds the predictions to the cases.
    fn predictor(&self, target: usize, saving: f64, cases: &mut [Case]) -> Predictor {
        let losses: Vec<_> = cases.iter().map(|case| case.scores[self.best] - case.scores[target]).collect();
        let columns = Columns::of(&Vec::from_iter(
            self.state.examples.iter().map(|it| &it.prompt).zip(losses.iter().copied()),
        ));
        let prompts: Vec<_> =
            self.state.examples.iter().map(|example| columns.select(&example.prompt)).collect();
        let rows: Vec<_> = prompts.iter().map(Row::of).collect();
        let correction = feedback::correction(self.state, target, &columns);
        let mut mean = correction.clone();
        for fold in 0..FOLDS {
            let (held_out, seen): (Vec<_>, Vec<_>) =
                (0..rows.len()).partition(|at| mix(cases[*at].group as u64) % FOLDS == fold);
            let with_loss = |at: usize| (rows[at], losses[at]);
            let weights = solve(&seen.into_iter().map(with_loss).collect::<Vec<_>>());
            for at in held_out {
                cases[at].held_out_losses.push(rows[at].predict(&weights) + rows[at].predict(&correction));
            }
            add_scaled(&mut mean, &weights, (FOLDS as f64).recip());
        }
        // A weight of zero marks an instruction that was left out.
        let stored = |at: usize| match (mean[at] / WORD_UNIT).round() as i16 {
            0 => i16::from(columns.has(at) && !QUESTION.contains(&at)),
            weight => weight,
        };
        let width = (0..BUCKETS).rfind(|at| columns.has(*at)).map_or(0, |last| last + 1);
        let predictor = Predictor {
            target,
            saving: Fixed::new(saving),
            lengths: mean[BUCKETS..].iter().copied().map(Fixed::new).collect(),
            words: (0..width).map(stored).collect(),
        };
        for (case, example) in cases.iter_mut().zip(&self.state.examples) {
            case.final_losses.push(predicted_loss(&predictor, &example.prompt));
        }
        predictor
    }
}
