//! Decodes a provider's buffered responses and errors into the internal format.

use crate::api::dialect::Dialect;
use crate::chat::response::error_classification::Hints;
use crate::chat::response::metadata::Heading;
use crate::chat::response::provider_error;
use crate::providers::{anthropic, bedrock, cohere, gemini};
use crate::wire::native_response;
use crate::wire::upstream_body::Words;
use bytes::Bytes;
use quorate_domain::Tokens;

impl Dialect {
    /// A whole chat answer of this dialect in OpenAI's. One that cannot be read stays as it is.
    #[must_use]
    pub fn answer(self, body: Bytes, words: Words, heading: impl Into<Heading>) -> Bytes {
        let heading = heading.into();
        let answer = match self {
            Self::OpenAi => None,
            Self::Anthropic => anthropic::response::answer(&body, heading.created),
            Self::Gemini => gemini::response::answer(&body, heading.created),
            Self::Bedrock => bedrock::response::answer(&body, &heading),
            Self::Cohere => cohere::response::answer(&body, heading),
        };
        spoken(answer, body, words)
    }

    /// The vectors that answer an embeddings request, which is as it came, in OpenAI's dialect. What cannot be read stays as it is.
    /// `billed` is what [`Dialect::input_tokens_header`] said.
    #[must_use]
    pub fn vectors(self, request: &Bytes, body: Bytes, billed: Option<Tokens>) -> Bytes {
        match self {
            Self::OpenAi | Self::Anthropic => body,
            Self::Bedrock => bedrock::embeddings::vectors(request, &body, billed).unwrap_or(body),
            Self::Gemini => gemini::embeddings::vectors(request, &body).unwrap_or(body),
            Self::Cohere => cohere::embeddings::vectors(request, &body).unwrap_or(body),
        }
    }

    /// The ranking that answers a request, which is as it came, in the words that most providers have. What cannot be read stays as it is.
    #[must_use]
    pub fn ranking(self, request: &Bytes, body: Bytes) -> Bytes {
        match self {
            Self::OpenAi | Self::Anthropic | Self::Gemini | Self::Bedrock => body,
            Self::Cohere => cohere::rerank::ranking(request, &body).unwrap_or(body),
        }
    }

    /// The body of a refusal of this dialect, which had this status, in OpenAI's. One that cannot be read stays as it is.
    #[must_use]
    pub fn refusal(self, status: u16, body: Bytes, words: Words) -> Bytes {
        let refusal = match self {
            Self::OpenAi => None,
            Self::Anthropic => anthropic::error::refusal(&body),
            Self::Gemini => gemini::error::refusal(&body),
            Self::Bedrock => bedrock::error::refusal(status, &body),
            Self::Cohere => cohere::error::refusal(status, &body),
        };
        spoken(refusal, body, words)
    }

    /// What the body of a refusal of this dialect says beyond its words.
    #[must_use]
    pub fn hints(self, body: &[u8]) -> Hints {
        let hints = match self {
            Self::OpenAi | Self::Anthropic | Self::Bedrock | Self::Cohere => Hints::default(),
            Self::Gemini => gemini::error::hints(body),
        };
        Hints {
            refuses_us: hints.refuses_us || provider_error::ProviderError::of_refusal(body).refuses_us(),
            ..hints
        }
    }
}

/// What a provider said, as everything here reads it.
fn spoken(translated: Option<Bytes>, body: Bytes, words: Words) -> Bytes {
    match (translated, words) {
        (None, _) | (_, Words::Unread) => body,
        (Some(translated), Words::OpenAis) => translated,
        (Some(translated), Words::Providers) => native_response::beside(translated, &body),
    }
}
