//! Keeps a client's original request, and chooses between it and the translation for each provider.
//!
//! A provider that uses the client's API receives the original bytes. The translation then serves only for
//! routing and billing.

use crate::api::client_api::ClientApi;
use crate::api::dialect::Dialect;
use crate::chat::request::ChatRequest;
use crate::chat::request::native_body_rewrite::NativeBody;
use crate::chat::request::splice_model_and_limit::{OutputLimitField, Rewrite};
use crate::clients::decode_target::{DecodeTarget, DecodedRequest};
use crate::clients::responses::detect_stored_state::StoredState;
use crate::clients::url_params::UrlParams;
use crate::providers::gemini;
use crate::wire::request_error::Untranslatable;
use crate::wire::upstream_body::UpstreamBody;
use bytes::Bytes;
use std::borrow::Cow;

/// The original request of a client whose API differs from the internal format.
#[derive(Clone, Debug)]
pub struct NativeRequest {
    pub(super) api: ClientApi,
    pub(super) request: NativeBody,
    pub(super) url_params: UrlParams,
    pub(super) stored_state: StoredState,
    /// The fields that only a provider of the client's own API supports.
    pub(super) ignored: Vec<String>,
    /// The decoding error, if any. Only a provider of the client's own API can then serve the request.
    pub(super) untranslatable: Option<Untranslatable>,
    /// Whether the selected provider supports the Responses API natively.
    pub(super) has_responses: bool,
}

impl ClientApi {
    /// Returns the chat path of a provider of `dialect`, if that dialect matches this client API.
    fn path_at(self, dialect: Dialect, url_params: &UrlParams, model: &str) -> Option<Cow<'static, str>> {
        let method = if url_params.is_stream { "streamGenerateContent?alt=sse" } else { "generateContent" };
        match (self, dialect) {
            (Self::OpenAi, Dialect::OpenAi) => Some("chat/completions".into()),
            (Self::Anthropic, Dialect::Anthropic) => Some("messages".into()),
            (Self::Gemini, Dialect::Gemini) => Some(gemini::url_path::method_path(model, method).into()),
            (
                Self::OpenAi
                | Self::OpenAiEvents
                | Self::Completions
                | Self::Anthropic
                | Self::Gemini
                | Self::Responses,
                _,
            ) => None,
        }
    }
}

impl NativeRequest {
    /// Returns the body as the client sent it.
    #[must_use]
    pub const fn body(&self) -> &Bytes {
        self.request.body()
    }

    /// Records whether the selected provider supports the Responses API natively.
    pub const fn set_has_responses_api(&mut self, has_responses: bool) {
        self.has_responses = has_responses;
    }

    /// Checks whether the selected provider stores the response, or may be the only one that can read its
    /// earlier output. Reasoning is encrypted for the account that produced it.
    #[must_use]
    pub fn is_stored_by_provider(&self) -> bool {
        self.api == ClientApi::Responses && self.has_responses
    }

    fn path_at(&self, dialect: Dialect, model: &str) -> Option<Cow<'static, str>> {
        if self.api == ClientApi::Responses && self.has_responses {
            return Some("responses".into());
        }
        self.api.path_at(dialect, &self.url_params, model)
    }

    /// Returns the length of the native body, if a provider of `dialect` would receive it.
    #[must_use]
    pub fn native_len(&self, dialect: Dialect) -> Option<usize> {
        self.path_at(dialect, "").map(|_| self.request.body().len())
    }

    /// Builds the body for a provider of `dialect`, with `changes` applied. A provider of the client's own
    /// API gets the native body. For any other, the result is in the internal format and may need
    /// translating.
    ///
    /// # Errors
    /// The request uses a feature that the internal format cannot express.
    pub fn upstream_body(
        &self,
        dialect: Dialect,
        chat_request: &ChatRequest,
        changes: &Rewrite<'_>,
        limit_field: OutputLimitField,
    ) -> Result<UpstreamBody, Untranslatable> {
        let model = changes.model.unwrap_or(chat_request.model());
        if let Some(path) = self.path_at(dialect, model) {
            let limit = changes.output_limit.map(|(_, limit)| limit);
            return Ok(chat_request
                .with_reserved_calls(UpstreamBody::native(self.request.rewrite(model, limit), path)));
        }
        if let Some(error) = self.untranslatable {
            return Err(error);
        }
        if let Some(field) = self.stored_state.field {
            return Err(Untranslatable::Unsupported { field });
        }
        if !dialect.is_openai() {
            return Ok(UpstreamBody {
                ignored: self.ignored.clone(),
                ..UpstreamBody::internal(chat_request.rewrite(changes))
            });
        }
        let DecodedRequest { body, ignored } =
            self.api.decode_for(self.request.body(), &self.url_params, DecodeTarget::OpenAi(limit_field))?;
        let decoded = ChatRequest::parse(&body)
            .map_err(|error| Untranslatable::Unreadable { field: error.param().unwrap_or_default() })?;
        Ok(UpstreamBody { ignored, ..UpstreamBody::internal(decoded.rewrite(changes)) })
    }
}

impl NativeRequest {
    /// Builds a token counting request, if the provider supports one in the client's own API. `model` is the
    /// provider's name for the model.
    #[must_use]
    pub fn count_tokens_body(&self, dialect: Dialect, model: &str) -> Option<UpstreamBody> {
        let path = match (self.api, dialect) {
            (ClientApi::Anthropic, Dialect::Anthropic) => "messages/count_tokens".into(),
            (ClientApi::Gemini, Dialect::Gemini) => {
                gemini::url_path::method_path(model, "countTokens").into()
            }
            (ClientApi::Responses, _) if self.has_responses => "responses/input_tokens".into(),
            (
                ClientApi::Anthropic
                | ClientApi::Gemini
                | ClientApi::OpenAi
                | ClientApi::OpenAiEvents
                | ClientApi::Completions
                | ClientApi::Responses,
                _,
            ) => return None,
        };
        Some(UpstreamBody::native(self.request.rewrite(model, None), path))
    }
}
