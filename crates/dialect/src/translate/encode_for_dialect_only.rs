//! Encodes a request for a dialect alone, without a vendor, overrides or a key for reasoning tokens.
//!
//! The gateway does so for every operation but chat, for which it has `build_target_request`.

use super::build_target_request::translate;
use super::native_or_translated::NativeRequest;
use super::target_model::TargetModel;
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::dialect::Dialect;
use crate::api_and_operation_enums::operation::Operation;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::chat::request::ChatRequest;
use crate::chat::request::splice_model_and_limit::{OutputLimitField, Rewrite};
use crate::chat::sealed_reasoning_state::ReasoningKey;
use crate::clients::completions;
use crate::fit_request_to_model::translated::Search;
use crate::providers::{bedrock, cohere, gemini};
use crate::wire::JsonBody;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use crate::wire::upstream_body::UpstreamBody;
use bytes::Bytes;

impl Dialect {
    /// Encodes a valid request of the internal format in this dialect.
    ///
    /// # Errors
    /// The request uses a feature that the provider lacks.
    pub fn encode_request(
        self,
        operation: Operation,
        body: &Bytes,
    ) -> Result<TranslatedRequest, Untranslatable> {
        self.encode_request_at(operation, body, None)
    }

    /// Does the same with the request's [`UpstreamBody::form_model`].
    ///
    /// # Errors
    /// The request uses a feature that the provider lacks.
    #[doc(hidden)]
    pub fn encode_request_at(
        self,
        operation: Operation,
        body: &Bytes,
        path_model: Option<&str>,
    ) -> Result<TranslatedRequest, Untranslatable> {
        match (self, operation) {
            (Self::OpenAi, _) => Ok(TranslatedRequest {
                path: operation.path().into(),
                body: body.clone(),
                ignored: Vec::new(),
            }),
            (_, Operation::Completions) => {
                self.encode_request(Operation::Chat, &completions::request::decode(body)?)
            }
            (_, Operation::Chat) => self.encode_chat(ClientApi::OpenAi, body, OutputLimitField::MaxTokens),
            (Self::Gemini, Operation::Embeddings) => gemini::embeddings::encode_request(body),
            (Self::Bedrock, Operation::Embeddings) => bedrock::embeddings::encode_request(body, path_model),
            (Self::Cohere, Operation::Embeddings) => cohere::embeddings::encode_request(body),
            (Self::Cohere, Operation::Rerank) => cohere::rerank::encode_request(body),
            (Self::Anthropic | Self::Gemini | Self::Bedrock | Self::Cohere, _) => {
                Err(Untranslatable::Unsupported { field: operation.path() })
            }
        }
    }

    fn encode_chat(
        self,
        client: ClientApi,
        body: &Bytes,
        limit_field: OutputLimitField,
    ) -> Result<TranslatedRequest, Untranslatable> {
        // Bodies from outside the crate have not been parsed yet.
        let body = &JsonBody::new(body.clone());
        let name = body.is_valid().then(|| body.root().text_at("model")).flatten();
        let name = name.ok_or(Untranslatable::Unreadable { field: "model" })?;
        let target = TargetModel { dialect: self, name: &name, limit_field, ..TargetModel::default() };
        let fit = target.fit(client, ProviderApi::of(self));
        Ok(translate(fit, &target, (body, None, None), ReasoningKey::default(), Search::Unavailable)?.0)
    }
}

impl NativeRequest {
    /// Builds the body for a provider of `dialect`, with `changes` applied. A provider of the client's own
    /// API gets the native body. For any other, the result is in the internal format and goes through
    /// [`Dialect::encode_request`].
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
        if let Some((body, path)) = self.native_body(dialect, chat_request, changes) {
            return Ok(UpstreamBody::native(body.bytes().clone(), path));
        }
        self.check_translatable()?;
        let (mut body, mut ignored) =
            (chat_request.rewrite(changes), Vec::from_iter(self.losses.ignored.clone()));
        if dialect.is_openai() {
            let request = dialect.encode_chat(self.api, &body, limit_field)?;
            body = request.body;
            ignored.extend(request.ignored);
        }
        Ok(UpstreamBody { ignored, ..UpstreamBody::internal(body) })
    }
}
