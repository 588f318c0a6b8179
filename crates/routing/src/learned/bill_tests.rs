//! Seeded conversations against a small model of a provider with a prompt cache.

use super::choose::TargetSet;
use super::conversation::{ControlDraw, Group, Progress, Step, Turn};
use super::cost::{CostModel, price};
use super::observe::{Served, observe_request};
use super::saving::Comparison;
use crate::SeededRng;
use quorate_catalog::internal::{Measure, Observations};
use quorate_catalog::{BillableUsage, Prices, TokenClass};
use quorate_domain::Tokens;
use serde_json::json;

const BEST: usize = 1;

/// A question of some tokens, with the tokens that each of its tool results adds.
struct Question {
    tokens: u64,
    is_easy: bool,
    results: Vec<u64>,
}

struct Route {
    prices: [Prices; 2],
    /// The output tokens of each target.
    outputs: [u64; 2],
    /// How often a user repeats a question that the cheap target has answered. Only a control group can see that.
    cheap_repeats: usize,
    reports_usage: bool,
    observed: Observations,
    draw: ControlDraw,
    rng: SeededRng,
}

impl Route {
    /// The cheap target's price is this percentage of the best one's.
    fn new(seed: u64, percent: u64, has_cache: bool) -> Self {
        let prices = [(percent, has_cache), (100, true)].map(|(input, has_cache)| {
            let [input, cached, written, output] =
                [100, 10, 125, 500].map(|rate| (input * rate) as f64 / 1e3).map(|it| it.to_string());
            let mut stated = json!({ "input": input, "output": output });
            if has_cache {
                (stated["cached_input"], stated["cache_write"]) = (cached.into(), written.into());
            }
            serde_json::from_value(stated).unwrap()
        });
        let (observed, draw, rng) =
            (Observations::default(), ControlDraw::default(), SeededRng::of_request(seed));
        Self { prices, outputs: [500; 2], cheap_repeats: 0, reports_usage: true, observed, draw, rng }
    }

    fn conversation(&mut self, questions_max: u64, tokens_max: u64, steps_max: u64) -> Vec<Question> {
        let rng = &mut self.rng;
        let size = |rng: &mut SeededRng| 1 + (tokens_max >> rng.below(8)) * (1 + rng.below(4)) / 4;
        let (n_questions, n_steps) = (1 + rng.below(questions_max), rng.below(steps_max + 1));
        let question = |_| Question {
            tokens: size(rng),
            is_easy: rng.sample_percent(60),
            results: (0..n_steps).map(|_| size(rng)).collect(),
        };
        (0..n_questions).map(question).collect()
    }

    /// Returns the provider's bill, and the estimated saving.
    fn serve(&mut self, questions: &[Question], is_routed: bool) -> [f64; 2] {
        let (mut earlier, mut tokens, mut cached, mut totals) = (None::<Progress>, 0, [0; 2], [0.0; 2]);
        for question in questions {
            let good_enough = TargetSet::from_iter((question.is_easy && is_routed).then_some(0));
            let mut additions: Vec<_> =
                [question.tokens].into_iter().chain(question.results.iter().copied()).enumerate().collect();
            additions.reverse();
            while let Some((at, added)) = additions.pop() {
                tokens += added;
                let turn = Turn {
                    tokens,
                    has_tools: !question.results.is_empty(),
                    is_tool_step: at % 100 > 0,
                    good_enough,
                };
                let (step, bill, saving) = self.request(earlier, turn, &mut cached, is_routed);
                (earlier, totals) = (Some(step.progress), [totals[0] + bill, totals[1] + saving]);
                if at == 0 && step.progress.target != BEST {
                    additions.extend([(100, added)].repeat(self.cheap_repeats));
                }
            }
        }
        totals
    }

    fn request(
        &mut self,
        earlier: Option<Progress>,
        turn: Turn,
        cached: &mut [u64; 2],
        is_routed: bool,
    ) -> (Step, f64, f64) {
        let costs = CostModel { prices: &self.prices.each_ref(), best: BEST, observed: &self.observed };
        let rng = SeededRng::of_request(self.rng.draw());
        let step = Step::take(&costs, earlier, turn, || self.draw.group(&costs, 0, rng));
        let (target, is_long) = (step.progress.target, turn.tokens >= 1_024);
        let read = std::mem::replace(&mut cached[target], if is_long { turn.tokens } else { 0 });
        let usage = BillableUsage::default()
            .with(TokenClass::CachedInput, Tokens::new(read))
            .with(
                if is_long { TokenClass::CacheWrite } else { TokenClass::Input },
                Tokens::new(turn.tokens - read),
            )
            .with(TokenClass::Output, Tokens::new(self.outputs[target]));
        let (prices, usage) = (&self.prices[target], &usage);
        let (bill, usage) = (price(prices, usage), self.reports_usage.then_some(usage));
        let served = Served { target: Some(target), prices, usage, billed: bill as i64, is_shadow: false };
        let saving = step.saving(&costs, &served);
        if is_routed {
            observe_request(&mut self.observed, &step, &served, saving);
        }
        (step, bill, saving as f64)
    }

    /// Returns the bill of some conversations, and that of the best target alone.
    fn bills(&mut self, count: usize, (questions_max, tokens_max, steps_max): (u64, u64, u64)) -> [f64; 2] {
        (0..count).fold([0.0; 2], |[routed, alone], _| {
            let questions = self.conversation(questions_max, tokens_max, steps_max);
            [routed + self.serve(&questions, true)[0], alone + self.serve(&questions, false)[0]]
        })
    }
}

#[test]
fn without_experience_no_chat_costs_more_than_at_the_best_target_and_its_saving_is_exact() {
    let mut n_cheaper = 0;
    for seed in 0..3_000 {
        let mut route = Route::new(seed, 5 + seed % 90, seed % 4 != 0);
        let questions = route
            .conversation(1, 60_000, 0)
            .into_iter()
            .chain(route.conversation(6, 4_000, 0))
            .collect::<Vec<_>>();
        let ([alone, _], [routed, saving]) = (route.serve(&questions, false), route.serve(&questions, true));
        assert!(routed <= alone, "seed {seed}: {routed} against {alone}");
        assert!(
            (alone - routed - saving).abs() <= alone / 1e3,
            "seed {seed}: {saving} for {}",
            alone - routed
        );
        n_cheaper += usize::from(routed < alone);
    }
    assert!(n_cheaper > 1_000, "{n_cheaper}");
}

#[test]
fn no_mix_of_prices_lengths_and_loops_raises_the_bill() {
    for seed in 0..120 {
        let mut route = Route::new(seed, [10, 30, 50, 80][seed as usize % 4], seed % 3 != 0);
        route.outputs[0] *= 1 + route.rng.below(2) * route.rng.below(5);
        let shape = ([1, 6], [500, 60_000], [0, 6]);
        let mut pick = |choices: [u64; 2]| choices[route.rng.below(2) as usize];
        let shape = (pick(shape.0), pick(shape.1), pick(shape.2));
        let [routed, alone] = route.bills(1_000, shape);
        assert!(routed <= 1.02 * alone, "seed {seed}, {shape:?}: {}", routed / alone);
    }
}

#[test]
fn long_prompts_go_to_the_cheap_target_once_they_are_known_not_to_return() {
    let mut route = Route::new(0, 50, true);
    let [routed, alone] = route.bills(500, (1, 60_000, 0));
    assert!(routed < 0.8 * alone, "{}", routed / alone);
}

#[test]
fn the_interval_has_the_true_saving_and_a_loss_that_only_it_can_see_stops_the_routing() {
    let mut n_inside = 0;
    for seed in 0..100 {
        let mut route = Route::new(seed, 50, true);
        route.cheap_repeats = seed as usize % 2 * 4;
        let [routed, alone] = route.bills(2_000, (3, 800, 0));
        let comparison = Comparison::of(&route.observed);
        let interval = comparison.interval().unwrap();
        n_inside += usize::from((interval.low..=interval.high).contains(&(alone - routed)));
        assert!(
            comparison.estimate() > 0 && comparison.is_loss() == (route.cheap_repeats > 0),
            "seed {seed}"
        );
        assert_eq!(comparison.saving() < 0.0, routed > alone, "seed {seed}");
        let [routed, alone] = route.bills(100, (3, 800, 0));
        assert_eq!(routed < alone, route.cheap_repeats == 0, "seed {seed}");
        assert!(routed <= alone, "seed {seed}");
    }
    assert!(n_inside >= 95, "{n_inside}");
}

#[test]
fn a_response_without_usage_teaches_no_cost_and_is_assumed_to_be_long() {
    for (percent, ratio_max) in [(10, 0.8), (50, 1.01)] {
        let mut route = Route::new(0, percent, true);
        (route.reports_usage, route.outputs[0]) = (false, 2_000);
        let [routed, alone] = route.bills(1_000, (3, 500, 0));
        assert!(routed < ratio_max * alone, "{}", routed / alone);
        let Observations { targets, routed, control, .. } = &route.observed;
        assert!(control.is_empty() && *routed == Default::default());
        assert!(targets.values().all(|it| it.get(Measure::ServedOutput).count == 0));
    }
}

#[test]
fn requests_with_one_preamble_keep_its_cache_until_they_are_many() {
    let route = Route::new(0, 50, true);
    let costs = CostModel { prices: &route.prices.each_ref(), best: BEST, observed: &route.observed };
    let turn = Turn {
        tokens: 20_050,
        has_tools: false,
        is_tool_step: false,
        good_enough: TargetSet::from_iter([0]),
    };
    let next = |earlier: Option<&Step>| {
        Step::take(&costs, earlier.map(|it| it.of_preamble(20_000)), turn, || Group::Routed)
    };
    let mut steps = std::iter::successors(Some(next(None)), |step| Some(next(Some(step))));
    assert_eq!(steps.position(|step| step.progress.target != BEST), Some(32));
}
