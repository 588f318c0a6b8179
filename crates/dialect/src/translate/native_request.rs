//! Keeps a client's original request, and chooses between it and the translation for each provider.
//!
//! A provider that uses the client's API receives the original bytes. The translation then serves only for
//! routing and billing.

use crate::api::client_api::ClientApi;
use crate::api::dialect::Dialect;
use crate::chat::request::ChatRequest;
use crate::chat::request::native_body::NativeBody;
use crate::chat::request::rewrite::{OutputLimitField, Rewrite};
use crate::clients::decode_target::{DecodeTarget, DecodedRequest};
use crate::clients::responses::stored_state::StoredState;
use crate::clients::url_params::UrlParams;
use crate::providers::gemini;
use crate::wire::request_error::Untranslatable;
use crate::wire::upstream_body::UpstreamBody;
use bytes::Bytes;
use std::borrow::Cow;

/// A request of a client that does not speak OpenAI's dialect, as it came.
#[derive(Clone, Debug)]
pub struct NativeRequest {
    pub(super) surface: ClientApi,
    pub(super) request: NativeBody,
    pub(super) address: UrlParams,
    pub(super) kept: StoredState,
    /// Fields that no provider has a word for but one that speaks as the client does.
    pub(super) ignored: Vec<String>,
    /// Why only a provider of the client's own API can serve it, if the decoder did not know its shape.
    pub(super) untranslatable: Option<Untranslatable>,
    /// Whether the provider that is asked has OpenAI's Responses API itself.
    pub(super) has_responses: bool,
}

impl ClientApi {
    /// Where a provider of this dialect is asked to continue a conversation, if it speaks as these clients do.
    fn path_at(self, dialect: Dialect, address: &UrlParams, model: &str) -> Option<Cow<'static, str>> {
        let method = if address.is_stream { "streamGenerateContent?alt=sse" } else { "generateContent" };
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
    /// The body as its client wrote it.
    #[must_use]
    pub const fn body(&self) -> &Bytes {
        self.request.body()
    }

    /// From now on it is for a provider that has OpenAI's Responses API itself, or for one that does not.
    pub const fn set_has_responses_api(&mut self, has_responses: bool) {
        self.has_responses = has_responses;
    }

    /// Whether that provider keeps the answer, or may be the only one that can read what it said before: thoughts are encrypted for the account
    /// that had them.
    #[must_use]
    pub fn is_stored_by_provider(&self) -> bool {
        self.surface == ClientApi::Responses && self.has_responses
    }

    fn path_at(&self, dialect: Dialect, model: &str) -> Option<Cow<'static, str>> {
        if self.surface == ClientApi::Responses && self.has_responses {
            return Some("responses".into());
        }
        self.surface.path_at(dialect, &self.address, model)
    }

    /// How many bytes a provider of this dialect gets, if it gets the client's own.
    #[must_use]
    pub fn native_len(&self, dialect: Dialect) -> Option<usize> {
        self.path_at(dialect, "").map(|_| self.request.body().len())
    }

    /// The request for a provider of this dialect, changed as `changes` say: in the client's own words if the provider speaks as the client does; else in OpenAI's,
    /// as `ours` has it for whoever is to translate it.
    ///
    /// # Errors
    /// It asks for something that OpenAI's dialect does not have.
    pub fn upstream_body(
        &self,
        dialect: Dialect,
        ours: &ChatRequest,
        changes: &Rewrite<'_>,
        limit_field: OutputLimitField,
    ) -> Result<UpstreamBody, Untranslatable> {
        let model = changes.model.unwrap_or(ours.model());
        if let Some(path) = self.path_at(dialect, model) {
            let limit = changes.output_limit.map(|(_, limit)| limit);
            return Ok(
                ours.with_reserved_calls(UpstreamBody::native(self.request.rewrite(model, limit), path))
            );
        }
        if let Some(error) = self.untranslatable {
            return Err(error);
        }
        if let Some(field) = self.kept.field {
            return Err(Untranslatable::Unsupported { field });
        }
        if !dialect.is_openai() {
            return Ok(UpstreamBody {
                ignored: self.ignored.clone(),
                ..UpstreamBody::internal(ours.rewrite(changes))
            });
        }
        let DecodedRequest { body, ignored } =
            self.surface.decode_for(self.request.body(), &self.address, DecodeTarget::OpenAi(limit_field))?;
        let plain = ChatRequest::parse(&body)
            .map_err(|refused| Untranslatable::Unreadable { field: refused.param().unwrap_or_default() })?;
        Ok(UpstreamBody { ignored, ..UpstreamBody::internal(plain.rewrite(changes)) })
    }
}

impl NativeRequest {
    /// The question how many tokens the request has, for a provider that speaks as the client does and answers it; its name for the model is `model`.
    #[must_use]
    pub fn count_tokens_body(&self, dialect: Dialect, model: &str) -> Option<UpstreamBody> {
        let path = match (self.surface, dialect) {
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
