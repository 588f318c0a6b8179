//! Checks that the gateway has an endpoint for what a model does, at the model's provider.

use super::track_used_settings::Section;
use crate::report::Verdict::Unsupported;
use quorate_dialect::{Dialect, Vendor};

/// LiteLLM's modes that have an endpoint at every provider that serves them.
const TEXT_MODES: [&str; 4] = ["", "chat", "completion", "responses"];
/// The further modes of a provider with OpenAI's API.
const OPENAI_MODES: &str =
    "embedding rerank moderation image_generation image_edit audio_speech audio_transcription realtime batch";

/// Parts of names by which LiteLLM's own list knows a mode, for the dialects in which they mean that.
const MODES_BY_NAME: [(Dialect, &str, &str); 14] = [
    (Dialect::OpenAi, "video_generation", "sora-"),
    (Dialect::OpenAi, "ocr", "mistral-ocr mistral-document-ai"),
    (Dialect::OpenAi, "rerank", "rerank"),
    (Dialect::Gemini, "image_generation", "imagen imagegeneration virtual-try-on"),
    (Dialect::Gemini, "video_generation", "veo-"),
    (Dialect::Gemini, "realtime", "-live native-audio"),
    (Dialect::Gemini, "audio_speech", "chirp lyria -tts"),
    (Dialect::Gemini, "rerank", "semantic-ranker"),
    (Dialect::Gemini, "multimodal embedding", "multimodalembedding"),
    (Dialect::Bedrock, "image_generation", "stability. titan-image nova-canvas"),
    (Dialect::Bedrock, "video_generation", "nova-reel luma."),
    (Dialect::Bedrock, "realtime", "sonic"),
    (Dialect::Bedrock, "rerank", "rerank"),
    (Dialect::Bedrock, "embedding", "embed"),
];
/// The families of Bedrock whose embeddings the gateway translates.
const BEDROCK_EMBEDDINGS: [&str; 2] = ["amazon.titan-embed-text", "cohere.embed"];

/// Checks a model by its `mode`, or else by its name. It reports one that serves only some clients.
///
/// # Errors
/// The gateway could serve no request with the model.
pub(super) fn check(vendor: &str, name: &str, mode: &str, params: &Section<'_>) -> Result<(), String> {
    let dialect = Vendor::named(vendor).map_or(Dialect::OpenAi, |it| it.dialect);
    let name = name.to_ascii_lowercase();
    let by_name = MODES_BY_NAME.iter().filter(|(own, ..)| *own == dialect);
    let mut by_name = by_name.filter(|(.., parts)| parts.split(' ').any(|part| name.contains(part)));
    let mode = by_name.next().map_or(mode, |(_, mode, _)| *mode);
    if vendor == "vertex" && name == "*" {
        params.note(
            Unsupported,
            "model",
            "it covers only Google's models: add vertex_ai/claude-* for Claude",
        );
    }
    let is_served = match dialect {
        _ if TEXT_MODES.contains(&mode) => true,
        Dialect::OpenAi if vendor == "azure" && mode == "rerank" => false,
        Dialect::OpenAi => OPENAI_MODES.split(' ').any(|it| it == mode),
        Dialect::Anthropic | Dialect::Gemini if mode == "batch" => true,
        Dialect::Anthropic => false,
        Dialect::Gemini => mode == "embedding",
        Dialect::Bedrock => {
            mode == "embedding"
                && (name.ends_with('*') || BEDROCK_EMBEDDINGS.iter().any(|it| name.contains(it)))
        }
        Dialect::Cohere => mode == "embedding" || mode == "rerank",
    };
    if is_served {
        return Ok(());
    }
    if dialect == Dialect::Gemini && name.contains("gemini") && mode != "realtime" {
        params.note(
            Unsupported,
            "model",
            format!("OpenAI's endpoint for {mode} does not reach it: call generateContent"),
        );
        return Ok(());
    }
    Err(format!(
        "Quorate has no endpoint for this model's {mode}; use /passthrough/PROVIDER (docs/client-apis.md)"
    ))
}
