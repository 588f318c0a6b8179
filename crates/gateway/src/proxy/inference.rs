//! What a client wants of a model, whichever operation it is: its model, its bound, its body for a target.

use super::bound::longest_output;
use super::realtime::Turn;
use super::stream::Extent;
use crate::error::RequestError;
use bytes::Bytes;
use http::HeaderMap;
use http::header::CONTENT_TYPE;
use quorate_catalog::{MediaTokensMax, ModelSpec, OutputLimitParameter};
use quorate_dialect::openai::{
    ChatRequest, FormRequest, MediaBounds, ModelBounds, OutputLimitField, Overhead, PlainRequest,
    Preferences, Rewrite, Terms, Unbounded,
};
use quorate_dialect::{Address, Dialect, Foreign, Operation, Surface, Untranslatable, Wording};
use quorate_domain::{NanoUsd, PicoUsdPerToken, Tokens};
use quorate_tokenizer::Encoding;
use std::borrow::Cow;
use std::cell::OnceCell;

/// The most that Gemini models generate without a limit. Vertex AI rejects a limit above a model's own maximum.
const GEMINI_OUTPUT_MAX: Tokens = Tokens::new(65_535);

/// A request to a model. Cloning it copies none of its body.
#[derive(Clone)]
pub(super) enum Inference {
    /// Whose answer is made of words.
    Chat(ChatRequest),
    Plain(PlainRequest),
    /// With files.
    Form(FormRequest),
    /// An answer in a session, whose events are told one by one.
    Turn(Turn),
}

impl Inference {
    /// Reads a request with these headers. Also as it came, if its client speaks another dialect than OpenAI's.
    pub(super) fn hear(
        surface: Surface,
        operation: Operation,
        (headers, body, address): (&HeaderMap, &Bytes, &Address),
    ) -> Result<(Self, Option<Foreign>), RequestError> {
        match operation {
            Operation::Transcriptions
            | Operation::Translations
            | Operation::ImageEdits
            | Operation::ImageVariations => {
                let content_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
                let request = FormRequest::parse(operation, content_type.unwrap_or_default(), body)?;
                Ok((Self::Form(request), None))
            }
            Operation::Chat | Operation::Completions => {
                let (request, foreign) = surface.hear(body, address)?;
                Ok((Self::Chat(request), foreign))
            }
            Operation::Embeddings
            | Operation::Moderations
            | Operation::Rerank
            | Operation::Images
            | Operation::Speech => Ok((Self::Plain(PlainRequest::parse(operation, body)?), None)),
        }
    }

    pub(super) const fn as_chat(&self) -> Option<&ChatRequest> {
        match self {
            Self::Chat(request) => Some(request),
            Self::Plain(_) | Self::Form(_) | Self::Turn(_) => None,
        }
    }

    /// Sets the terms of the next attempt. Only chat requests have any.
    pub(super) const fn set_terms(&mut self, terms: Terms) {
        if let Self::Chat(request) = self {
            request.set_terms(terms);
        }
    }

    /// From now on its bounds are those at providers of this dialect, which may get it as it came.
    pub(super) fn bound_for(&mut self, dialect: Dialect, foreign: Option<&Foreign>) {
        match self {
            Self::Chat(request) => {
                request.bound_for(dialect, foreign.and_then(|foreign| foreign.own_bytes(dialect)));
            }
            Self::Plain(_) | Self::Form(_) | Self::Turn(_) => {}
        }
    }

    pub(super) const fn operation(&self) -> Operation {
        match self {
            Self::Chat(request) => request.operation(),
            Self::Plain(request) => request.operation(),
            Self::Form(request) => request.operation(),
            Self::Turn(_) => Operation::Chat,
        }
    }

    pub(super) fn model(&self) -> &str {
        match self {
            Self::Chat(request) => request.model(),
            Self::Plain(request) => request.model(),
            Self::Form(request) => request.model(),
            Self::Turn(turn) => &turn.model,
        }
    }

    /// Where it wants to be sent, if the body says so.
    pub(super) fn preferences(&self) -> Option<&Preferences> {
        match self {
            Self::Chat(request) => request.preferences(),
            Self::Plain(request) => request.preferences(),
            Self::Form(_) | Self::Turn(_) => None,
        }
    }

    /// Whom it is for in the end, if the body says so.
    pub(super) fn end_user(&self) -> Option<&str> {
        match self {
            Self::Chat(request) => request.end_user(),
            Self::Plain(request) => request.end_user(),
            Self::Form(request) => request.end_user(),
            Self::Turn(_) => None,
        }
    }

    /// What the user said last, if it is a conversation.
    pub(super) fn question(&self) -> Cow<'_, str> {
        match self {
            Self::Chat(request) => request.question(),
            Self::Plain(_) | Self::Form(_) | Self::Turn(_) => Cow::default(),
        }
    }

    /// Whether it is a conversation that is surely longer than a model's context. Its words are counted once, if at all; `written` is what its client wrote.
    pub(super) fn is_too_long_for(
        &self,
        model: &ModelSpec,
        least: &OnceCell<Tokens>,
        written: &[u8],
    ) -> bool {
        let Self::Chat(request) = self else { return false };
        let context = model.context_tokens;
        request.may_be_longer_than(context) && *least.get_or_init(|| request.prompt_least(written)) > context
    }

    /// Whether the client wants the answer as it comes.
    pub(super) const fn is_stream(&self) -> bool {
        match self {
            Self::Chat(request) => request.stream(),
            Self::Plain(request) => request.stream(),
            Self::Form(request) => request.stream(),
            Self::Turn(_) => true,
        }
    }

    /// Whether the client asked for the chunk that tells the usage.
    pub(super) fn wants_usage_chunk(&self) -> bool {
        match self {
            Self::Chat(request) => request.wants_usage_chunk(),
            Self::Plain(_) | Self::Form(_) | Self::Turn(_) => false,
        }
    }

    /// The body as it came.
    pub(super) const fn body(&self) -> &Bytes {
        match self {
            Self::Chat(request) => request.body(),
            Self::Plain(request) => request.body(),
            Self::Form(request) => request.body(),
            Self::Turn(turn) => &turn.body,
        }
    }

    /// The most tokens that its prompt can have, by its bytes and overhead.
    pub(super) fn prompt_by_bytes(&self, model: &ModelSpec) -> Result<Tokens, RequestError> {
        if let Some(limits) = self.unit_limits(model) {
            return Ok(limits?.prompt);
        }
        self.check_bounded_by(model)?;
        Ok(match self {
            Self::Chat(request) => request.prompt_bound(&bounds(model))?,
            Self::Plain(request) => request.prompt_bound(&bounds(model))?,
            Self::Form(request) => request.prompt_bound(&bounds(model))?,
            Self::Turn(turn) => turn.prompt(model)?,
        })
    }

    /// Returns the size that the body shows. It is not a bound.
    pub(super) fn prompt_visible(&self, model: &ModelSpec) -> Tokens {
        match self {
            Self::Chat(request) => request.prompt_visible(&bounds(model)),
            Self::Plain(_) | Self::Form(_) | Self::Turn(_) => self.prompt_by_bytes(model).unwrap_or_default(),
        }
    }

    /// Returns the bound of the prompt with its text counted, which takes time.
    pub(super) fn prompt_counted(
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
            Self::Chat(request) => request.prompt_counted(&bounds(model), &count)?,
            Self::Plain(request) => request.prompt_counted(&bounds(model), &count)?,
            Self::Form(request) => request.prompt_bound(&bounds(model))?,
            Self::Turn(turn) => turn.prompt(model)?,
        })
    }

    /// Whether the model leaves it a bound, whatever its prompt is.
    fn check_bounded_by(&self, model: &ModelSpec) -> Result<(), Unbounded> {
        if model.price.is_by_units_only() {
            return Err(Unbounded::NoTokenPrice);
        }
        let goes_by_model = match self {
            Self::Chat(request) => request.output_limit().is_none(),
            Self::Form(request) => {
                matches!(request.operation(), Operation::Transcriptions | Operation::Translations)
            }
            Self::Plain(_) | Self::Turn(_) => false,
        };
        if goes_by_model && model.output_tokens_max == Tokens::ZERO {
            return Err(Unbounded::NoOutputLimit);
        }
        Ok(())
    }

    /// What it costs with so many tokens of a prompt and of each choice, if nothing out of the ordinary is in them.
    pub(super) fn likely_cost(&self, model: &ModelSpec, prompt: Tokens, choice: Tokens) -> NanoUsd {
        let output = choice.saturating_mul(self.extent(model, None).n_choices);
        PicoUsdPerToken::cost_of(&[(prompt, model.price.input), (output, model.price.output)])
    }

    /// How much of an answer a model is asked for.
    pub(super) fn extent(&self, model: &ModelSpec, cut_to: Option<Tokens>) -> Extent {
        let limit = cut_to.unwrap_or_else(|| self.output_limit(model));
        let n_choices = match self {
            // Speech and pictures have no limit that their provider could pass over.
            Self::Plain(request) if request.stream() => return Extent::UNLIMITED,
            Self::Chat(request) => return chat_extent(request, model, limit),
            Self::Plain(_) => 0,
            Self::Form(_) | Self::Turn(_) => 1,
        };
        Extent { limit, n_choices }
    }

    /// Returns the most tokens of one choice. No response is longer than the context window, whatever its limit.
    pub(super) fn output_limit(&self, model: &ModelSpec) -> Tokens {
        match self {
            Self::Chat(request) => stated_limit(request, model)
                .max(request.limit_override().unwrap_or_default().min(model.context_tokens)),
            Self::Plain(_) => Tokens::ZERO,
            Self::Form(_) => model.output_tokens_max,
            Self::Turn(turn) => turn.limit.unwrap_or(model.output_tokens_max).min(model.context_tokens),
        }
    }

    /// What a target is told: the client's own bytes but for the model's name, the limit of an answer that is cut, and, in
    /// a stream, the wish for usage. Where a dialect wants a limit, there is always one.
    ///
    /// # Errors
    /// The client speaks another dialect than the target, which has no word for something in it.
    pub(super) fn wording_for(
        &self,
        foreign: Option<&Foreign>,
        model: &ModelSpec,
        cut_to: Option<Tokens>,
        dialect: Dialect,
    ) -> Result<Wording, Untranslatable> {
        let upstream_model = model.upstream_model.as_str();
        let request = match self {
            Self::Chat(request) => request,
            Self::Plain(request) if request.stream() && dialect.is_openai() => {
                let path = request.operation().path();
                return Ok(Wording::own(request.with_model(upstream_model), path.into()));
            }
            Self::Plain(request) => return Ok(Wording::ours(request.with_model(upstream_model))),
            Self::Turn(turn) => return Ok(Wording::ours(turn.body.clone())),
            Self::Form(request) if dialect.is_openai() => {
                let path = request.operation().path();
                let form = Wording::in_pieces(request.with_model(upstream_model), path.into());
                return Ok(Wording { form_model: Some(upstream_model.to_owned()), ..form });
            }
            Self::Form(request) => {
                return Err(Untranslatable::Unsupported { field: request.operation().path() });
            }
        };
        // A cut may be above the client's own limit, where a field such as `n_predict` overrides that.
        let stated = stated_limit(request, model);
        let is_native = foreign.is_some_and(|foreign| foreign.own_bytes(dialect).is_some());
        let google_stops_first = is_native
            && dialect == Dialect::Gemini
            && request.output_limit().is_none()
            && stated >= GEMINI_OUTPUT_MAX;
        let needs_limit = (dialect.wants_limit() && !google_stops_first) || adds_limit(request, model);
        let limit = cut_to.map(|cut| cut.min(stated)).or(needs_limit.then_some(stated));
        if limit == Some(Tokens::ZERO) && request.output_limit().is_none() {
            return Err(Untranslatable::Missing { field: "max_tokens" });
        }
        let field = limit_field(model);
        let changes = Rewrite {
            model: Some(upstream_model),
            output_limit: limit.map(|limit| (field, limit)),
            include_usage: true,
        };
        let wording = match foreign {
            None => Wording::ours(request.rewrite(&changes)),
            Some(foreign) => foreign.wording_for(dialect, request, &changes, field)?,
        };
        Ok(match cut_to {
            Some(limit) => wording.within_output_limit(limit),
            None => wording,
        })
    }
}

/// Returns the output limit in the API's own field, or else the one at which the provider stops.
fn stated_limit(request: &ChatRequest, model: &ModelSpec) -> Tokens {
    match request.output_limit() {
        Some(limit) => limit.0.min(model.context_tokens),
        // A self-hosted server that is sent no limit generates until the context window is full.
        None if request.terms().adds_output_limit && !adds_limit(request, model) => model.context_tokens,
        None => model.output_tokens_max.min(model.context_tokens),
    }
}

/// Checks whether a self-hosted server must be sent the model's `output_tokens_max`, which it does not know.
///
/// It is not sent where the context window may have no room for it, which some servers reject. Nor is it sent with a
/// legacy completion, where it would replace the API's default of 16 tokens.
fn adds_limit(request: &ChatRequest, model: &ModelSpec) -> bool {
    request.terms().adds_output_limit
        && request.operation() == Operation::Chat
        && request.output_limit().is_none()
        && model.output_tokens_max != Tokens::ZERO
        && request.prompt_visible(&bounds(model)).saturating_add(model.output_tokens_max)
            <= model.context_tokens
}

/// Returns how much a stream may bring: with further runs and hidden reasoning, that is more than its limit.
fn chat_extent(request: &ChatRequest, model: &ModelSpec, limit: Tokens) -> Extent {
    let n_choices = request.billed_choices();
    let all = request.usage_bound(&bounds(model), Tokens::ZERO, limit, longest_output(model)).output;
    let beyond = all.saturating_sub(request.output_bound(limit)).get().div_ceil(n_choices.max(1));
    Extent { limit: limit.saturating_add(Tokens::new(beyond)), n_choices }
}

const fn limit_field(model: &ModelSpec) -> OutputLimitField {
    match model.output_limit_parameter {
        OutputLimitParameter::MaxTokens => OutputLimitField::MaxTokens,
        OutputLimitParameter::MaxCompletionTokens => OutputLimitField::MaxCompletionTokens,
    }
}

pub(super) fn bounds(model: &ModelSpec) -> ModelBounds {
    let overhead = Overhead {
        request: model.prompt_overhead.per_request,
        message: model.prompt_overhead.per_message,
        ..Overhead::default()
    };
    let MediaTokensMax { image, audio, file } = model.media_tokens_max;
    ModelBounds { overhead, media: MediaBounds { image, audio, file }, context: model.context_tokens }
}
