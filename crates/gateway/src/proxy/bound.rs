//! The most that an attempt can cost at a model, at each output limit.

use super::charge::units;
use super::estimates::Expected;
use super::inference::{Inference, bounds};
use super::share::largest;
use crate::error::RequestError;
use quorate_catalog::{Allowance, MissingRate, ModelSpec, UsageLimits};
use quorate_dialect::openai::{ChatRequest, Unbounded};
use quorate_domain::{ServiceTier, Tokens, Unit};
use quorate_wallet::{Cost, Need, Reservation};

/// What an attempt's bound depends on, besides the request, the model and the output limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Size {
    /// The most tokens of the first prompt.
    pub(super) prompt: Tokens,
    /// The highest output limit that is reserved: the client's own, or the request's share of a budget.
    pub(super) output: Tokens,
    /// Reserved in place of a bound for features that have none.
    pub(super) allowance: Option<Allowance>,
    pub(super) tier: ServiceTier,
    pub(super) caches_for_an_hour: bool,
}

impl Inference {
    /// Sizes the request by its bytes. `tier` is the service tier that it asks for outside its body, if any.
    ///
    /// # Errors
    /// The request has no bound at this model.
    pub(super) fn size(&self, model: &ModelSpec, tier: Option<&str>) -> Result<Size, RequestError> {
        let size = self.size_with(model, self.prompt_by_bytes(model)?, tier);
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
    pub(super) fn size_by_allowance(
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
            tier: tier.map_or(ServiceTier::Ordinary, ServiceTier::named),
            caches_for_an_hour: request.is_some_and(ChatRequest::may_cache_for_an_hour),
        }
    }

    /// Returns the most that the request can cost when each choice is limited to `limit`.
    pub(super) fn bound(&self, model: &ModelSpec, size: &Size, limit: Tokens) -> Cost {
        if let Some(Ok(limits)) = self.unit_limits(model) {
            return units::bound(&limits, model, size.tier);
        }
        let limits = self.usage_limits(model, size, limit);
        let Allowance { usd, tokens } = size.allowance.unwrap_or_default();
        Cost {
            tokens: limits.prompt.saturating_add(limits.output).saturating_add(tokens),
            money: model.price.bound(&limits).money.saturating_add(usd),
        }
    }

    fn usage_limits(&self, model: &ModelSpec, size: &Size, limit: Tokens) -> UsageLimits {
        let plain = UsageLimits { prompt: size.prompt, service_tier: size.tier, ..UsageLimits::default() };
        match self {
            Self::Chat(request) => {
                let (bounds, options) = (bounds(model), request.rate_options());
                let usage = request.usage_bound(&bounds, size.prompt, limit, longest_output(model));
                UsageLimits {
                    prompt: usage.prompt,
                    audio_prompt: request.sound_bound(&bounds),
                    output: usage.output,
                    audio_output: options.audio_output,
                    image_output: options.image_output,
                    cache_write_1h: size.caches_for_an_hour,
                    region: options.region,
                    tool_calls: usage.tool_calls,
                    ..plain
                }
            }
            Self::Plain(request) => {
                UsageLimits { audio_prompt: request.objects_bound(&bounds(model)), ..plain }
            }
            // A form has no field for an output limit, so its response cannot be cut.
            Self::Form(request) => UsageLimits {
                audio_prompt: request.sound_bound(&bounds(model)),
                output: model.output_tokens_max,
                ..plain
            },
            Self::Turn(turn) => {
                UsageLimits { audio_prompt: turn.bound.sound, output: limit, audio_output: true, ..plain }
            }
        }
    }

    /// Returns the request's bound, its bound with the shortest response worth sending, and its expected usage.
    pub(super) fn need(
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
            let output = size.output.min(expected.choice).saturating_mul(self.extent(model, None).n_choices);
            size.prompt.min(expected.prompt).saturating_add(output)
        };
        // A request that is expected to use nothing must not pass an empty budget.
        Need { most, least, expected: expected.max(Tokens::new(1)).min(most.tokens) }
    }

    /// Returns the highest output limit that the reservation covers, and the bound at that limit.
    ///
    /// Returns `None` if that is the client's own limit. The shortest response worth sending is always covered.
    pub(super) fn cut_to(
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
        (limit < self.output_limit(model)).then(|| (limit, self.bound(model, size, limit)))
    }
}

/// Returns the most that the model generates in one run when nothing else limits it.
pub(super) fn longest_output(model: &ModelSpec) -> Tokens {
    if model.output_tokens_max == Tokens::ZERO { model.context_tokens } else { model.output_tokens_max }
}
