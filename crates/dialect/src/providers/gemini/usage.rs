//! Decodes Gemini's usage. It reports thinking tokens apart from the output, and the input of Google's tools
//! apart from the prompt.

use crate::chat::response::unknown_counters::UnknownCounters;
use crate::chat::response::usage_extensions::ServerToolUse;
use quorate_domain::{ServiceTier, ToolCalls};
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};

const AUDIO: &str = "AUDIO";

const IMAGE: &str = "IMAGE";

/// The `usageMetadata` object. Google omits counts that are 0.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct UsageMetadata {
    prompt_token_count: u64,
    cached_content_token_count: u64,
    tool_use_prompt_token_count: u64,
    candidates_token_count: u64,
    thoughts_token_count: u64,
    total_token_count: u64,
    /// The alias is the name in a response with embeddings.
    #[serde(alias = "promptTokenDetails")]
    prompt_tokens_details: Vec<ModalityTokenCount>,
    tool_use_prompt_tokens_details: Vec<ModalityTokenCount>,
    candidates_tokens_details: Vec<ModalityTokenCount>,
    /// The service tier, as Vertex AI reports it.
    traffic_type: String,
    /// The service tier, as the Gemini API reports it.
    service_tier: Option<String>,
    cache_tokens_details: Vec<ModalityTokenCount>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ModalityTokenCount {
    modality: String,
    token_count: u64,
}

/// The usage in OpenAI's format.
#[derive(Debug, Serialize)]
pub(super) struct Usage {
    prompt_tokens: u64,
    completion_tokens: u64,
    total_tokens: u64,
    prompt_tokens_details: PromptTokensDetails,
    completion_tokens_details: CompletionTokensDetails,
    #[serde(skip_serializing_if = "Option::is_none")]
    server_tool_use: Option<ServerToolUse>,
    #[serde(skip_serializing_if = "UnknownCounters::is_empty")]
    unknown_counters: UnknownCounters,
    #[serde(skip)]
    tier: ServiceTier,
}

#[derive(Debug, Serialize)]
struct PromptTokensDetails {
    cached_tokens: u64,
    audio_tokens: u64,
    #[serde(skip_serializing_if = "is_zero")]
    image_tokens: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    cached_tokens_details: Option<CachedTokensDetails>,
}

#[derive(Debug, Serialize)]
struct CachedTokensDetails {
    audio_tokens: u64,
    image_tokens: u64,
}

#[derive(Debug, Serialize)]
struct CompletionTokensDetails {
    reasoning_tokens: u64,
    audio_tokens: u64,
    #[serde(skip_serializing_if = "is_zero")]
    image_tokens: u64,
}

impl Usage {
    /// Parses `usageMetadata`. Returns `None` if it is malformed or has no prompt tokens.
    pub(super) fn read(metadata: &RawValue) -> Option<Self> {
        let mut unknown_counters = UnknownCounters::NONE;
        let reported: UsageMetadata = unknown_counters.read("", metadata.get()).ok()?;
        let (thoughts, candidates) = (reported.thoughts_token_count, reported.candidates_token_count);
        // Some models include thinking tokens in the candidates' count. Only the total reveals this.
        let is_included =
            reported.total_token_count == reported.prompt_token_count.saturating_add(candidates);
        let completion = if is_included { candidates } else { candidates.saturating_add(thoughts) };
        let prompt = reported.prompt_token_count.saturating_add(reported.tool_use_prompt_token_count);
        let in_prompt = |modality| {
            let tool_tokens = tokens_of(modality, &reported.tool_use_prompt_tokens_details);
            tokens_of(modality, &reported.prompt_tokens_details).saturating_add(tool_tokens)
        };
        let cached = CachedTokensDetails {
            audio_tokens: tokens_of(AUDIO, &reported.cache_tokens_details),
            image_tokens: tokens_of(IMAGE, &reported.cache_tokens_details),
        };
        let tiers = [reported.service_tier.as_deref().unwrap_or_default(), &reported.traffic_type]
            .map(ServiceTier::named);
        (reported.prompt_token_count > 0).then(|| Self {
            prompt_tokens: prompt,
            completion_tokens: completion,
            total_tokens: reported.total_token_count.max(prompt.saturating_add(completion)),
            prompt_tokens_details: PromptTokensDetails {
                cached_tokens: reported.cached_content_token_count,
                audio_tokens: in_prompt(AUDIO),
                image_tokens: in_prompt(IMAGE),
                cached_tokens_details: (cached.audio_tokens > 0 || cached.image_tokens > 0).then_some(cached),
            },
            completion_tokens_details: CompletionTokensDetails {
                reasoning_tokens: thoughts,
                audio_tokens: tokens_of(AUDIO, &reported.candidates_tokens_details),
                image_tokens: tokens_of(IMAGE, &reported.candidates_tokens_details),
            },
            server_tool_use: None,
            unknown_counters,
            tier: tiers.into_iter().find(|tier| *tier != ServiceTier::Ordinary).unwrap_or_default(),
        })
    }

    pub(super) fn with_tool_calls(self, calls: ToolCalls) -> Self {
        Self { server_tool_use: ServerToolUse::of(calls), ..self }
    }

    /// Returns the service tier, unless it is the standard one.
    pub(super) fn tier(&self) -> Option<&'static str> {
        (self.tier != ServiceTier::Ordinary).then(|| self.tier.name())
    }
}

fn tokens_of(modality: &str, details: &[ModalityTokenCount]) -> u64 {
    let parts = details.iter().filter(|part| part.modality == modality);
    parts.map(|part| part.token_count).fold(0, u64::saturating_add)
}

const fn is_zero(count: &u64) -> bool {
    *count == 0
}
