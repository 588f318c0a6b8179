//! Provider wire formats, as bytes in and events out. Pure.
//!
//! A request is looked at, never rebuilt: what a client sent reaches the provider byte for byte, but for the few
//! values the gateway has to change. An answer is read for what it cost and passed on as it came. Start with
//! [`openai::ChatRequest`], then [`openai::StreamReader`].

mod address;
mod anthropic;
mod batch;
mod bedrock;
mod body_fields;
mod cohere;
mod completions;
mod count_request;
mod deposits;
mod embed_content;
mod error_body;
mod features;
mod gemini;
mod json;
pub mod openai;
mod original;
mod output_limits;
pub mod realtime;
mod responses;
mod sse;
mod surface;
mod taken;
mod translation;
mod vendor;

use quorate_domain::Tokens;

pub use batch::{BadLine, Batch, marked, requests};
pub use body_fields::BodyFields;
pub use count_request::{CountRequest, counted_tokens, unwrap_count_request};
pub use deposits::{Seal, Unopened, may_name_deposits, opened, sealed};
pub use embed_content::{EmbedContent, EmbedMethod};
pub use error_body::{ErrorBody, ErrorKind};
pub use responses::{Compaction, Fingerprint};
pub use surface::{Address, Foreign, Surface, Teller, Wording, Words};
pub use translation::{EventTooLong, Heading, Hints, Translated, Translator, Untranslatable};
pub use vendor::{BillingRules, Difference, Paths, Vendor};

/// The wire format a provider speaks.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize,
)]
#[serde(rename_all = "snake_case")]
pub enum Dialect {
    /// OpenAI's, and that of everything compatible with it.
    #[default]
    OpenAi,
    /// Anthropic's Messages API.
    Anthropic,
    /// Google's Gemini API.
    Gemini,
    /// The Converse API of Amazon Bedrock.
    Bedrock,
    /// Cohere's API.
    Cohere,
}

/// What a client asks a provider to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    /// Continue a conversation.
    Chat,
    /// Continue a text.
    Completions,
    /// Turn text into vectors.
    Embeddings,
    /// Judge whether something is harmful.
    Moderations,
    /// Order texts by how well they answer a question.
    Rerank,
    /// Make pictures.
    Images,
    /// Read a text aloud.
    Speech,
    /// Write down what is said.
    Transcriptions,
    /// Write it down in English.
    Translations,
    /// Change pictures.
    ImageEdits,
    /// Make pictures like another one.
    ImageVariations,
}

impl Operation {
    /// Every operation.
    pub const ALL: [Self; 11] = [
        Self::Chat,
        Self::Completions,
        Self::Embeddings,
        Self::Moderations,
        Self::Rerank,
        Self::Images,
        Self::Speech,
        Self::Transcriptions,
        Self::Translations,
        Self::ImageEdits,
        Self::ImageVariations,
    ];

    /// Where OpenAI's API has it, and what is compatible with that: below `/v1`.
    #[must_use]
    pub const fn path(self) -> &'static str {
        match self {
            Self::Chat => "chat/completions",
            Self::Completions => "completions",
            Self::Embeddings => "embeddings",
            Self::Moderations => "moderations",
            Self::Rerank => "rerank",
            Self::Images => "images/generations",
            Self::Speech => "audio/speech",
            Self::Transcriptions => "audio/transcriptions",
            Self::Translations => "audio/translations",
            Self::ImageEdits => "images/edits",
            Self::ImageVariations => "images/variations",
        }
    }

    /// What clients speak at that path.
    #[must_use]
    pub const fn surface(self) -> Surface {
        match self {
            Self::Chat | Self::Embeddings | Self::Moderations | Self::Rerank => Surface::OpenAi,
            Self::Completions => Surface::Completions,
            Self::Images
            | Self::Speech
            | Self::Transcriptions
            | Self::Translations
            | Self::ImageEdits
            | Self::ImageVariations => Surface::OpenAiEvents,
        }
    }

    /// Whether it comes with files, in a form, and not in JSON.
    #[must_use]
    pub const fn takes_form(self) -> bool {
        match self {
            Self::Transcriptions | Self::Translations | Self::ImageEdits | Self::ImageVariations => true,
            Self::Chat
            | Self::Completions
            | Self::Embeddings
            | Self::Moderations
            | Self::Rerank
            | Self::Images
            | Self::Speech => false,
        }
    }
}

impl Dialect {
    /// The header that carries a credential, and what stands before it.
    #[must_use]
    pub const fn credential(self) -> (&'static str, &'static str) {
        match self {
            Self::OpenAi | Self::Bedrock | Self::Cohere => ("authorization", "Bearer "),
            Self::Anthropic => ("x-api-key", ""),
            Self::Gemini => ("x-goog-api-key", ""),
        }
    }

    /// Headers that a request has unless its client or the operator sets them.
    #[must_use]
    pub const fn headers(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::OpenAi | Self::Gemini | Self::Bedrock | Self::Cohere => &[],
            Self::Anthropic => &[("anthropic-version", "2023-06-01")],
        }
    }

    /// Whether every request says how long its answer may be. Anthropic's must; models of others that are told no limit may go on as long as they can.
    #[must_use]
    pub const fn wants_limit(self) -> bool {
        match self {
            Self::OpenAi => false,
            Self::Anthropic | Self::Gemini | Self::Bedrock | Self::Cohere => true,
        }
    }

    /// The header in which an answer says how many tokens were read.
    #[must_use]
    pub const fn input_tokens_header(self) -> Option<&'static str> {
        match self {
            Self::OpenAi | Self::Anthropic | Self::Gemini | Self::Cohere => None,
            Self::Bedrock => Some("x-amzn-bedrock-input-token-count"),
        }
    }

    /// The media type of its streams.
    #[must_use]
    pub const fn stream_type(self) -> &'static str {
        match self {
            Self::OpenAi | Self::Anthropic | Self::Gemini | Self::Cohere => "text/event-stream",
            Self::Bedrock => "application/vnd.amazon.eventstream",
        }
    }

    /// The most tokens that providers write around tools and schemas, once for a request that has any. Anthropic says 530 for some of its models: doubled.
    /// Those are behind Bedrock, too. Cohere writes more, and does not bill it.
    const fn around_tools(self) -> Tokens {
        match self {
            Self::OpenAi | Self::Gemini | Self::Cohere => Tokens::ZERO,
            Self::Anthropic | Self::Bedrock => Tokens::new(1_060),
        }
    }
}
