//! The wire formats of providers, with the headers and limits that each one needs.

use quorate_domain::Tokens;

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
    pub const fn requires_output_limit(self) -> bool {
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
    pub(crate) const fn tool_overhead(self) -> Tokens {
        match self {
            Self::OpenAi | Self::Gemini | Self::Cohere => Tokens::ZERO,
            Self::Anthropic | Self::Bedrock => Tokens::new(1_060),
        }
    }
}

impl Dialect {
    /// Whether requests and answers need no translation.
    #[must_use]
    pub const fn is_openai(self) -> bool {
        matches!(self, Self::OpenAi)
    }
}
