//! Predicts what a turn costs at each target, from its prices and from what the route has observed of it.
//!
//! Until there are observations, all targets write equally long responses and take equally many steps, and every
//! provider's prompt cache works.

use quorate_catalog::internal::{Measure, Observations, Sum};
use quorate_catalog::{BillableUsage, Prices, TokenClass};
use quorate_domain::Tokens;

/// Providers cache no shorter prompt.
pub(super) const CACHED_TOKENS_MIN: f64 = 1_024.0;
/// The length that is assumed for a response.
pub(super) const OUTPUT: f64 = 500.0;
/// The number of observations that an assumption is worth.
const PRIOR: f64 = 5.0;
/// The conversations of the present size that are assumed to have needed the best target later.
const PRIOR_RETURNS: f64 = 20.0;
/// From this many samples on, they alone compare the lengths of responses.
const SAMPLES_MIN: i64 = 20;
/// Served responses overrule the samples if they are longer by this factor.
const LARGE_CHANGE: f64 = 1.5;
/// The means of tool loops are rough, and lag behind the loops that still run.
const LOOP_MARGIN: f64 = 1.15;
/// A target that reports no usage is assumed to write this many times as much as the best one.
const UNKNOWN_OUTPUT_RATIO: f64 = 4.0;

/// The targets' prices, and the observations of a route.
#[derive(Clone, Copy)]
pub struct CostModel<'a> {
    /// The prices of each target.
    pub prices: &'a [&'a Prices],
    /// The index of the best target.
    pub best: usize,
    /// The route's recent observations.
    pub observed: &'a Observations,
}

/// A prompt, in the best target's tokens.
#[derive(Clone, Copy)]
pub(super) struct Prompt {
    pub(super) tokens: f64,
    /// The beginning that the target has seen a short time ago.
    pub(super) seen: f64,
}

impl CostModel<'_> {
    /// Returns how many times as many output tokens as the best target another one writes.
    ///
    /// A sample asks both the same. Served responses do not, and so only count against the other target, which
    /// gets the easier questions. They show a large change sooner, though.
    #[must_use]
    pub fn output_ratio(&self, target: usize) -> f64 {
        if target != self.best && self.lacks_usage(target) {
            return UNKNOWN_OUTPUT_RATIO;
        }
        let served = self.at_least_best(target, Measure::ServedOutput, OUTPUT) / self.best_output();
        let sampled = self.sampled_ratio(target, Measure::SampledOutput);
        sampled.filter(|sampled| served < LARGE_CHANGE * sampled.max(1.0)).unwrap_or(served)
    }

    /// Returns whether most of a target's responses have no usage.
    #[must_use]
    pub fn lacks_usage(&self, target: usize) -> bool {
        mean(self.sum(target, Measure::WithoutUsage), 0.0, PRIOR) > 0.5
    }

    /// Returns the mean length of the best target's responses.
    #[must_use]
    pub fn best_output(&self) -> f64 {
        self.mean_of_best(Measure::ServedOutput, OUTPUT).max(1.0)
    }

    /// Returns the share of a conversation's earlier turns that a target reads from its cache.
    #[must_use]
    pub fn cache_hit_rate(&self, target: usize) -> f64 {
        mean(self.sum(target, Measure::CacheReads), 1.0, CACHED_TOKENS_MIN).min(1.0)
    }

    pub(super) fn prompt_ratio(&self, target: usize) -> f64 {
        self.sampled_ratio(target, Measure::SampledPrompt).unwrap_or(1.0)
    }

    /// Returns the cost of one request.
    pub(super) fn of_request(&self, target: usize, prompt: Prompt) -> f64 {
        let scale = self.prompt_ratio(target);
        let (tokens, read) = (prompt.tokens * scale, self.reads(target, prompt) * scale);
        let output = self.best_output() * self.output_ratio(target);
        price(self.prices[target], &self.usage(target, (tokens, read), output))
    }

    /// Returns the cost of the tool loop that follows a question of this many tokens.
    pub(super) fn of_loop(&self, target: usize, question_tokens: f64) -> f64 {
        let [steps, repeats, additions] = [Measure::LoopSteps, Measure::LoopRepeats, Measure::LoopAdditions]
            .map(|measure| self.at_least_best(target, measure, 0.0));
        if steps <= 0.0 {
            return 0.0;
        }
        let seen = question_tokens.max(repeats / steps);
        let margin = if target == self.best { 1.0 } else { LOOP_MARGIN };
        margin * steps * self.of_request(target, Prompt { tokens: seen + additions / steps, seen })
    }

    /// Returns what the best target will probably charge later for a prompt that it does not see now.
    pub(super) fn of_return(&self, mut prompt: Prompt, has_tools: bool) -> f64 {
        if has_tools {
            prompt.tokens += self.mean_of_best(Measure::LoopAdditions, 0.0);
        }
        if prompt.tokens < CACHED_TOKENS_MIN {
            return 0.0;
        }
        let weight = PRIOR_RETURNS * prompt.tokens;
        let share = mean(self.observed.route.get(Measure::Returns), 1.0, weight).min(1.0);
        let seen = Prompt { seen: prompt.tokens, ..prompt };
        share * (self.of_request(self.best, prompt) - self.of_request(self.best, seen))
    }

    /// Returns the tokens that a target reads from its cache.
    pub(super) fn reads(&self, target: usize, Prompt { tokens, seen }: Prompt) -> f64 {
        if seen < CACHED_TOKENS_MIN { 0.0 } else { seen.min(tokens) * self.cache_hit_rate(target) }
    }

    /// Returns the usage of a prompt of `tokens`, of which the target has `read` from its cache.
    pub(super) fn usage(&self, target: usize, (tokens, read): (f64, f64), output: f64) -> BillableUsage {
        let write_share = || mean(self.sum(target, Measure::CacheWrites), 1.0, CACHED_TOKENS_MIN).min(1.0);
        let written = if tokens < CACHED_TOKENS_MIN { 0.0 } else { (tokens - read) * write_share() };
        let classes = [
            (TokenClass::Input, tokens - read - written),
            (TokenClass::CachedInput, read),
            (TokenClass::CacheWrite, written),
            (TokenClass::Output, output),
        ];
        let add = |usage: BillableUsage, (class, count): (_, f64)| {
            usage.with(class, Tokens::new(count.round() as u64))
        };
        classes.into_iter().fold(BillableUsage::default(), add)
    }

    fn sum(&self, target: usize, measure: Measure) -> Sum {
        self.observed.targets.get(&target).map(|sums| sums.get(measure)).unwrap_or_default()
    }

    /// Returns the best target's mean, or `assumed` if it has none.
    fn mean_of_best(&self, measure: Measure, assumed: f64) -> f64 {
        let Sum { total, count } = self.sum(self.best, measure);
        if count > 0 { total as f64 / count as f64 } else { assumed }
    }

    fn at_least_best(&self, target: usize, measure: Measure, assumed: f64) -> f64 {
        let of_best = self.mean_of_best(measure, assumed).max(assumed.min(1.0));
        mean(self.sum(target, measure), of_best, PRIOR).max(of_best)
    }

    fn sampled_ratio(&self, target: usize, measure: Measure) -> Option<f64> {
        let [own, best] = [target, self.best].map(|index| self.sum(index, measure));
        (own.count >= SAMPLES_MIN && own.total > 0 && best.total > 0)
            .then(|| own.total as f64 / best.total as f64)
    }
}

/// Returns a response's output in tokens of the ordinary output price, which reasoning may not have.
#[must_use]
pub fn output_tokens(prices: &Prices, usage: &BillableUsage) -> f64 {
    let [shown, reasoning] =
        [TokenClass::Output, TokenClass::Reasoning].map(|it| usage.tokens[it as usize].get());
    let rate = prices.reasoning.filter(|_| prices.output.get() > 0);
    shown as f64 + reasoning as f64 * rate.map_or(1.0, |it| it.get() as f64 / prices.output.get() as f64)
}

/// Returns whether a turn costs less at another target, although only the current one has its prompt cached.
#[must_use]
pub fn moving_pays(current: &Prices, other: &Prices, prompt: Tokens) -> bool {
    let output = BillableUsage::default().with(TokenClass::Output, Tokens::new(OUTPUT as u64));
    price(other, &output.with(TokenClass::CacheWrite, prompt))
        < price(current, &output.with(TokenClass::CachedInput, prompt))
}

/// Returns the price in billionths of a dollar.
pub(super) fn price(prices: &Prices, usage: &BillableUsage) -> f64 {
    prices.cost(usage).money.get() as f64
}

/// Returns a sum's mean, together with an assumed value of this weight.
fn mean(Sum { total, count }: Sum, assumed: f64, weight: f64) -> f64 {
    (total as f64 + assumed * weight) / (count as f64 + weight)
}
