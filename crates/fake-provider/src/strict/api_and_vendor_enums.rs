//! The APIs that strict mode knows, and the vendors that serve them.

use super::model_family::{Family, Model};
use serde::{Deserialize, Serialize};

/// A request format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Api {
    /// OpenAI's chat completions.
    Chat,
    /// OpenAI's Responses.
    Responses,
    /// Anthropic's Messages.
    Messages,
    /// Google's `generateContent`.
    Gemini,
    /// Bedrock's Converse.
    Converse,
    /// Cohere's chat, version 2.
    Cohere,
    /// Embeddings, in the vendor's own format.
    Embeddings,
}

/// The operator of an API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Vendor {
    /// OpenAI.
    OpenAi,
    /// Azure OpenAI.
    Azure,
    /// DeepSeek.
    DeepSeek,
    /// Mistral.
    Mistral,
    /// Groq.
    Groq,
    /// xAI.
    Xai,
    /// OpenRouter.
    OpenRouter,
    /// Any other OpenAI-compatible server.
    Compatible,
    /// Anthropic.
    Anthropic,
    /// Google's Gemini API.
    Gemini,
    /// Google's Vertex AI.
    Vertex,
    /// Amazon Bedrock.
    Bedrock,
    /// Cohere.
    Cohere,
}

impl Vendor {
    /// Returns the vendor that usually serves a model of this name on `api`.
    pub fn infer(api: Api, model: &str) -> Self {
        match api {
            Api::Messages => Self::Anthropic,
            Api::Gemini => Self::Gemini,
            Api::Converse => Self::Bedrock,
            Api::Cohere => Self::Cohere,
            Api::Chat | Api::Responses | Api::Embeddings => Self::of_compatible(&Model::parse(model)),
        }
    }

    fn of_compatible(model: &Model) -> Self {
        if model.has("openai/gpt-oss -versatile -instant groq/") {
            Self::Groq
        } else if model.has("anthropic/ google/ openai/ x-ai/ deepseek/ mistralai/") {
            Self::OpenRouter
        } else if model.has("/") {
            Self::Compatible
        } else if matches!(model.family, Family::Gpt | Family::OSeries) || model.has("text-embedding-") {
            Self::OpenAi
        } else if model.has("deepseek") {
            Self::DeepSeek
        } else if model.has("stral pixtral mixtral") {
            Self::Mistral
        } else if model.family == Family::Grok {
            Self::Xai
        } else {
            Self::Compatible
        }
    }

    /// Returns whether OpenAI's own validation applies.
    pub(crate) const fn is_openai(self) -> bool {
        matches!(self, Self::OpenAi | Self::Azure)
    }
}
