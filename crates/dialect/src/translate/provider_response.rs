//! Decodes a provider's buffered responses and errors into the internal format.

use crate::api::dialect::Dialect;
use crate::chat::response::error_classification::ErrorHints;
use crate::chat::response::metadata::ResponseMetadata;
use crate::chat::response::provider_error;
use crate::providers::{anthropic, bedrock, cohere, gemini};
use crate::wire::native_response;
use crate::wire::upstream_body::BodyFormat;
use bytes::Bytes;
use quorate_domain::Tokens;

impl Dialect {
    /// A whole chat answer of this dialect in OpenAI's. One that cannot be read stays as it is.
    #[must_use]
    pub fn decode_response(
        self,
        body: Bytes,
        words: BodyFormat,
        heading: impl Into<ResponseMetadata>,
    ) -> Bytes {
        let heading = heading.into();
        let answer = match self {
            Self::OpenAi => None,
            Self::Anthropic => anthropic::response::decode(&body, heading.created),
            Self::Gemini => gemini::response::decode(&body, heading.created),
            Self::Bedrock => bedrock::response::decode(&body, &heading),
            Self::Cohere => cohere::response::decode(&body, heading),
        };
        spoken(answer, body, words)
    }

    /// The vectors that answer an embeddings request, which is as it came, in OpenAI's dialect. What cannot be read stays as it is.
    /// `billed` is what [`Dialect::input_tokens_header`] said.
    #[must_use]
    pub fn decode_embeddings(self, request: &Bytes, body: Bytes, billed: Option<Tokens>) -> Bytes {
        match self {
            Self::OpenAi | Self::Anthropic => body,
            Self::Bedrock => bedrock::embeddings::decode_response(request, &body, billed).unwrap_or(body),
            Self::Gemini => gemini::embeddings::decode_response(request, &body).unwrap_or(body),
            Self::Cohere => cohere::embeddings::decode_response(request, &body).unwrap_or(body),
        }
    }

    /// The ranking that answers a request, which is as it came, in the words that most providers have. What cannot be read stays as it is.
    #[must_use]
    pub fn decode_rerank(self, request: &Bytes, body: Bytes) -> Bytes {
        match self {
            Self::OpenAi | Self::Anthropic | Self::Gemini | Self::Bedrock => body,
            Self::Cohere => cohere::rerank::decode_response(request, &body).unwrap_or(body),
        }
    }

    /// The body of a refusal of this dialect, which had this status, in OpenAI's. One that cannot be read stays as it is.
    #[must_use]
    pub fn decode_error(self, status: u16, body: Bytes, words: BodyFormat) -> Bytes {
        let refusal = match self {
            Self::OpenAi => None,
            Self::Anthropic => anthropic::error::decode(&body),
            Self::Gemini => gemini::error::decode(&body),
            Self::Bedrock => bedrock::error::decode(status, &body),
            Self::Cohere => cohere::error::decode(status, &body),
        };
        spoken(refusal, body, words)
    }

    /// What the body of a refusal of this dialect says beyond its words.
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

/// What a provider said, as everything here reads it.
fn spoken(translated: Option<Bytes>, body: Bytes, words: BodyFormat) -> Bytes {
    match (translated, words) {
        (None, _) | (_, BodyFormat::Unread) => body,
        (Some(translated), BodyFormat::OpenAis) => translated,
        (Some(translated), BodyFormat::Providers) => native_response::attach_body(translated, &body),
    }
}
