//! Computes the most that an attempt can cost at a model, for any output limit. Pure.

use super::allowances::Allowances;
use super::expected_usage::Expected;
use super::meter::Meter;
use super::preview_search_fee::prices_with_search;
use super::share::largest;
use super::unit_cost_bounds;
use crate::error::{BoundPart, RequestError};
use crate::request::{Inference, longest_output, model_bounds};
use quorate_catalog::{Allowance, MissingRate, ModelSpec, UsageLimits};
use quorate_dialect::Operation;
use quorate_dialect::chat::{ChatRequest, Unbounded};
use quorate_dialect::internal::OpenWork;
use quorate_domain::{
    BilledUnits, HostedTool, NanoUsd, PicoUsdPerToken, ServiceTier, Tokens, ToolCalls, Unit,
};
use quorate_tokenizer::Encoding;
use quorate_wallet::{Cost, Need, Reservation};

/// The inputs of an attempt's bound, besides the request, the model and the output limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Size {
    /// The most tokens of the first prompt.
    pub(crate) prompt: Tokens,
    /// The highest output limit that is reserved: the client's own, or the request's share of a budget.
    pub(crate) output: Tokens,
    /// Reserved in place of a bound for features that have none.
    pub(crate) allowance: Option<Allowance>,
    /// Set in estimate mode, if these stand in for the bounds of hosted tools or documents.
    pub(crate) estimate: Option<Allowances>,
    pub(crate) tier: ServiceTier,
    pub(crate) caches_for_an_hour: bool,
}

impl Size {
    /// Checks whether the request cannot cost more than this size says.
    pub(crate) const fn is_bound(&self) -> bool {
        self.allowance.is_none() && self.estimate.is_none()
    }
}

impl Inference {
    /// Returns the most tokens that the prompt can have, by its bytes and the model's overhead.
    pub(crate) fn prompt_by_bytes(&self, model: &ModelSpec) -> Result<Tokens, RequestError> {
        if let Some(limits) = self.unit_limits(model) {
            return Ok(limits?.prompt);
        }
        self.check_bounded_by(model)?;
        Ok(match self {
            Self::Chat(request) => request.prompt_bound(&model_bounds(model))?,
            Self::NonChat(request) => request.prompt_bound(&model_bounds(model))?,
            Self::Form(request) => request.prompt_bound(&model_bounds(model))?,
            Self::Turn(turn) => turn.prompt(model)?,
        })
    }

    /// Returns the size that the body shows. It is not a bound.
    pub(crate) fn prompt_visible(&self, model: &ModelSpec) -> Tokens {
        match self {
            Self::Chat(request) => request.prompt_visible(&model_bounds(model)),
            Self::NonChat(_) | Self::Form(_) | Self::Turn(_) => {
                self.prompt_by_bytes(model).unwrap_or_default()
            }
        }
    }

    /// Returns the bound of the prompt with its text counted, which takes time.
    pub(crate) fn prompt_counted(
        &self,
        model: &ModelSpec,
        encoding: Encoding,
    ) -> Result<Tokens, RequestError> {
        if let Some(limits) = self.unit_limits(model) {
            return Ok(limits?.prompt);
        }
        self.check_bounded_by(model)?;
        let count = |text: &str| encoding.count(text);
        Ok(match self {
            Self::Chat(request) => request.tokenized_prompt_bound(&model_bounds(model), &count)?,
            Self::NonChat(request) => request.tokenized_prompt_bound(&model_bounds(model), &count)?,
            Self::Form(request) => request.prompt_bound(&model_bounds(model))?,
            Self::Turn(turn) => turn.prompt(model)?,
        })
    }

    /// Checks that the model has the prices and the output limit that any bound needs.
    fn check_bounded_by(&self, model: &ModelSpec) -> Result<(), Unbounded> {
        if model.price.is_by_units_only() {
            return Err(Unbounded::NoTokenPrice);
        }
        let uses_model_limit = match self {
            Self::Chat(request) => request.output_limit().is_none(),
            Self::Form(request) => {
                matches!(request.operation(), Operation::Transcriptions | Operation::Translations)
            }
            Self::NonChat(_) | Self::Turn(_) => false,
        };
        if uses_model_limit && model.output_tokens_max == Tokens::ZERO {
            return Err(Unbounded::NoOutputLimit);
        }
        Ok(())
    }

    /// Returns the cost at plain text rates, with `prompt` tokens of input and `choice` tokens in each
    /// choice.
    pub(crate) fn likely_cost(&self, model: &ModelSpec, prompt: Tokens, choice: Tokens) -> NanoUsd {
        let output = choice.saturating_mul(self.output_extent(model, None).choices);
        let listed = PicoUsdPerToken::cost_of(&[(prompt, model.price.input), (output, model.price.output)]);
        model.price.factor.map_or(listed, |factor| factor.of_money(listed))
    }

    /// Sizes the request by its bytes. `tier` is the service tier that it asks for outside its body, if any.
    ///
    /// # Errors
    /// The request has no bound at this model.
    pub(crate) fn size(&self, model: &ModelSpec, tier: Option<&str>) -> Result<Size, RequestError> {
        self.if_priced(model, self.size_with(model, self.prompt_by_bytes(model)?, tier))
    }

    /// Sizes a request whose hosted tools have no bound, with the catalogue's allowances for them.
    ///
    /// # Errors
    /// Something else in the request has no bound either.
    pub(super) fn size_by_estimate(
        &self,
        model: &ModelSpec,
        tier: Option<&str>,
    ) -> Result<Size, RequestError> {
        let Some(work) = self.as_chat().map(OpenWork) else { return self.size(model, tier) };
        self.check_bounded_by(model)?;
        if let Some((reason, field)) = work.without_allowance() {
            return Err(RequestError::UnboundedField { reason, field });
        }
        let size = self.size_with(model, work.first_prompt(&model_bounds(model))?, tier);
        self.if_priced(model, Size { estimate: Some(Allowances::FOR_TOOLS), ..size })
    }

    /// Returns the size with the catalogue's allowances for hosted tools and documents, if those make it smaller.
    pub(super) fn estimated(&self, model: &ModelSpec, size: &Size) -> Option<Size> {
        let chat = self.as_chat().filter(|_| size.allowance.is_none())?;
        let estimated = Size { estimate: Some(Allowances::of(chat, model, size.prompt)), ..*size };
        let tokens = |size| self.bound(model, size, Tokens::ZERO).tokens;
        (tokens(&estimated) < tokens(size)).then_some(estimated)
    }

    /// Returns the size, unless the model lacks a rate that the request asks for.
    fn if_priced(&self, model: &ModelSpec, size: Size) -> Result<Size, RequestError> {
        let Self::Chat(request) = self else { return Ok(size) };
        let options = request.rate_options();
        if size.tier == ServiceTier::Ordinary && !options.audio_output && !options.image_output {
            return Ok(size);
        }
        let missing = model.price.bound(&self.usage_limits(model, &size, size.output)).missing;
        if missing.contains(MissingRate::ServiceTier) {
            // The field `service_tier` has an error code of its own.
            let named = request.service_tier().map(|name| RequestError::ServiceTier(name.to_owned()));
            return Err(named.filter(|_| options.tier.is_some()).unwrap_or(Unbounded::UnpricedTier.into()));
        }
        if missing.contains(MissingRate::AudioOutput) || missing.contains(MissingRate::ImageOutput) {
            return Err(Unbounded::AudioOutput.into());
        }
        Ok(size)
    }

    /// Sizes a request that has no bound by what its body shows, plus its key's allowance.
    pub(crate) fn size_by_allowance(
        &self,
        model: &ModelSpec,
        tier: Option<&str>,
        allowance: Allowance,
    ) -> Size {
        Size { allowance: Some(allowance), ..self.size_with(model, self.prompt_visible(model), tier) }
    }

    fn size_with(&self, model: &ModelSpec, prompt: Tokens, tier: Option<&str>) -> Size {
        let request = self.as_chat();
        let tier = request.and_then(|request| request.rate_options().tier).or(tier);
        Size {
            prompt,
            output: self.output_limit(model),
            allowance: None,
            estimate: None,
            tier: tier.map_or(ServiceTier::Ordinary, ServiceTier::named),
            caches_for_an_hour: request.is_some_and(ChatRequest::may_cache_for_an_hour),
        }
    }

    /// Returns the most that the request can cost when each choice is limited to `limit`.
    pub(crate) fn bound(&self, model: &ModelSpec, size: &Size, limit: Tokens) -> Cost {
        if let Some(Ok(limits)) = self.unit_limits(model) {
            return unit_cost_bounds::bound(&limits, model, size.tier);
        }
        let limits = self.usage_limits(model, size, limit);
        let Allowance { usd, tokens } = size.allowance.unwrap_or_default();
        let priced = if limits.tool_calls.of(HostedTool::WebSearch) == 0 {
            model.price.bound(&limits)
        } else {
            prices_with_search(model, self.as_chat().is_some_and(ChatRequest::has_preview_search))
                .bound(&limits)
        };
        Cost {
            tokens: limits.prompt.saturating_add(limits.output).saturating_add(tokens),
            money: priced.money.saturating_add(usd),
        }
    }

    /// Returns the largest part of the amount that a chat request needs of a budget.
    pub(super) fn largest_part(
        &self,
        model: &ModelSpec,
        size: &Size,
        (unit, need): (Unit, u64),
    ) -> Option<(BoundPart, u64)> {
        let chat = self.as_chat().filter(|_| matches!(unit, Unit::Tokens | Unit::NanoUsd))?;
        let bound = |size: &Size, limit| self.bound(model, size, Tokens::new(limit)).to_reserve(unit).get();
        let limit = largest(0, size.output.get(), |limit| bound(size, limit) <= need);
        let limits = self.usage_limits(model, size, Tokens::new(limit));
        let one_run = |prompt: Tokens, output| {
            let money = model
                .price
                .bound(&UsageLimits { prompt, output, tool_calls: ToolCalls::NONE, ..limits })
                .money;
            Cost { tokens: prompt.saturating_add(output), money }.to_reserve(unit).get()
        };
        let output = chat.output_bound(Tokens::new(limit));
        let text = self.prompt_visible(model).min(size.prompt);
        let has_allowances = self.estimated(model, size).is_some();
        let rest = match (size.estimate, chat.may_run_again()) {
            (Some(_), _) => BoundPart::Estimate,
            (None, true) => BoundPart::Reruns { has_allowances },
            (None, false) => BoundPart::Reasoning,
        };
        let (prompt, all) = match size.estimate {
            Some(_) => (text, need),
            None => (size.prompt, bound(&Size { allowance: None, ..*size }, limit)),
        };
        let running_totals = [
            (BoundPart::Text, one_run(text, Tokens::ZERO)),
            (BoundPart::Hidden { has_allowances }, one_run(prompt, Tokens::ZERO)),
            (BoundPart::Output, one_run(prompt, output)),
            (rest, all),
            (BoundPart::Allowance, need),
        ];
        let mut before = 0;
        let parts = running_totals
            .map(|(part, total)| (part, total.saturating_sub(std::mem::replace(&mut before, total))));
        parts.into_iter().max_by_key(|(_, amount)| *amount)
    }

    /// Returns the meter for an attempt, unless its stream and its duration say too little about its cost.
    pub(super) fn meter(&self, model: &ModelSpec, size: &Size, limit: Tokens) -> Option<Box<Meter>> {
        let chat = self
            .as_chat()
            .filter(|chat| !chat.may_run_again() && !chat.may_inherit_tools() && size.is_bound())?;
        let limits = self.usage_limits(model, size, limit);
        let may_draw = limits.image_output || model.price.image_output > Some(PicoUsdPerToken::FREE);
        (!may_draw && !limits.audio_output)
            .then(|| Box::new(Meter::new(limits, chat.billed_choices(), chat.output_bound(Tokens::ZERO))))
    }

    fn usage_limits(&self, model: &ModelSpec, size: &Size, limit: Tokens) -> UsageLimits {
        let plain = UsageLimits { prompt: size.prompt, service_tier: size.tier, ..UsageLimits::default() };
        match self {
            Self::Chat(request) => {
                let (bounds, options) = (model_bounds(model), request.rate_options());
                let usage = size.estimate.map_or_else(
                    || request.usage_bound(&bounds, size.prompt, limit, longest_output(model)),
                    |allowances| allowances.usage(request, model, size.prompt, limit),
                );
                let audio_prompt = request.audio_bound(&bounds);
                let seconds = model
                    .price
                    .per_second
                    .map_or(0, |_| unit_cost_bounds::seconds_max(audio_prompt.min(usage.prompt)));
                UsageLimits {
                    prompt: usage.prompt,
                    audio_prompt,
                    units: BilledUnits { seconds, ..BilledUnits::NONE },
                    output: usage.output,
                    audio_output: options.audio_output,
                    image_output: options.image_output,
                    cache_write_1h: size.caches_for_an_hour,
                    region: options.region,
                    tool_calls: usage.tool_calls,
                    ..plain
                }
            }
            Self::NonChat(request) => {
                UsageLimits { audio_prompt: request.objects_bound(&model_bounds(model)), ..plain }
            }
            // A form has no field for an output limit, so its response cannot be limited.
            Self::Form(request) => UsageLimits {
                audio_prompt: request.audio_bound(&model_bounds(model)),
                output: model.output_tokens_max,
                ..plain
            },
            Self::Turn(turn) => {
                UsageLimits { audio_prompt: turn.bound.sound, output: limit, audio_output: true, ..plain }
            }
        }
    }

    /// Returns the request's bound, its bound with the shortest response worth sending, and its expected
    /// usage.
    pub(crate) fn need(
        &self,
        model: &ModelSpec,
        size: &Size,
        output_min: Tokens,
        expected: &Expected,
    ) -> Need {
        let most = self.bound(model, size, size.output);
        let accepted_min = self.as_chat().map_or(Tokens::new(1), ChatRequest::output_limit_min);
        let shortest = size.output.min(output_min.max(accepted_min));
        let least = if shortest == size.output { most } else { self.bound(model, size, shortest) };
        let expected = if *expected == Expected::BOUND {
            most.tokens
        } else {
            let output =
                size.output.min(expected.choice).saturating_mul(self.output_extent(model, None).choices);
            size.prompt.min(expected.prompt).saturating_add(output)
        };
        // A request that is expected to use nothing must not pass an empty budget.
        Need { most, least, expected: expected.max(Tokens::new(1)).min(most.tokens) }
    }

    /// Returns the highest output limit that the reservation covers, and the bound at that limit.
    ///
    /// Returns `None` if that is the client's own limit. The shortest response worth sending is always
    /// covered.
    pub(crate) fn covered_limit(
        &self,
        model: &ModelSpec,
        size: &Size,
        reserved: &Reservation,
    ) -> Option<(Tokens, Cost)> {
        let covers =
            |bound: &Cost, unit| reserved.least(unit).is_none_or(|least| bound.to_reserve(unit) <= least);
        let limit = Tokens::new(largest(0, size.output.get(), |limit| {
            let bound = self.bound(model, size, Tokens::new(limit));
            covers(&bound, Unit::Tokens) && covers(&bound, Unit::NanoUsd)
        }));
        if limit >= self.output_limit(model) {
            return None;
        }
        // The context window may stand in for a missing limit, and a provider rejects one above its own.
        let is_added = self.as_chat().is_some_and(|chat| chat.bound_options().adds_output_limit);
        let limit = if is_added { limit.min(longest_output(model)) } else { limit };
        Some((limit, self.bound(model, size, limit)))
    }
}

#[cfg(test)]
mod tests;
