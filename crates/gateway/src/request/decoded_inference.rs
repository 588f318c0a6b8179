//! A decoded request to a model, with the accessors that all operations share.

use super::realtime_turn::Turn;
use crate::error::RequestError;
use bytes::Bytes;
use http::HeaderMap;
use http::header::CONTENT_TYPE;
use quorate_catalog::{Ability, MediaTokensMax, ModelSpec};
use quorate_dialect::chat::{
    BoundOptions, ChatRequest, MediaBounds, ModelBounds, Overhead, RoutingPreferences,
};
use quorate_dialect::operations::{FormRequest, NonChatRequest, Workload};
use quorate_dialect::wire::JsonBody;
use quorate_dialect::{ClientApi, Dialect, NativeRequest, Operation, TargetModel, UrlParams};
use quorate_domain::Tokens;
use std::borrow::Cow;
use std::cell::OnceCell;

/// A request to a model. Cloning it copies none of its body.
#[derive(Clone)]
#[expect(
    clippy::large_enum_variant,
    reason = "most requests are chat, and a box would cost each an allocation"
)]
pub(crate) enum Inference {
    /// A chat request or a legacy completion.
    Chat(ChatRequest),
    /// Embeddings, moderation, rerank, image generation or speech.
    NonChat(NonChatRequest),
    /// A multipart upload: transcription or an image edit.
    Form(FormRequest),
    /// One response of a realtime session.
    Turn(Turn),
}

impl Inference {
    /// Decodes a request. Also returns the original, if the client does not use OpenAI's chat format.
    pub(crate) fn decode(
        api: ClientApi,
        operation: Operation,
        (headers, json, address): (&HeaderMap, &JsonBody, &UrlParams),
    ) -> Result<(Self, Option<NativeRequest>), RequestError> {
        let body = json.bytes();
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
                let (request, native) = api.decode_json(json, address)?;
                Ok((Self::Chat(request), native))
            }
            Operation::Embeddings
            | Operation::Moderations
            | Operation::Rerank
            | Operation::Images
            | Operation::Speech => Ok((Self::NonChat(NonChatRequest::parse(operation, body)?), None)),
        }
    }

    pub(crate) const fn as_chat(&self) -> Option<&ChatRequest> {
        match self {
            Self::Chat(request) => Some(request),
            Self::NonChat(_) | Self::Form(_) | Self::Turn(_) => None,
        }
    }

    /// Sets the terms of the next attempt. Only chat requests have any.
    pub(crate) const fn set_terms(&mut self, terms: BoundOptions) {
        if let Self::Chat(request) = self {
            request.set_bound_options(terms);
        }
    }

    /// Makes later bounds and [`Self::prepare`] apply to this model.
    pub(crate) fn set_target(&mut self, target: &TargetModel<'_>, native: Option<&NativeRequest>) {
        if let Self::Chat(request) = self {
            request.set_target(target, native);
        }
    }

    /// Makes later bounds apply to providers of this dialect, which may receive the native request.
    pub(crate) fn bound_for(&mut self, dialect: Dialect, native: Option<&NativeRequest>) {
        match self {
            Self::Chat(request) => {
                request.set_target_dialect(dialect, native.and_then(|native| native.native_len(dialect)));
            }
            Self::NonChat(_) | Self::Form(_) | Self::Turn(_) => {}
        }
    }

    pub(crate) const fn operation(&self) -> Operation {
        match self {
            Self::Chat(request) => request.operation(),
            Self::NonChat(request) => request.operation(),
            Self::Form(request) => request.operation(),
            Self::Turn(_) => Operation::Chat,
        }
    }

    pub(crate) fn model(&self) -> &str {
        match self {
            Self::Chat(request) => request.model(),
            Self::NonChat(request) => request.model(),
            Self::Form(request) => request.model(),
            Self::Turn(turn) => &turn.model,
        }
    }

    /// Returns the routing preferences in the body, still unparsed.
    pub(crate) fn preferences(&self) -> Option<&RoutingPreferences> {
        match self {
            Self::Chat(request) => request.preferences(),
            Self::NonChat(request) => request.preferences(),
            Self::Form(_) | Self::Turn(_) => None,
        }
    }

    /// Returns the end user that the body names.
    pub(crate) fn end_user(&self) -> Option<&str> {
        match self {
            Self::Chat(request) => request.end_user(),
            Self::NonChat(request) => request.end_user(),
            Self::Form(request) => request.end_user(),
            Self::Turn(_) => None,
        }
    }

    /// Returns the last user message of a chat request.
    pub(crate) fn last_user_message(&self) -> Cow<'_, str> {
        match self {
            Self::Chat(request) => request.last_user_text(),
            Self::NonChat(_) | Self::Form(_) | Self::Turn(_) => Cow::default(),
        }
    }

    /// Returns whether a chat prompt certainly exceeds the model's context window.
    ///
    /// `least` caches the prompt's lower bound, so that `client_body` is scanned at most once for all models.
    pub(crate) fn is_too_long_for(
        &self,
        model: &ModelSpec,
        least: &OnceCell<Tokens>,
        client_body: &[u8],
    ) -> bool {
        let Self::Chat(request) = self else { return false };
        let context = model.context_tokens;
        request.may_be_longer_than(context)
            && *least.get_or_init(|| request.prompt_minimum(client_body)) > context
    }

    pub(crate) const fn is_stream(&self) -> bool {
        match self {
            Self::Chat(request) => request.stream(),
            Self::NonChat(request) => request.stream(),
            Self::Form(request) => request.stream(),
            Self::Turn(_) => true,
        }
    }

    /// Returns whether the client asked for a usage chunk at the end of its stream.
    pub(crate) fn wants_usage_chunk(&self) -> bool {
        match self {
            Self::Chat(request) => request.wants_usage_chunk(),
            Self::NonChat(_) | Self::Form(_) | Self::Turn(_) => false,
        }
    }

    /// Returns the length of the body as the client sent it.
    pub(crate) fn client_len(&self) -> usize {
        self.as_chat().map_or_else(|| self.body().len(), ChatRequest::client_len)
    }

    /// Returns the body in the gateway's internal format. For a client of another API, that is a copy.
    pub(crate) fn body(&self) -> &Bytes {
        match self {
            Self::Chat(request) => request.body(),
            Self::NonChat(request) => request.body(),
            Self::Form(request) => request.body(),
            Self::Turn(turn) => &turn.body,
        }
    }

    /// Returns whether the request needs this ability of its model. Only chat requests need any.
    pub(crate) fn needs(&self, ability: Ability) -> bool {
        let Self::Chat(request) = self else { return false };
        match ability {
            Ability::Tools => request.has_tools(),
            Ability::Images => request.has_images(),
            Ability::Audio => request.has_audio(),
            Ability::Files => request.has_files(),
            Ability::JsonSchema => request.has_schema(),
        }
    }

    /// Returns whether the request asks for an SVG image.
    pub(crate) fn wants_svg(&self) -> bool {
        match self {
            Self::NonChat(request) => request.wants_svg(),
            Self::Form(request) => request.wants_svg(),
            Self::Chat(_) | Self::Turn(_) => false,
        }
    }

    /// Returns the size of a non-chat request.
    pub(crate) const fn workload(&self) -> Option<Workload> {
        match self {
            Self::NonChat(request) => Some(request.workload()),
            Self::Form(request) => Some(request.workload()),
            Self::Chat(_) | Self::Turn(_) => None,
        }
    }
}

/// Returns the model's figures that bound a prompt.
pub(crate) fn model_bounds(model: &ModelSpec) -> ModelBounds {
    let overhead = Overhead {
        request: model.prompt_overhead.per_request,
        message: model.prompt_overhead.per_message,
        ..Overhead::default()
    };
    let MediaTokensMax { image, audio, file } = model.media_tokens_max;
    ModelBounds { overhead, media: MediaBounds { image, audio, file }, context: model.context_tokens }
}
