//! Computes how much output a request asks a model for.

use super::decoded_inference::{Inference, model_bounds};
use quorate_catalog::ModelSpec;
use quorate_dialect::Operation;
use quorate_dialect::chat::ChatRequest;
use quorate_domain::Tokens;
use quorate_jobs::internal::LEGACY_DEFAULT;

/// The chunks that a stream may have beyond its limit, or a quarter of the limit if that is more. Annotations
/// and empty chunks carry no token, but may not be recognised as such.
const CHUNKS_WITHOUT_TOKENS: u64 = 16;

/// The amount of output that an attempt asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OutputExtent {
    /// The limit of each choice.
    pub(crate) limit: Tokens,
    pub(crate) choices: u64,
}

impl OutputExtent {
    const UNLIMITED: Self = Self { limit: Tokens::new(u64::MAX), choices: 1 };

    fn total(&self) -> Tokens {
        self.limit.saturating_mul(self.choices)
    }

    /// Returns whether a response of this length shows that the provider ignores the limit.
    pub(crate) fn is_ignored_by(&self, tokens: Tokens) -> bool {
        self.excess(tokens) > Tokens::new(CHUNKS_WITHOUT_TOKENS.max(self.total().get() / 4))
    }

    /// Returns the tokens beyond the limit. All are charged, even those that [`Self::is_ignored_by`]
    /// tolerates (G1).
    pub(crate) fn excess(&self, tokens: Tokens) -> Tokens {
        tokens.saturating_sub(self.total())
    }
}

impl Inference {
    /// Returns how much output the model is asked for.
    pub(crate) fn output_extent(&self, model: &ModelSpec, lowered_limit: Option<Tokens>) -> OutputExtent {
        let limit = lowered_limit.unwrap_or_else(|| self.output_limit(model));
        let choices = match self {
            // Speech and images have no limit that a provider could ignore.
            Self::NonChat(request) if request.stream() => return OutputExtent::UNLIMITED,
            Self::Chat(request) => return chat_extent(request, model, limit),
            Self::NonChat(_) => 0,
            Self::Form(_) | Self::Turn(_) => 1,
        };
        OutputExtent { limit, choices }
    }

    /// Returns the most tokens of one choice. No response is longer than the context window, whatever its
    /// limit.
    pub(crate) fn output_limit(&self, model: &ModelSpec) -> Tokens {
        match self {
            Self::Chat(request) => stated_limit(request, model)
                .max(request.limit_override().unwrap_or_default().min(model.context_tokens)),
            Self::NonChat(_) => Tokens::ZERO,
            Self::Form(_) => model.output_tokens_max,
            Self::Turn(turn) => turn.limit.unwrap_or(model.output_tokens_max).min(model.context_tokens),
        }
    }
}

/// Returns the output limit in the API's own field, or else the one at which the provider stops.
pub(super) fn stated_limit(request: &ChatRequest, model: &ModelSpec) -> Tokens {
    match request.output_limit() {
        Some(limit) => request.fitted_limit(limit.0, model.output_tokens_max).min(model.context_tokens),
        None if gets_legacy_default(request) => LEGACY_DEFAULT.min(longest_output(model)),
        // A server that is sent no limit may generate until the context window is full.
        None if request.bound_options().rules.lacks_output_max && !adds_limit(request, model) => {
            model.context_tokens
        }
        None => model.output_tokens_max.min(model.context_tokens),
    }
}

/// Checks whether a legacy completion is sent its vendor's default. Only that adds a limit at a server that
/// knows where the model stops.
pub(super) fn gets_legacy_default(request: &ChatRequest) -> bool {
    let terms = request.bound_options();
    terms.adds_output_limit && !terms.rules.lacks_output_max
}

/// Checks whether the server must be sent the model's `output_tokens_max`, which it does not know.
///
/// It is not sent where the context window may have no room for it, which some servers reject. Nor is it sent
/// with a legacy completion, where it would replace the API's default of 16 tokens.
pub(super) fn adds_limit(request: &ChatRequest, model: &ModelSpec) -> bool {
    request.bound_options().adds_output_limit
        && request.operation() == Operation::Chat
        && request.output_limit().is_none()
        && model.output_tokens_max != Tokens::ZERO
        && request.prompt_visible(&model_bounds(model)).saturating_add(model.output_tokens_max)
            <= model.context_tokens
}

/// Returns the most output that a stream may contain. Further model runs and hidden reasoning add to its
/// limit.
fn chat_extent(request: &ChatRequest, model: &ModelSpec, limit: Tokens) -> OutputExtent {
    let choices = request.billed_choices();
    let all = request.usage_bound(&model_bounds(model), Tokens::ZERO, limit, longest_output(model)).output;
    let beyond = all.saturating_sub(request.output_bound(limit)).get().div_ceil(choices.max(1));
    OutputExtent { limit: limit.saturating_add(Tokens::new(beyond)), choices }
}

/// Returns the most that the model generates in one run when nothing else limits it.
pub(crate) fn longest_output(model: &ModelSpec) -> Tokens {
    if model.output_tokens_max == Tokens::ZERO { model.context_tokens } else { model.output_tokens_max }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_is_cut_when_it_is_much_too_long_and_charged_for_every_token_beyond() {
        let extent = OutputExtent { limit: Tokens::new(1_000), choices: 1 };
        let seen = |tokens| {
            let tokens = Tokens::new(tokens);
            (extent.is_ignored_by(tokens), extent.excess(tokens).get())
        };
        assert_eq!(seen(1_000), (false, 0));
        assert_eq!(seen(1_100), (false, 100), "G1: charged, though it is not cut");
        assert_eq!(seen(1_250), (false, 250));
        assert_eq!(seen(1_251), (true, 251));
        let short = OutputExtent { limit: Tokens::new(2), choices: 3 };
        assert!(!short.is_ignored_by(Tokens::new(22)) && short.is_ignored_by(Tokens::new(23)));
    }
}
