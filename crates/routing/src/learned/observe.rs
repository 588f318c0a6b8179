//! Turns the usage of served requests and of samples into a route's observations.

use super::choose::TargetSet;
use super::conversation::{Group, Step, StepCause, prompt_at};
use super::cost::{CACHED_TOKENS_MIN, CostModel, Prompt, output_tokens, price};
use quorate_catalog::internal::{Measure, Observations, Sums};
use quorate_catalog::{BillableUsage, Prices, TokenClass};

/// A response that a client has got.
#[derive(Clone, Copy)]
pub struct Served<'a> {
    /// The index of the model, unless it is only a fallback.
    pub target: Option<usize>,
    /// The model's prices.
    pub prices: &'a Prices,
    /// The usage, if the provider has reported it.
    pub usage: Option<&'a BillableUsage>,
    /// What all attempts have cost, in billionths of a dollar.
    pub billed: i64,
    /// Whether the router's choice was only recorded.
    pub is_shadow: bool,
}

impl Step {
    /// Estimates in billionths of a dollar what the turn has saved against the best target alone. In shadow mode,
    /// it estimates what the router's choice would have saved against the model that responded.
    ///
    /// A turn that returns to the best target has a negative saving, because it misses the prompt cache.
    #[must_use]
    pub fn saving(&self, costs: &CostModel<'_>, served: &Served<'_>) -> i64 {
        let Some(usage) = served.usage else { return 0 };
        let (paid, before, chosen) = (price(served.prices, usage), self.before.target, self.progress.target);
        let saving = if served.is_shadow {
            let is_same = served.target == Some(chosen) && (before == chosen || self.before.tokens == 0);
            if is_same { 0.0 } else { paid - self.cost_at(costs, (served, usage), chosen, chosen) }
        } else if !matches!(self.progress.group, Some(Group::Trial | Group::Routed))
            || (served.target, before) == (Some(costs.best), costs.best)
        {
            0.0
        } else {
            self.cost_at(costs, (served, usage), costs.best, before) - paid
        };
        saving.round() as i64
    }

    /// Prices a response at `target`, as if that had seen as much of the conversation as the target `like`.
    fn cost_at(
        &self,
        costs: &CostModel<'_>,
        (served, usage): (&Served<'_>, &BillableUsage),
        target: usize,
        like: usize,
    ) -> f64 {
        let from = served.target.unwrap_or(target);
        let (tokens, read) = (usage.prompt.get() as f64, count(usage, &[TokenClass::CachedInput]));
        let predicted = costs.reads(target, Prompt { tokens, seen: tokens * self.seen_share(like) });
        // The real reads also show what the node does not know of the conversation.
        let is_like = like == self.before.target || self.before.tokens == 0;
        let read = predicted.max(if is_like { read * costs.cache_hit_rate(target) } else { 0.0 });
        let scale = costs.prompt_ratio(target) / costs.prompt_ratio(from);
        let output =
            output_tokens(served.prices, usage) * costs.output_ratio(target) / costs.output_ratio(from);
        let BillableUsage { prompt, tokens, .. } =
            costs.usage(target, (tokens * scale, read * scale), output);
        price(costs.prices[target], &BillableUsage { prompt, tokens, ..*usage })
    }

    /// Returns the share of the prompt that a target has seen.
    fn seen_share(&self, target: usize) -> f64 {
        let Prompt { tokens, seen } = prompt_at(&self.before, &self.turn, target);
        seen / tokens.max(1.0)
    }
}

/// Adds a served request. `saving` is that of [`Step::saving`].
pub fn observe_request(observed: &mut Observations, step: &Step, served: &Served<'_>, saving: i64) {
    let route = &mut observed.route;
    route.add(Measure::Openings, step.is_new.into(), 1);
    if step.turn.good_enough != TargetSet::default() && !step.turn.is_tool_step {
        route.add(Measure::NoSaving, (step.cause == StepCause::Cost).into(), 1);
    }
    if let (returned, easy) = step.returned_and_easy()
        && returned + easy > 0
    {
        route.add(Measure::Returns, returned as i64, easy as i64);
    }
    if step.progress.is_paced && !served.is_shadow {
        route.add(Measure::Paced, saving, 1);
    }
    served
        .target
        .into_iter()
        .for_each(|it| observed.target(it).add(Measure::WithoutUsage, served.usage.is_none().into(), 1));
    let Some(usage) = served.usage else { return };
    if let Some(target) = served.target {
        observe_target(observed.target(target), target, step, (served, usage));
    }
    let sums = match step.progress.group.filter(|_| !served.is_shadow) {
        Some(Group::Trial) => &mut observed.route,
        Some(Group::Routed) => &mut observed.routed,
        Some(Group::Control(group)) => observed.control.entry(group).or_default(),
        None => return,
    };
    sums.add(Measure::Billed, served.billed, 1);
    sums.add(Measure::EstimatedSaving, saving, 1);
    step.predicted.into_iter().for_each(|cost| sums.add(Measure::Predicted, cost as i64, 1));
}

/// Adds the usage of a sample at each target.
pub fn observe_sample(observed: &mut Observations, responses: &[(&Prices, BillableUsage)]) {
    for (target, (prices, usage)) in responses.iter().enumerate() {
        observed.target(target).add(Measure::SampledOutput, output_tokens(prices, usage) as i64, 1);
        observed.target(target).add(Measure::SampledPrompt, usage.prompt.get() as i64, 1);
    }
}

fn observe_target(
    sums: &mut Sums,
    target: usize,
    step: &Step,
    (served, usage): (&Served<'_>, &BillableUsage),
) {
    let (tokens, read) = (usage.prompt.get() as f64, count(usage, &[TokenClass::CachedInput]));
    sums.add(Measure::ServedOutput, output_tokens(served.prices, usage) as i64, 1);
    if step.turn.has_tools {
        let (is_step, is_question) = (i64::from(step.turn.is_tool_step), i64::from(!step.turn.is_tool_step));
        let repeated = tokens * step.seen_share(step.before.target);
        sums.add(Measure::LoopSteps, is_step, is_question);
        sums.add(Measure::LoopRepeats, is_step * repeated as i64, is_question);
        sums.add(Measure::LoopAdditions, is_step * (tokens - repeated) as i64, is_question);
    }
    if tokens < CACHED_TOKENS_MIN {
        return;
    }
    let written = count(usage, &[TokenClass::CacheWrite, TokenClass::CacheWrite1h]);
    sums.add(Measure::CacheWrites, written as i64, (tokens - read) as i64);
    let seen = tokens * step.seen_share(target);
    if seen >= CACHED_TOKENS_MIN {
        sums.add(Measure::CacheReads, read.min(seen) as i64, seen as i64);
    }
}

fn count(usage: &BillableUsage, classes: &[TokenClass]) -> f64 {
    classes.iter().map(|class| usage.tokens[*class as usize].get() as f64).sum()
}
