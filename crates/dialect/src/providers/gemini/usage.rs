//! Decodes Gemini's usage. It reports thinking tokens apart from the output, and the input of Google's tools
//! apart from the prompt.

use crate::chat::response::usage_extensions::ServerToolUse;
use quorate_domain::{ServiceTier, ToolCalls};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

const AUDIO: &str = "AUDIO";

const IMAGE: &str = "IMAGE";

/// What stands under `usageMetadata`. What is nothing is left out.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata {
    prompt_token_count: u64,
    cached_content_token_count: u64,
    tool_use_prompt_token_count: u64,
    candidates_token_count: u64,
    thoughts_token_count: u64,
    total_token_count: u64,
    prompt_tokens_details: Vec<OfModality>,
    tool_use_prompt_tokens_details: Vec<OfModality>,
    candidates_tokens_details: Vec<OfModality>,
    /// How Vertex AI served it.
    traffic_type: String,
    /// How the Gemini API served it.
    service_tier: Option<String>,
    cache_tokens_details: Vec<OfModality>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct OfModality {
    modality: String,
    token_count: u64,
}

/// The same in OpenAI's words.
#[derive(Debug, Serialize)]
pub(super) struct Usage {
    prompt_tokens: u64,
    completion_tokens: u64,
    total_tokens: u64,
    prompt_tokens_details: OfPrompt,
    completion_tokens_details: OfCompletion,
    #[serde(skip_serializing_if = "Option::is_none")]
    server_tool_use: Option<ServerToolUse>,
    #[serde(skip)]
    tier: ServiceTier,
}

#[derive(Debug, Serialize)]
struct OfPrompt {
    cached_tokens: u64,
    audio_tokens: u64,
    #[serde(skip_serializing_if = "is_zero")]
    image_tokens: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    cached_tokens_details: Option<OfCached>,
}

#[derive(Debug, Serialize)]
struct OfCached {
    audio_tokens: u64,
    image_tokens: u64,
}

#[derive(Debug, Serialize)]
struct OfCompletion {
    reasoning_tokens: u64,
    audio_tokens: u64,
    #[serde(skip_serializing_if = "is_zero")]
    image_tokens: u64,
}

impl Usage {
    /// `None` if it cannot be read, or says nothing of the prompt.
    pub(super) fn read(metadata: &RawValue) -> Option<Self> {
        let said: Metadata = serde_json::from_str(metadata.get()).ok()?;
        let (thoughts, candidates) = (said.thoughts_token_count, said.candidates_token_count);
        // Some models count their thoughts among what they said, which shows in the total alone.
        let is_included = said.total_token_count == said.prompt_token_count.saturating_add(candidates);
        let completion = if is_included { candidates } else { candidates.saturating_add(thoughts) };
        let prompt = said.prompt_token_count.saturating_add(said.tool_use_prompt_token_count);
        let in_prompt = |modality| {
            let of_tools = tokens_of(modality, &said.tool_use_prompt_tokens_details);
            tokens_of(modality, &said.prompt_tokens_details).saturating_add(of_tools)
        };
        let cached = OfCached {
            audio_tokens: tokens_of(AUDIO, &said.cache_tokens_details),
            image_tokens: tokens_of(IMAGE, &said.cache_tokens_details),
        };
        let tiers =
            [said.service_tier.as_deref().unwrap_or_default(), &said.traffic_type].map(ServiceTier::named);
        (said.prompt_token_count > 0).then(|| Self {
            prompt_tokens: prompt,
            completion_tokens: completion,
            total_tokens: said.total_token_count.max(prompt.saturating_add(completion)),
            prompt_tokens_details: OfPrompt {
                cached_tokens: said.cached_content_token_count,
                audio_tokens: in_prompt(AUDIO),
                image_tokens: in_prompt(IMAGE),
                cached_tokens_details: (cached.audio_tokens > 0 || cached.image_tokens > 0).then_some(cached),
            },
            completion_tokens_details: OfCompletion {
                reasoning_tokens: thoughts,
                audio_tokens: tokens_of(AUDIO, &said.candidates_tokens_details),
                image_tokens: tokens_of(IMAGE, &said.candidates_tokens_details),
            },
            server_tool_use: None,
            tier: tiers.into_iter().find(|tier| *tier != ServiceTier::Ordinary).unwrap_or_default(),
        })
    }

    pub(super) fn with_tool_calls(self, calls: ToolCalls) -> Self {
        Self { server_tool_use: ServerToolUse::of(calls), ..self }
    }

    /// The tier that served it, if its prices are not the ordinary ones.
    pub(super) fn tier(&self) -> Option<&'static str> {
        (self.tier != ServiceTier::Ordinary).then(|| self.tier.name())
    }
}

fn tokens_of(modality: &str, details: &[OfModality]) -> u64 {
    let parts = details.iter().filter(|part| part.modality == modality);
    parts.map(|part| part.token_count).fold(0, u64::saturating_add)
}

const fn is_zero(count: &u64) -> bool {
    *count == 0
}
