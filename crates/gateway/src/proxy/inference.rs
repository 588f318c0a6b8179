//! What a client wants of a model, whichever operation it is: its model, its bound, its body for a target.

use super::estimates::{Asked, Expected};
use super::realtime::Turn;
use super::stream::Extent;
use crate::error::RequestError;
use bytes::Bytes;
use http::HeaderMap;
use http::header::CONTENT_TYPE;
use quorate_catalog::{MediaTokensMax, ModelSpec, OutputLimitParameter};
use quorate_dialect::openai::{
    ChatRequest, FormRequest, MediaBounds, ModelBounds, OutputLimitField, Overhead, PlainRequest,
    Preferences, Rewrite, Unbounded,
};
use quorate_dialect::{Address, Dialect, Foreign, Operation, Surface, Untranslatable, Wording};
use quorate_domain::{NanoUsd, PicoUsdPerToken, Tokens, Unit};
use quorate_tokenizer::Encoding;
use quorate_wallet::{Cost, Need, Reservation};
use std::borrow::Cow;
use std::cell::OnceCell;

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
                Ok((Self::chat(request)?, foreign))
            }
            Operation::Embeddings
            | Operation::Moderations
            | Operation::Rerank
            | Operation::Images
            | Operation::Speech => Ok((Self::Plain(PlainRequest::parse(operation, body)?), None)),
        }
    }

    /// A tier other than the ordinary one has prices of its own, and the bound would be wrong.
    fn chat(request: ChatRequest) -> Result<Self, RequestError> {
        match request.service_tier() {
            None | Some("default" | "auto" | "flex") => Ok(Self::Chat(request)),
            Some(tier) => Err(RequestError::ServiceTier(tier.to_owned())),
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
        self.check_bounded_by(model)?;
        Ok(match self {
            Self::Chat(request) => request.prompt_bound(&bounds(model))?,
            Self::Plain(request) => request.prompt_bound(&bounds(model))?,
            Self::Form(request) => request.prompt_bound(&bounds(model))?,
            Self::Turn(turn) => turn.prompt(model)?,
        })
    }

    /// The same by its text, which takes its time.
    pub(super) fn prompt_counted(
        &self,
        model: &ModelSpec,
        encoding: Encoding,
    ) -> Result<Tokens, RequestError> {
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
        // OpenRouter's short word for its plugin that searches the web. Where a route is for a prefix, clients say the name.
        if model
            .upstream_model
            .as_str()
            .split(':')
            .skip(1)
            .any(|suffix| suffix.eq_ignore_ascii_case("online"))
        {
            return Err(Unbounded::PaidExtras);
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

    /// The most it can cost with a model, what it costs cut to the shortest answer that is worth sending, and what it is expected
    /// to use.
    pub(super) fn need(
        &self,
        model: &ModelSpec,
        prompt: Tokens,
        output_tokens_min: Tokens,
        expected: &Expected,
    ) -> Need {
        let limit = self.output_limit(model);
        let most = self.bound(model, prompt, limit);
        let expected = self.bound(model, prompt.min(expected.prompt), limit.min(expected.choice)).tokens;
        Need {
            most,
            least: self.bound(model, prompt, limit.min(output_tokens_min.max(Tokens::new(1)))),
            // Whoever says that everything costs nothing is not let past a budget that is empty.
            expected: expected.max(Tokens::new(1)).min(most.tokens),
        }
    }

    /// What it costs with so many tokens of a prompt and of each choice, if nothing out of the ordinary is in them.
    pub(super) fn likely_cost(&self, model: &ModelSpec, prompt: Tokens, choice: Tokens) -> NanoUsd {
        let output = choice.saturating_mul(self.extent(model, None).n_choices);
        PicoUsdPerToken::cost_of(&[(prompt, model.price.input), (output, model.price.output)])
    }

    /// What its usage is measured by; `None` if its prompt has no bound.
    pub(super) fn asked(&self, model: &ModelSpec, cut_to: Option<Tokens>) -> Option<Asked> {
        let prompt = self.prompt_by_bytes(model).ok()?;
        Some(Asked { prompt, extent: self.extent(model, cut_to) })
    }

    /// The longest answer, up to the client's own limit, whose bound the reservation covers; `None` if that limit itself
    /// is covered, or nothing of it is charged. The bound rises with the limit, and the shortest answer that is worth sending is covered.
    pub(super) fn cut_to(
        &self,
        model: &ModelSpec,
        prompt: &Result<Tokens, RequestError>,
        reservation: &Reservation,
    ) -> Result<Option<(Tokens, Cost)>, RequestError> {
        if reservation.least(Unit::Tokens).is_none() && reservation.least(Unit::NanoUsd).is_none() {
            return Ok(None);
        }
        let bound = |limit| prompt.clone().map(|prompt| self.bound(model, prompt, limit));
        let covers = |bound: &Cost, unit: Unit| {
            reservation.least(unit).is_none_or(|least| bound.to_reserve(unit) <= least)
        };
        let is_covered = |bound: &Cost| covers(bound, Unit::Tokens) && covers(bound, Unit::NanoUsd);
        let whole = self.output_limit(model);
        if is_covered(&bound(whole)?) {
            return Ok(None);
        }
        let (mut covered, mut beyond) = (0, whole.get());
        while beyond - covered > 1 {
            let middle = covered + (beyond - covered) / 2;
            *(if is_covered(&bound(Tokens::new(middle))?) { &mut covered } else { &mut beyond }) = middle;
        }
        let limit = Tokens::new(covered);
        Ok(Some((limit, bound(limit)?)))
    }

    /// How much of an answer a model is asked for.
    pub(super) fn extent(&self, model: &ModelSpec, cut_to: Option<Tokens>) -> Extent {
        let n_choices = match self {
            // Speech and pictures have no limit that their provider could pass over.
            Self::Plain(request) if request.stream() => return Extent::UNLIMITED,
            Self::Chat(request) => request.n_choices(),
            Self::Plain(_) => 0,
            Self::Form(_) | Self::Turn(_) => 1,
        };
        Extent { limit: cut_to.unwrap_or_else(|| self.output_limit(model)), n_choices }
    }

    /// No answer is longer than a model's context, whatever limit it is asked for.
    fn output_limit(&self, model: &ModelSpec) -> Tokens {
        match self {
            Self::Chat(request) => request
                .output_limit()
                .map_or(model.output_tokens_max, |limit| limit.0)
                .min(model.context_tokens),
            Self::Plain(_) => Tokens::ZERO,
            Self::Form(_) => model.output_tokens_max,
            Self::Turn(turn) => turn.limit.unwrap_or(model.output_tokens_max).min(model.context_tokens),
        }
    }

    /// What it costs at most with a model and this limit: so many tokens of the prompt, and the limit of each choice.
    fn bound(&self, model: &ModelSpec, prompt: Tokens, limit: Tokens) -> Cost {
        let price = model.price;
        let (output, sound) = match self {
            Self::Chat(request) => {
                (request.output_bound(limit), request.sound_bound(&bounds(model)).min(prompt))
            }
            Self::Plain(_) => (Tokens::ZERO, Tokens::ZERO),
            // Forms have no word for a limit: there is no answer to cut.
            Self::Form(request) => (model.output_tokens_max, request.sound_bound(&bounds(model)).min(prompt)),
            Self::Turn(turn) => (limit, turn.bound.sound.min(prompt)),
        };
        let each =
            if matches!(self, Self::Turn(_)) { price.dearest_speech() } else { price.dearest_output() };
        let money = PicoUsdPerToken::cost_of(&[
            (prompt.saturating_sub(sound), price.dearest_input()),
            (sound, price.dearest_sound()),
            (output, each),
        ]);
        Cost { tokens: prompt.saturating_add(output), money }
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
        let limit = cut_to.or_else(|| dialect.wants_limit().then(|| self.output_limit(model)));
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
        if limit == Some(Tokens::ZERO) && request.output_limit().is_none() {
            return Err(Untranslatable::Missing { field: "max_tokens" });
        }
        let changes = Rewrite {
            model: Some(upstream_model),
            output_limit: limit.map(|limit| (limit_field(model), limit)),
            include_usage: true,
        };
        match foreign {
            None => Ok(Wording::ours(request.rewrite(&changes))),
            Some(foreign) => foreign.wording_for(dialect, request, &changes, limit_field(model)),
        }
    }
}

const fn limit_field(model: &ModelSpec) -> OutputLimitField {
    match model.output_limit_parameter {
        OutputLimitParameter::MaxTokens => OutputLimitField::MaxTokens,
        OutputLimitParameter::MaxCompletionTokens => OutputLimitField::MaxCompletionTokens,
    }
}

fn bounds(model: &ModelSpec) -> ModelBounds {
    let overhead = Overhead {
        request: model.prompt_overhead.per_request,
        message: model.prompt_overhead.per_message,
        ..Overhead::default()
    };
    let MediaTokensMax { image, audio, file } = model.media_tokens_max;
    ModelBounds { overhead, media: MediaBounds { image, audio, file }, context: model.context_tokens }
}
