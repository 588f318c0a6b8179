//! Decodes a provider's buffered responses and errors into the internal format.

use super::restore_tools_and_reasoning::{Restorer, Translation};
use crate::api_and_operation_enums::dialect::Dialect;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::chat::response::check_for_client::with_overflow_code;
use crate::chat::response::default_id_and_model::ResponseMetadata;
use crate::chat::response::error_classification::ErrorHints;
use crate::chat::response::full_decode::Completion;
use crate::chat::response::provider_error;
use crate::chat::response::read_usage_and_error::read_response;
use crate::providers::{anthropic, bedrock, cohere, gemini, responses};
use crate::wire::attach_native_response;
use crate::wire::json_scan;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::upstream_body::BodyFormat;
use bytes::Bytes;
use quorate_domain::Tokens;
use std::sync::Arc;

impl Dialect {
    /// Decodes a buffered chat response. A body that cannot be parsed is returned unchanged.
    #[must_use]
    pub fn decode_response(
        self,
        body: Bytes,
        format: BodyFormat,
        metadata: impl Into<ResponseMetadata>,
    ) -> Bytes {
        select_body(self.decode_chat(&body, metadata.into()), body, format)
    }

    fn decode_chat(self, body: &[u8], metadata: ResponseMetadata) -> Option<Bytes> {
        match self {
            Self::OpenAi => None,
            Self::Anthropic => anthropic::response::decode(body, metadata.created),
            Self::Gemini => gemini::response::decode(body, metadata.created),
            Self::Bedrock => bedrock::response::decode(body, &metadata),
            Self::Cohere => cohere::response::decode(body, metadata),
        }
    }

    /// Decodes the response to the embeddings `request`. A body that cannot be parsed is returned unchanged.
    /// `billed` is the value of the [`Dialect::input_tokens_header`].
    #[must_use]
    pub fn decode_embeddings(self, request: &Bytes, body: Bytes, billed: Option<Tokens>) -> Bytes {
        match self {
            Self::OpenAi | Self::Anthropic => body,
            Self::Bedrock => bedrock::embeddings::decode_response(request, &body, billed).unwrap_or(body),
            Self::Gemini => gemini::embeddings::decode_response(request, &body).unwrap_or(body),
            Self::Cohere => cohere::embeddings::decode_response(request, &body).unwrap_or(body),
        }
    }

    /// Decodes the response to the rerank `request` into the format that most providers use. A body that
    /// cannot be parsed is returned unchanged.
    #[must_use]
    pub fn decode_rerank(self, request: &Bytes, body: Bytes) -> Bytes {
        match self {
            Self::OpenAi | Self::Anthropic | Self::Gemini | Self::Bedrock => body,
            Self::Cohere => cohere::rerank::decode_response(request, &body).unwrap_or(body),
        }
    }

    /// Decodes the body of an error response with this `status`. A body that cannot be parsed is returned
    /// unchanged.
    #[must_use]
    pub fn decode_error(self, status: u16, body: Bytes, format: BodyFormat) -> Bytes {
        let decoded = match self {
            Self::OpenAi => None,
            Self::Anthropic => anthropic::error::decode(&body),
            Self::Gemini => gemini::error::decode(&body),
            Self::Bedrock => bedrock::error::decode(status, &body),
            Self::Cohere => cohere::error::decode(status, &body),
        };
        select_body(decoded, body, format)
    }

    /// Extracts the hints in an error body that help to classify the error and to schedule a retry.
    #[must_use]
    pub fn error_hints(self, body: &[u8]) -> ErrorHints {
        let hints = match self {
            Self::OpenAi | Self::Anthropic | Self::Bedrock | Self::Cohere => ErrorHints::default(),
            Self::Gemini => gemini::error::hints(body),
        };
        ErrorHints {
            refuses_us: hints.refuses_us || provider_error::ProviderError::from_body(body).is_account_error(),
            ..hints
        }
    }
}

impl Translation {
    /// Returns the metadata for a provider that omits them. `created` is in seconds since the Unix epoch.
    #[must_use]
    pub fn metadata(&self, id: String, created: u64) -> ResponseMetadata {
        ResponseMetadata { id, model: self.model.clone(), created }
    }

    /// Decodes a buffered response. Of a body that cannot be read, only an error or the usage is left.
    #[must_use]
    pub fn decode_response(self: Arc<Self>, body: Bytes, metadata: ResponseMetadata) -> Bytes {
        let decoded = if self.api == ProviderApi::Responses {
            responses::response::decode(&body, metadata.created)
        } else {
            self.dialect.decode_chat(&body, metadata.clone())
        };
        let is_chat =
            || json_scan::from_slice::<Completion<'_>>(&body).is_ok_and(|it| !it.choices.is_empty());
        let Some(decoded) = decoded.or_else(|| is_chat().then(|| body.clone())) else {
            return without_content(body, self.api);
        };
        Restorer::new(self, metadata).response(&decoded).unwrap_or(decoded)
    }

    /// Decodes the body of an error response. An exceeded context window gets OpenAI's code for it.
    #[must_use]
    pub fn decode_error(&self, status: u16, body: Bytes) -> Bytes {
        with_overflow_code(self.dialect.decode_error(status, body, BodyFormat::OpenAis))
    }
}

/// Reduces an unreadable response to what billing needs, so that no client takes it for one of its own API.
fn without_content(body: Bytes, api: ProviderApi) -> Bytes {
    let summary = read_response(&body);
    if summary.error.is_some() || summary.is_broken_off {
        return body;
    }
    // The usage of another API would be misread, so its attempt is charged in full.
    if api != ProviderApi::Chat || summary.usage.found().is_none() {
        return Bytes::from_static(b"{}");
    }
    let [usage, tier] =
        ["usage", "service_tier"].map(|name| Node::of(&body).get(name).unwrap_or_default().raw());
    format!(r#"{{"usage":{usage},"service_tier":{tier}}}"#).into()
}

/// Selects the original body, the translation, or the translation with the original attached.
fn select_body(translated: Option<Bytes>, body: Bytes, format: BodyFormat) -> Bytes {
    match (translated, format) {
        (None, _) | (_, BodyFormat::Unread) => body,
        (Some(translated), BodyFormat::OpenAis) => translated,
        (Some(translated), BodyFormat::Providers) => attach_native_response::attach_body(translated, &body),
    }
}
